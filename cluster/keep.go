package cluster

import (
	"context"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file decides what happens to the addresses that a machine carries when its term as leader ends. By default it releases them.
// With keep_without_majority it keeps each address until the log names another member, or the Guard gives it up.

// Guard lets a machine keep its addresses after its term as leader, and makes it yield to any other machine. The
// provider layer2 has a Guard. All methods are safe for concurrent use.
type Guard interface {
	// CanKeep reports whether a router answers for each of ips. It may take a few tenths of a second, and may overlook
	// a single failure. Keep keeps nothing unless the last call has returned true.
	CanKeep(ctx context.Context, ips ...netip.Addr) bool
	// Keep leaves the addresses that were claimed in term or earlier on this machine, but no longer announces them. It
	// removes an address when another machine has it, or the router no longer answers. It returns when each address has
	// been removed, released or claimed again. If ctx ends before that, the caller must release the addresses.
	Keep(ctx context.Context, term uint64)
	// IsKept reports whether ip is on this machine only because of Keep.
	IsKept(ip netip.Addr) bool
}

const (
	// releaseTimeout bounds the removal of the addresses from this machine.
	releaseTimeout = 2 * time.Second
	// releaseHeadStart is how long the loop leaves the processor to that removal at the end of a term. Beside the steps,
	// it would still be removing hundreds of addresses when the next leader adds them.
	releaseHeadStart = 100 * time.Millisecond
	// routerInterval is the time between two tests whether this node could keep the addresses, and routerTimeout bounds one test.
	routerInterval = 30 * time.Second
	routerTimeout  = 5 * time.Second
)

// keepingState is what the loop remembers for keep_without_majority.
type keepingState struct {
	term      uint64    // the last term whose addresses this machine may keep
	testAt    time.Time // when the next test of the router is due
	isTesting bool
}

// isKept reports whether this machine has ip only because it has kept it from a former term.
func (n *Node) isKept(ip netip.Addr) bool { return n.cfg.Guard != nil && n.cfg.Guard.IsKept(ip) }

// keepOrRelease keeps or releases those of ips that this machine has claimed in term, which has ended, or earlier. A
// leader logs a move before it hands over to the target, so it keeps nothing then. The returned channel is closed when
// the addresses that are not kept have been released.
func (l *loop) keepOrRelease(term uint64, ips ...netip.Addr) <-chan struct{} {
	if l.cfg.Guard != nil {
		l.keeping.term = max(l.keeping.term, term)
		ips = l.listMovedAddresses(l.replica.State(), ips)
	}
	released := make(chan struct{})
	l.wg.Go(func() {
		l.releaseAddresses(term, ips...)
		close(released)
		if l.cfg.Guard != nil {
			l.cfg.Guard.Keep(l.ctx, term)
		}
	})
	return released
}

// releaseMovedAddresses releases each kept address for which the log now names another member.
func (l *loop) releaseMovedAddresses(state fsm.State) {
	term := l.keeping.term
	if term == 0 {
		return // Nothing has been kept yet.
	}
	for _, ip := range l.listMovedAddresses(state, l.cfg.FloatingIPs) {
		if l.isKept(ip) {
			l.wg.Go(func() { l.releaseAddresses(term, ip) })
		}
	}
}

// listMovedAddresses returns those of ips that, according to the log, are at another member or are to go there.
func (n *Node) listMovedAddresses(state fsm.State, ips []netip.Addr) (moved []netip.Addr) {
	for _, ip := range ips {
		target, _ := state.HolderOf(ip)
		if order, isOpen := state.OpenOrder(ip); isOpen {
			target = order.To
		}
		if target != n.cfg.Member.ID {
			moved = append(moved, ip)
		}
	}
	return moved
}

// releaseAddresses removes from this machine those of ips that it claimed in term or earlier; term 0 means any term. It
// does nothing unless the machine carries the addresses itself.
func (n *Node) releaseAddresses(term uint64, ips ...netip.Addr) {
	if n.cfg.Claimer == nil || len(ips) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	if err := n.cfg.Claimer.Release(ctx, term, ips...); err != nil {
		n.log.Error("the address may still be on this machine", "error", err)
	}
}

// testRouterIfDue finds out whether this node could keep the addresses, and tells the other members through fsm.Member.KeepsAddresses.
func (l *loop) testRouterIfDue(now time.Time) {
	if l.cfg.Guard == nil || l.keeping.isTesting || l.keeping.testAt.After(now) {
		return
	}
	l.keeping.isTesting = true
	l.keeping.testAt = now.Add(routerInterval)
	l.wg.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, routerTimeout)
		defer cancel()
		canKeep := l.cfg.Guard.CanKeep(ctx, l.cfg.FloatingIPs...)
		l.postToLoop(func(l *loop) {
			l.keeping.isTesting = false
			l.self.update(func(*fsm.Report) { l.self.member.KeepsAddresses = canKeep })
		})
	})
}
