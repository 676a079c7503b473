package cluster

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
)

// This file ends the life of a manual address, which an operator has added to a member's interface by hand. If that
// member is to hold the address, its claim takes the entry over. Otherwise the member removes the entry as soon as the
// leader has the address and serves it.

// ManualAddresses finds and removes the floating IPs that an operator has added to this machine by hand. The provider
// layer2 implements it. All methods are safe for concurrent use.
type ManualAddresses interface {
	// ListManual returns the manual addresses that the Claimer's last Hint has found. The Hint leaves them out.
	ListManual() []netip.Addr
	// RemoveManual removes the operator's entries for ips. The entries of a claim stay.
	RemoveManual(ips ...netip.Addr) error
	// Announce tells the network again that this machine has those of ips that it has claimed.
	Announce(ips ...netip.Addr)
}

// manualPollInterval is how often a member with a manual address asks whether the leader has claimed that address.
const manualPollInterval = 200 * time.Millisecond

// listManual returns the manual addresses of this machine.
func (n *Node) listManual() []netip.Addr {
	if n.cfg.Manual == nil {
		return nil
	}
	return n.cfg.Manual.ListManual()
}

// isOnInterface reports whether this machine has ip by a claim, through keepalived, or by hand.
func (n *Node) isOnInterface(ip netip.Addr) bool {
	return n.hint.Load().Has(ip) || slices.Contains(n.listManual(), ip)
}

// mayRemoveManual reports whether there is a leader, and this node knows that there is no pause.
func (r reading) mayRemoveManual() bool {
	return r.leaderID != "" && r.caughtUp && r.hasRecentLeader() && r.state.Paused == nil
}

// removeManualIfClaimed asks the leader, which may be this node, whether it has the manual addresses of this machine,
// and removes those that it has. A claim announces its address at once, so the clients have followed by then.
func (l *loop) removeManualIfClaimed(current reading) {
	_, report := l.self.get()
	if len(report.Manual) == 0 || l.isRemovingManual || !current.mayRemoveManual() {
		return
	}
	l.isRemovingManual = true
	l.wg.Go(func() {
		claimed := l.findClaimedByLeader(current, report.Manual)
		if len(claimed) > 0 && l.readRaft().mayRemoveManual() { // A pause may have begun meanwhile.
			if err := l.cfg.Manual.RemoveManual(claimed...); err != nil {
				l.log.Debug("cannot remove an address that was added by hand", "error", err) // The status shows that.
			}
		}
		// The report keeps the entries meanwhile, so the leader learns of them even if they are removed at once.
		_ = clock.Sleep(l.ctx, manualPollInterval) // The loop has ended if that fails.
		l.postToLoop(func(l *loop) {
			l.isRemovingManual = false
			l.readHint()
		})
	})
}

// findClaimedByLeader returns those of ips that the leader in current has. If another member leads, it must answer as
// the leader, and know of no pause. An address is left out if the leader does not serve its clients.
func (l *loop) findClaimedByLeader(current reading, ips []netip.Addr) []netip.Addr {
	ips = slices.Clone(ips)
	if current.leaderID == l.cfg.Member.ID {
		return slices.DeleteFunc(ips, func(ip netip.Addr) bool { return !l.hint.Load().Has(ip) })
	}
	ctx, cancel := context.WithTimeout(l.ctx, l.cfg.Timing.Probe())
	defer cancel()
	contact, err := l.cfg.Peers.Probe(ctx, current.leaderID, current.leaderAddress)
	if err != nil || contact.LeaderID != current.leaderID || contact.Paused {
		return nil
	}
	clusterView := l.loggedView(l.readRaft())
	for i, member := range clusterView.Members {
		if member.Member.ID == contact.ID {
			clusterView.Members[i].Report = &contact.Report // The log may still have one from before its return.
		}
	}
	decision := placement.Decide(clusterView, time.Now())
	return slices.DeleteFunc(ips, func(ip netip.Addr) bool {
		return !contact.Hint.Has(ip) || decision.NeedsManualAddress(ip, contact.ID)
	})
}

// trackManual makes a leader look at an address again when a member reports a new manual entry for it, or the end of
// one. After an end, the leader also announces the address, because a router may have learnt the other machine's MAC
// address since the claim.
func (l *loop) trackManual(decision placement.Decision, now time.Time) {
	var current []manualEntry
	for _, member := range decision.Members {
		if member.Reachable && member.Report != nil {
			for _, ip := range member.Report.Manual {
				current = append(current, manualEntry{ip, member.Member.ID})
			}
		}
	}
	var removed []netip.Addr
	for _, entry := range l.lead.manual {
		if !slices.Contains(current, entry) {
			l.lead.addressOf(entry.ip).scheduleCall(now)
			removed = append(removed, entry.ip)
		}
	}
	for _, entry := range current {
		// If this node has the address, the entry is about to be removed. A claim would only count that as a drift.
		if slices.Contains(l.lead.manual, entry) || l.hint.Load().Has(entry.ip) {
			continue
		}
		addr := l.lead.addressOf(entry.ip)
		if entry.member == l.cfg.Member.ID {
			addr.requireClaim(reclaimManual, now)
		} else {
			addr.noteManualElsewhere(now)
		}
	}
	l.lead.manual = current
	if len(removed) > 0 && l.cfg.Manual != nil {
		l.wg.Go(func() { l.cfg.Manual.Announce(removed...) })
	}
}

// manualEntry is a manual address on one member.
type manualEntry struct {
	ip     netip.Addr
	member string // the ID
}

// findManualHolders returns for each floating IP the instance of the member that has it by hand, or "" unless exactly
// one member has.
func (l *loop) findManualHolders(decision placement.Decision) []string {
	instances := make([]string, len(l.cfg.FloatingIPs))
	for i, ip := range l.cfg.FloatingIPs {
		holders := slices.DeleteFunc(slices.Clone(decision.Members), func(member placement.Candidate) bool {
			return !member.Reachable || member.Report == nil || !slices.Contains(member.Report.Manual, ip)
		})
		if len(holders) == 1 {
			instances[i] = holders[0].Member.Instance
		}
	}
	return instances
}
