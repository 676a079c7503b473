package walk

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the steps of which histories are made. An expectation that is not met adds to the site's failures.

func haproxyDies(f *faults)   { f.haproxyDead = true }
func haproxyHangs(f *faults)  { f.haproxyHangs = true }
func firewallShuts(f *faults) { f.public = firewallShut }

func (m *machine) losesAllServers() { m.setBackends(true, backends...) }

func (s *site) nullRoute(on bool) { s.change(func() { s.nullRouted = on }) }

func (s *site) nullRouteFor(d time.Duration) {
	s.nullRoute(true)
	s.run(d)
	s.nullRoute(false)
}

// operate sends an operator's request about the member m, which may be nil. The request must succeed.
func (s *site) operate(kind fsm.RequestKind, m *machine) {
	r := fsm.Request{Kind: kind}
	if m != nil {
		r.Member, r.Target = m.member.Name, m.member.Name
	}
	if err := s.command(r); err != nil {
		s.fail("%s %v: %v", kind, m, err)
	}
}

// wantHolder expects that m gets the first address in time.
func (s *site) wantHolder(m *machine, within time.Duration) {
	if !s.await(within, func() bool { return s.holder() == m }) {
		s.fail("want the address at %v within %v, but %s", m, within, s.describe())
	}
}

// wantServed expects that all clients are served in time.
func (s *site) wantServed(within time.Duration) {
	if !s.await(within, s.served) {
		s.fail("want clients served within %v, but %s", within, s.describe())
	}
}

// wantMoves expects that the first address moves n times while d passes.
func (s *site) wantMoves(n int, d time.Duration) {
	began := time.Now()
	s.run(d)
	if moves := s.movesSince(began, s.ips[0]); len(moves) != n {
		s.fail("want %d moves within %v, got %v; %s", n, d, moves, s.describe())
	}
}

// wantWait expects that the status soon says that the first address waits for the reason code. It returns that Wait.
func (s *site) wantWait(code fsm.Code, within time.Duration) (w view.Wait) {
	if !s.await(within, func() bool {
		if addresses := s.status().Addresses; len(addresses) > 0 && addresses[0].Wait != nil {
			w = *addresses[0].Wait
		}
		return w.Code == code
	}) {
		s.fail("want the wait %s within %v, got %+v; %s", code, within, w, s.describe())
	}
	return w
}

// wantMoveAt expects that the first address stays until the end of w, and then moves once.
func (s *site) wantMoveAt(w view.Wait) {
	if w.Until == nil {
		s.fail("the wait has no end: %+v", w)
		return
	}
	s.wantMoves(0, time.Until(*w.Until)-1500*time.Millisecond)
	s.wantMoves(1, 3*time.Second)
}

// wantSameEnd expects that no leader of the next second postpones the end of w.
func (s *site) wantSameEnd(w view.Wait) {
	for range 100 {
		s.run(10 * time.Millisecond)
		for _, a := range s.status().Addresses {
			if w.Until != nil && a.Wait != nil && a.Wait.Until != nil && a.Wait.Until.Sub(*w.Until) > time.Second {
				s.fail("the wait was to end at %v: %s", w.Until, s.describe())
				return
			}
		}
	}
}

// drill causes a fault on n holders in turn, a minute apart. It expects each failover in time, and then repairs the former holder.
func (s *site) drill(n int, fault func(*faults), within time.Duration) {
	for range n {
		holder, began := s.holder(), time.Now()
		holder.set(fault)
		s.wantServed(within)
		holder.repair()
		s.run(time.Minute - time.Since(began))
	}
}

// takeRoles returns the states for which hooks have run on m since the last call.
func (m *machine) takeRoles() (states []fsm.VRRP) {
	m.locked(func() {
		for _, e := range m.events {
			if e.Kind == fsm.EventRole {
				states = append(states, e.State)
			}
		}
		m.events = nil
	})
	return states
}

func hasProblem(s view.Status, code view.Code) bool {
	return slices.ContainsFunc(s.Problems, func(f view.Finding) bool { return f.Code == code })
}

// duringClaim causes a fault, and calls do in the request for a move that follows: just before the request leaves the machine or,
// if sent is set, after that.
func (s *site) duringClaim(sent bool, fault, do func()) {
	asking, done := make(chan struct{}), make(chan struct{})
	s.locked(func() {
		s.cloud.sent, s.cloud.onClaim = sent, func() {
			close(asking)
			<-done
		}
	})
	fault()
	<-asking
	do()
	close(done)
}
