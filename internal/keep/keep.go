// Package keep is the contract between a cluster node and the provider layer2 for the key keep_without_majority.
package keep

import (
	"context"
	"net/netip"
)

// Guard lets a machine keep its addresses after its term as leader, and makes it yield to any other machine. A node keeps addresses
// if its Claimer is a Guard. All methods are safe for concurrent use.
type Guard interface {
	// CanKeep reports whether a router answers for each of ips. It may take a few tenths of a second, and may overlook a single
	// failure. Keep keeps nothing unless the last call has returned true.
	CanKeep(ctx context.Context, ips ...netip.Addr) bool
	// Keep leaves the addresses that were claimed in term or earlier on this machine, but no longer announces them. It removes an
	// address when another machine has it, or the router no longer answers. It returns when each address has been removed,
	// released or claimed again. If ctx ends before that, the caller must release the addresses.
	Keep(ctx context.Context, term uint64)
	// IsKept reports whether ip is on this machine only because of Keep.
	IsKept(ip netip.Addr) bool
}
