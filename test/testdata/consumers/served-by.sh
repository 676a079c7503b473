# Finds the member that serves the clients in the first line of --check.
buoy status --check | sed -n -E '1s/^(OK: .* is on|WARNING: Clients are served by) ([a-z0-9]+).*/\2/p'
