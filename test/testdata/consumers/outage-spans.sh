# Names the members at which clients were not served, by the outages of the incidents.
buoy history --faults --json | jq -r '[.[].fault | select(.outages) | .member] | join(" ")'
