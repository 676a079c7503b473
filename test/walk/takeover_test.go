package walk

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// standbyFault is a fault that buoy can know about a standby.
type standbyFault struct {
	name  string
	cause func(m *machine)
	// needsClients says that the fault shows only while the machine has the address.
	needsClients bool
	// isMinor says that buoy cannot know that the fault affects most clients, so it does not stop an operator or a weighted check.
	isMinor bool
	// isMissingPort says that the fault is a port that clients use, which stops a weighted check but no operator.
	isMissingPort bool
}

func setting(change func(*faults)) func(*machine) { return func(m *machine) { m.setFaults(change) } }

var standbyFaults = []standbyFault{
	{name: "dead HAProxy", cause: setting(haproxyDies)},
	{name: "no server", cause: (*machine).breakAllBackends},
	{name: "no server behind nginx", cause: func(m *machine) {
		m.locked(func() { m.isOther = true })
		m.breakAllBackends()
	}},
	{name: "large backend down", cause: func(m *machine) { m.setBackends(true, "web") }},
	{name: "small backend down", cause: func(m *machine) { m.setBackends(true, "api") }, isMinor: true},
	{name: "servers in maintenance", cause: setting(func(f *faults) { f.inMaintenance = true })},
	{name: "closed port", cause: setting(func(f *faults) { f.portClosed = true })},
	{name: "missing port", cause: setting(lacksShopPort), isMissingPort: true},
	{name: "only errors", cause: setting(func(f *faults) { f.onlyErrors = true }), needsClients: true},
	{name: "expired certificate", cause: setting(func(f *faults) { f.certificateExpired = true })},
	{name: "expired beside a valid one", cause: setting(func(f *faults) { f.certificateExpired, f.hasPlaceholder = true, true }), isMinor: true},
	{name: "no route", cause: setting(func(f *faults) { f.public = noRoute })},
	{name: "firewall", cause: setting(firewallShuts)},
	{name: "address dead there", cause: setting(func(f *faults) { f.cursed = true }), needsClients: true},
}

// takeover is a site with a holder that serves, a healthy standby, and a faulty standby that would otherwise be preferred.
type takeover struct {
	*site
	fault                  standbyFault
	first, healthy, faulty *machine // first is the holder at the start
}

// waysToMove are the ways in which clients get to another balancer.
var waysToMove = []struct {
	name   string
	bridge bool
	play   func(c takeover)
}{
	{"failover", false, func(c takeover) {
		c.first.setFaults(haproxyDies)
		c.wantServed(5 * time.Second)
	}},
	{"rescue", false, func(c takeover) {
		c.first.breakAllBackends()
		c.wantServed(10 * time.Second)
	}},
	{"preemption", false, func(c takeover) { c.whileServed(func() { c.wantMoves(0, time.Minute) }) }},
	{"weighted check", false, func(c takeover) {
		c.withoutHealthyStandby(func() {
			c.first.setFaults(func(f *faults) { f.sideCheck = true })
			c.wantMoves(0, 10*time.Second)
		})
		c.whileServed(func() {
			c.first.setFaults(func(f *faults) { f.sideCheck = true })
			c.wantHolder(c.healthy, 10*time.Second)
		})
	}},
	{"drain", false, func(c takeover) {
		c.takePlannedStep(func() error {
			_, err := c.first.daemon.Do(c.t.Context(), fsm.Request{Kind: fsm.RequestDrain, Member: c.first.member.Name})
			return err
		})
	}},
	{"leave", false, func(c takeover) {
		c.takePlannedStep(func() error { return c.first.daemon.Leave(c.t.Context()) })
	}},
	{"advice", false, func(c takeover) {
		c.whileServed(func() {
			// After a transfer, the status offers to follow the priorities again. But a transfer also clears the only evidence that the
			// address is dead on a standby.
			if !c.checkLocked(func() bool { return c.faulty.cursed }) {
				c.mustRequest(fsm.RequestTransfer, c.first)
			}
			c.advance(settle)
			if advised := c.findAdvisedTransfer(); advised != nil {
				c.mustRequest(fsm.RequestTransfer, advised)
			}
		})
	}},
	{"bridge", true, func(c takeover) {
		c.whileServed(func() {
			c.first.setFaults(haproxyDies)
			c.wantHolder(c.healthy, 15*time.Second)
		})
	}},
}

// TestSimNoMoveToAFaultyStandby crosses each way to move the address with each fault of a standby, and checks what clients get.
// The gate tries each fault with only one of the ways.
func TestSimNoMoveToAFaultyStandby(t *testing.T) {
	testutil.Slow(t)
	for wayIndex, way := range waysToMove {
		for faultIndex, fault := range standbyFaults {
			t.Run(way.name+"/"+fault.name, func(t *testing.T) {
				if wayIndex != faultIndex%len(waysToMove) {
					testutil.VerySlow(t)
				}
				t.Parallel()
				for _, priorities := range [][]int{{100, 100, 100}, {200, 100, 100}} {
					layout := shape{priorities: priorities, bridge: way.bridge, moveTime: 3 * time.Second, listsShopPort: fault.isMissingPort}
					withSite(t, layout, func(s *site) {
						c := newTakeover(s, fault)
						began := time.Now()
						way.play(c)
						c.whileServed(func() { c.advance(10 * time.Second) })
						if moves := c.movesSince(began, c.ips[0]); len(moves) > 1 {
							c.failf("more than one move: %v", moves)
						}
					})
				}
			})
		}
	}
}

// newTakeover gives the fault to the member that the priorities prefer, and waits until another member holds the address.
func newTakeover(s *site, fault standbyFault) takeover {
	c := takeover{site: s, fault: fault, first: s.lb(3), healthy: s.lb(2), faulty: s.lb(1)}
	if s.priorities[0] == s.priorities[1] { // Among equals, lb3 is preferred.
		c.first, c.healthy, c.faulty = s.lb(2), s.lb(1), s.lb(3)
		s.mustRequest(fsm.RequestTransfer, c.faulty)
		s.advance(30 * time.Second)
	}
	if fault.needsClients {
		fault.cause(c.faulty)
		s.wantHolder(c.first, 2*time.Minute)
	} else {
		s.mustRequest(fsm.RequestDrain, c.faulty)
		s.wantHolder(c.first, 10*time.Second)
		fault.cause(c.faulty)
	}
	s.advance(30 * time.Second)
	s.mustRequest(fsm.RequestUndrain, c.faulty)
	s.advance(2 * time.Second)
	return c
}

// whileServed calls do, and records a failure if any client is not served meanwhile.
func (s *site) whileServed(do func()) {
	s.onStep = func() {
		if !s.allClientsServed() {
			s.failf("clients are not served: %s", s.describe())
			s.onStep = nil
		}
	}
	do()
	s.onStep = nil
}

// withoutHealthyStandby calls do while only the faulty standby could take over, and expects the holder to stay and to lead. It does
// nothing for a minor fault.
func (c takeover) withoutHealthyStandby(do func()) {
	if c.fault.isMinor {
		return
	}
	c.mustRequest(fsm.RequestDrain, c.healthy)
	term := c.status().Raft.Term
	c.whileServed(do)
	if c.leader() != c.first || c.status().Raft.Term != term {
		c.failf("the leadership has changed: %s", c.describe())
	}
	c.mustRequest(fsm.RequestUndrain, c.healthy)
}

// takePlannedStep expects that step, a command on the holder, is refused until the healthy standby is in service.
func (c takeover) takePlannedStep(step func() error) {
	run := func() error {
		done := make(chan error, 1)
		go func() { done <- step() }()
		c.await(2*time.Minute, func() bool { return len(done) > 0 })
		return <-done
	}
	if !c.fault.isMissingPort {
		c.withoutHealthyStandby(func() {
			err := run()
			if _, isRefused := errors.AsType[*fsm.RefusedError](err); !isRefused || !strings.Contains(err.Error(), c.faulty.member.Name) {
				c.failf("got %v, want a refusal that names %v", err, c.faulty)
			}
		})
	}
	c.whileServed(func() {
		if err := run(); err != nil {
			c.failf("with a healthy standby: %v", err)
		}
		c.wantHolder(c.healthy, 10*time.Second)
	})
}
