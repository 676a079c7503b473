package notify

import (
	"fmt"
	"net/netip"
	"strings"
)

// Identity names the node and its cluster in hooks and alerts.
type Identity struct {
	Cluster string
	Node    string
	// Instance is this node's name at the provider; it is empty on a witness.
	Instance    string
	FloatingIPs []netip.Addr
	// IsSpread says that the FloatingIPs need not have the same holder.
	IsSpread bool
}

// formatIPs returns the address only if it is valid, and otherwise all floating IPs, separated by spaces.
func (id Identity) formatIPs(only netip.Addr) string {
	if only.IsValid() {
		return only.String()
	}
	return strings.Trim(fmt.Sprint(id.FloatingIPs), "[]")
}

// Error is an error in the configuration of a hook or an alert, with which the daemon must not start.
// It holds no secret.
type Error struct {
	Key string // the configuration key that has the error
	Err error
}

// Error returns the key and the cause.
func (e *Error) Error() string { return fmt.Sprintf("%s: %v", e.Key, e.Err) }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }
