# Sums up the status for a dashboard.
buoy status --json | jq -r '[.health, .floating_ips[0].holder, (.problems[] | "\(.code)@\(.member // "")")] | join(" ")'
