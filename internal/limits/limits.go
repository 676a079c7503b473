// Package limits defines the size limits on which several packages must agree.
package limits

// MaxMembers is the largest number of members in a cluster, witnesses included.
const MaxMembers = 9

// MaxFloatingIPs is the largest number of floating IPs in a cluster. A cloud may allow fewer.
const MaxFloatingIPs = 256

// MaxPorts is the largest number of client ports that `ports` in buoy.yaml may list. The bridge's eBPF program has one slot for
// each port.
const MaxPorts = 16
