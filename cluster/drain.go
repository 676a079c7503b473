package cluster

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// Drain takes the member called name out of service for d, which is MinDrain to MaxDrain, or until Undrain if d is 0.
// It returns when that is committed, and does not wait for the move that may follow. Draining again replaces the end.
//
// A drain that would leave no eligible member, or no balancer with room for the address, is refused unless force is set. The
// address then stays where it is. The error is a *fsm.RefusedError, or a *fsm.NotLeaderError if another node must be asked. After
// any other error the member may be drained or not.
func (n *Node) Drain(ctx context.Context, name string, d time.Duration, force bool) error {
	m, err := n.findMember(name)
	switch {
	case err != nil:
		return err
	case m.Role == fsm.RoleWitness:
		return fsm.Refusef("%s is a witness: it never holds the address, so there is nothing to drain", m.Name)
	case d != 0 && (d < MinDrain || d > MaxDrain):
		return fsm.Refusef("a drain for %v; allowed: %v to %v, or no time limit", d, MinDrain, MaxDrain)
	}
	n.draining.Lock()
	defer n.draining.Unlock()
	if !force {
		if err := n.callOnLoop(ctx, func(l *loop) error { return l.validateDrain(m) }); err != nil {
			return err
		}
	}
	now := time.Now().UTC()
	drain := fsm.Drain{Member: m.ID, Since: now}
	if d != 0 {
		drain.Until = now.Add(d)
	}
	return n.commitCommand(ctx, fsm.Command{Drain: &drain})
}

// Undrain ends the drain of the member called name, if there is one. It returns the same errors as Drain.
func (n *Node) Undrain(ctx context.Context, name string) error {
	m, err := n.findMember(name)
	if err != nil {
		return err
	}
	return n.commitCommand(ctx, fsm.Command{Undrain: &fsm.Undrain{Member: m.ID}})
}

// validateDrain returns an error if no member would be eligible with m drained, if no balancer has room for an
// address of m, or if clients would reach no eligible member.
func (l *loop) validateDrain(m fsm.Member) error {
	if err := l.requireInformedLeader(); err != nil {
		return err
	}
	r := l.readRaft()
	if _, drained := r.state.Drains[m.ID]; drained {
		return nil // only the end of the drain changes
	}
	d := l.decide(r)
	if why, refused := d.RefuseDrain(m.ID); refused {
		return fsm.Refusef("with %s drained, the address would move, and %s; repair that first, or use --force to drain %[1]s anyway", m.Name, why)
	}
	for _, c := range d.Members {
		c.Drained = c.Drained || c.Member.ID == m.ID
		if ok, _ := placement.Eligible(c); ok {
			return l.requireSpare(d, r, m)
		}
	}
	return fsm.Refusef("with %s drained, no member would be eligible: use --force to drain it anyway; the address then stays where it is", m.Name)
}

// requireSpare returns a refusal if m holds an address for which no other balancer has room. During a pause the
// address stays anyway, and a move in progress may be about to make room, so neither case is refused.
func (l *loop) requireSpare(d placement.Decision, r reading, m fsm.Member) error {
	if d.Paused || slices.ContainsFunc(d.Addresses, func(a placement.Address) bool { return a.Moving }) {
		return nil
	}
	for _, a := range d.Addresses {
		if _, why := d.ChooseTarget(a, ""); a.Holder == m.ID && why.Code == fsm.ReasonNoOther && !l.mayGetRoom(r, m, a.IP) {
			return fsm.Refusef("no other balancer has room for %s: add one, or use --force to drain %s anyway; the address then stays where it is", a.IP, m.Name)
		}
	}
	return nil
}

// mayGetRoom reports whether the balancers other than m would have room for all addresses of the family of ip, if they were
// healthy. Their health does not count, because it may change in a moment, as it does after a restart of HAProxy.
func (l *loop) mayGetRoom(r reading, m fsm.Member, ip netip.Addr) bool {
	room := 0
	for id, other := range r.state.Members {
		drain, isDrained := r.state.Drains[id]
		isInService := !isDrained || view.DrainEndsSoon(r.now, view.TimeOrNil(drain.Until))
		if id != m.ID && other.Role == fsm.RoleBalancer && isInService {
			room += cmp.Or(l.cfg.MaxPerInstance, len(l.cfg.FloatingIPs))
		}
	}
	for _, each := range l.cfg.FloatingIPs {
		if each.Is4() == ip.Is4() {
			room--
		}
	}
	return room >= 0
}
