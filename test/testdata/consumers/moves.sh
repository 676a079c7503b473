# Lists the moves of the address.
buoy history --json | jq -r 'map("\(.from)>\(.to)") | join(" ")'
