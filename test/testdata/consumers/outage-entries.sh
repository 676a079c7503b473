# Names the members at which clients were not served, by the code and the health of the entries.
buoy history --faults --json | jq -r '[.[].fault | select(.code == "unserved" and .health == "degraded") | .member] | join(" ")'
