package walk

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the steps of which histories are made. An expectation that is not met adds to the site's failures.

func haproxyDies(f *faults)   { f.haproxyDead = true }
func haproxyHangs(f *faults)  { f.haproxyHangs = true }
func firewallShuts(f *faults) { f.public = firewallShut }

// breakAllBackends makes all servers of all backends fail, for this machine's HAProxy only.
func (m *machine) breakAllBackends() { m.setBackends(true, backends...) }

// setNullRoute starts or ends a null route, which drops the packets for the floating IPs whichever machine holds them.
func (s *site) setNullRoute(on bool) { s.changeAndPropagate(func() { s.nullRouted = on }) }

func (s *site) nullRouteFor(d time.Duration) {
	s.setNullRoute(true)
	s.advance(d)
	s.setNullRoute(false)
}

// mustRequest sends an operator's request, such as a drain or a transfer, and records a failure if it returns an error. member is
// the machine that the request names, or nil for a request such as pause.
func (s *site) mustRequest(kind fsm.RequestKind, member *machine) {
	r := fsm.Request{Kind: kind}
	if member != nil {
		r.Member, r.Target = member.member.Name, member.member.Name
	}
	if err := s.sendRequest(r); err != nil {
		s.failf("%s %v: %v", kind, member, err)
	}
}

// wantHolder advances time until holder has the first address, and records a failure if that takes longer than within.
func (s *site) wantHolder(holder *machine, within time.Duration) {
	if !s.await(within, func() bool { return s.holder() == holder }) {
		s.failf("want the address at %v within %v, but %s", holder, within, s.describe())
	}
}

// wantServed advances time until all clients are served, and records a failure if that takes longer than within.
func (s *site) wantServed(within time.Duration) {
	if !s.await(within, s.allClientsServed) {
		s.failf("want clients served within %v, but %s", within, s.describe())
	}
}

// wantMoves lets duration pass, and records a failure unless the members moved the first address exactly count times meanwhile.
func (s *site) wantMoves(count int, duration time.Duration) {
	began := time.Now()
	s.advance(duration)
	if moves := s.movesSince(began, s.ips[0]); len(moves) != count {
		s.failf("want %d moves within %v, got %v; %s", count, duration, moves, s.describe())
	}
}

// wantWait advances time until the leader's status reports that a move of the first address is being delayed for the reason code,
// and returns that entry of the status. It records a failure if that takes longer than within.
func (s *site) wantWait(code fsm.Code, within time.Duration) (wait view.Wait) {
	if !s.await(within, func() bool {
		if addresses := s.status().Addresses; len(addresses) > 0 && addresses[0].Wait != nil {
			wait = *addresses[0].Wait
		}
		return wait.Code == code
	}) {
		s.failf("want the wait %s within %v, got %+v; %s", code, within, wait, s.describe())
	}
	return wait
}

// wantMoveAt expects that the first address stays until the end of w, and then moves once.
func (s *site) wantMoveAt(w view.Wait) {
	if w.Until == nil {
		s.failf("the wait has no end: %+v", w)
		return
	}
	s.wantMoves(0, time.Until(*w.Until)-1500*time.Millisecond)
	s.wantMoves(1, 3*time.Second)
}

// wantSameEnd expects that no leader of the next second postpones the end of w.
func (s *site) wantSameEnd(w view.Wait) {
	for range 100 {
		s.advance(10 * time.Millisecond)
		for _, a := range s.status().Addresses {
			if w.Until != nil && a.Wait != nil && a.Wait.Until != nil && a.Wait.Until.Sub(*w.Until) > time.Second {
				s.failf("the wait was to end at %v: %s", w.Until, s.describe())
				return
			}
		}
	}
}

// repeatFailover causes fault on the current holder count times, once a minute. Each time it expects clients to be served again
// in at most within, and then repairs the former holder.
func (s *site) repeatFailover(count int, fault func(*faults), within time.Duration) {
	for range count {
		holder, began := s.holder(), time.Now()
		holder.setFaults(fault)
		s.wantServed(within)
		holder.repair()
		s.advance(time.Minute - time.Since(began))
	}
}

// takeHookStates returns the states, such as MASTER and BACKUP, for which this machine would have run its hooks since the last
// call. It discards all of the machine's recorded events.
func (m *machine) takeHookStates() (states []fsm.VRRP) {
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

func hasProblem(s *diagnosis.Facts, code view.Code) bool {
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
