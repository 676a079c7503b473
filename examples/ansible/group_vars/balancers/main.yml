# Until buoy is released, name the package that `make deb` builds: a URL, or a path on the nodes.
buoy_deb: https://github.com/buoy-lb/buoy/releases/download/v0.1.0/buoy_0.1.0_amd64.deb
buoy_floating_ips: [203.0.113.10]

# buoy_secret, which `buoy keygen` prints, and buoy_token are in an encrypted file beside this one:
#   ansible-vault create group_vars/balancers/vault.yml
