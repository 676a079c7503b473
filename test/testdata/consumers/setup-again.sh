# A provisioning tool repeats its command: first the token's file has been deleted, and then its token has been revoked.
buoy setup --yes --token-file token --ip 203.0.113.10
echo dop_v1_revoked >token
buoy setup --yes --token-file token --ip 203.0.113.10
