package cluster

import (
	"net/netip"
	"time"
)

// reclaimCause says why an address needs a new claim, although nothing has moved it away. Only layer2 has such causes.
type reclaimCause string

const (
	// reclaimLapsed says that the daemon did not run for a while, so the provider has given the address up.
	reclaimLapsed reclaimCause = "lapsed"
	// reclaimFromKeepalived says that this machine has the address only as long as keepalived keeps it there. A
	// verification finds that out: see assigner.Holding.HeldByKeepalived.
	reclaimFromKeepalived reclaimCause = "keepalived"
	// reclaimManual says that this machine has the address only because an operator has added it by hand.
	reclaimManual reclaimCause = "manual"
)

// NoteLapse tells the node that its provider has given up ip, which it had claimed in term. Call it from
// layer2.Options.OnLapse. The node claims the address again as soon as it may, and counts no drift.
func (n *Node) NoteLapse(ip netip.Addr, term uint64) {
	n.postToLoop(func(l *loop) {
		if l.lead == nil || l.lead.term != term {
			return // The claim has ended with its term anyway, and a later term makes its own claim.
		}
		addr := l.lead.addressOf(ip)
		addr.requireClaim(reclaimLapsed, time.Now())
		if addr.call != nil && addr.call.to != "" {
			addr.call.cancel() // That call would take the missing claim for a drift.
		}
	})
}
