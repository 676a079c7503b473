package cluster_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// outdatedCluster runs test with a cluster of three that has been at rest for two minutes, lb1 with the address, and an
// API that shows holders as old as lag.
func outdatedCluster(t *testing.T, ip netip.Addr, lag func() time.Duration, test func(t *testing.T, s *testCluster)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 3, []netip.Addr{ip}, func(c *dotest.Server) {
			c.SetLatency(dotest.Fixed(2 * time.Second))
			c.SetReadLag(lag)
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.close(); err != nil {
				t.Error(err)
			}
		}()
		if !becomesTrueWithin(time.Minute, s.members[0].holdsAll) {
			t.Fatalf("lb1 does not hold the address: %+v", s.members[0].node.Status().Addresses)
		}
		time.Sleep(2 * time.Minute)
		test(t, s)
		if text := s.warnings.about(); text != "" {
			t.Errorf("false warnings:\n%s", text)
		}
		for _, m := range s.members {
			status := m.node.Status()
			for _, other := range status.Members {
				if fault := status.OfMember(other.ID).Report.ClaimFault; fault != "" {
					t.Errorf("%s counts as faulty: %s", other.ID, fault)
				}
			}
		}
	})
}

// moves makes act cause a move to m, and checks that it takes one order and that the address stays there.
func (m *member) moves(t *testing.T, act func()) {
	t.Helper()
	begun := time.Now()
	act()
	if !becomesTrueWithin(time.Minute, m.holdsAll) {
		t.Errorf("%s does not hold the address: %+v", m.name, m.node.Status().Addresses)
	}
	time.Sleep(2 * time.Minute)
	if !m.holdsAll() {
		t.Errorf("the address has not stayed at %s", m.name)
	}
	if writes := m.cloud.Writes(begun); len(writes) != 1 {
		t.Errorf("%d orders for the move to %s, want one: %+v", len(writes), m.name, writes)
	}
}

func (m *member) health(ok bool) {
	m.node.SetHealth([]fsm.Check{{Name: "haproxy", Known: true, OK: ok, Fault: !ok}}, false, 0)
}

// lags runs test for each address and several lags. With the last one, a check may show an earlier holder than the
// check before.
func lags(t *testing.T, ips []netip.Addr, test func(t *testing.T, ip netip.Addr, lag func() time.Duration)) {
	for _, ip := range ips {
		for name, lag := range map[string]func() time.Duration{
			"none": dotest.Fixed(0), "4 s": dotest.Fixed(4 * time.Second), "15 s": dotest.Fixed(15 * time.Second),
			"0 to 15 s": dotest.Between(0, 15*time.Second),
		} {
			t.Run(ip.String()+", "+name, func(t *testing.T) { test(t, ip, lag) })
		}
	}
}

// TestSimOutdatedHolderCausesNoOrder: there and back with one order each, whatever the API shows after the action.
func TestSimOutdatedHolderCausesNoOrder(t *testing.T) {
	testutil.VerySlow(t)
	lags(t, []netip.Addr{ip4, ip6}, func(t *testing.T, ip netip.Addr, lag func() time.Duration) {
		outdatedCluster(t, ip, lag, func(t *testing.T, s *testCluster) {
			if n := len(s.cloud.Writes(s.start)); n != 1 {
				t.Errorf("%d orders for the first claim, want one", n)
			}
			lb1, lb2 := s.members[0], s.members[1]
			lb2.moves(t, func() { lb1.health(false) })
			lb1.moves(t, func() { lb1.health(true) })
		})
	})
}

// TestSimOutdatedHolderAndANewLeader: the leader stops when its order has been accepted, or when the move is confirmed.
func TestSimOutdatedHolderAndANewLeader(t *testing.T) {
	testutil.VerySlow(t)
	lags(t, []netip.Addr{ip4}, func(t *testing.T, ip netip.Addr, lag func() time.Duration) {
		for name, delay := range map[string]time.Duration{"accepted": time.Second, "completed": 3 * time.Second, "perhaps confirmed": 6 * time.Second} {
			t.Run(name, func(t *testing.T) {
				outdatedCluster(t, ip, lag, func(t *testing.T, s *testCluster) {
					lb1, lb2 := s.members[0], s.members[1]
					lb2.moves(t, func() {
						lb1.health(false)
						time.Sleep(delay)
						lb1.stopDaemon()
					})
				})
			})
		}
	})
}

// TestSimOutdatedHolderAfterALostAnswer: the order is carried out, but the answer to it is lost, or the leader stops
// before. The next order is refused, because the address has moved already. That is nobody's fault.
func TestSimOutdatedHolderAfterALostAnswer(t *testing.T) {
	testutil.VerySlow(t)
	for _, stops := range []bool{false, true} {
		outdatedCluster(t, ip4, dotest.Fixed(15*time.Second), func(t *testing.T, s *testCluster) {
			lb1, lb2 := s.members[0], s.members[1]
			s.cloud.Inject(dotest.Fault{Method: "POST", Effect: dotest.Hang, Accepted: true, Count: 1})
			begun := time.Now()
			lb1.health(false)
			if stops {
				time.Sleep(time.Second)
				lb1.stopDaemon()
			}
			if !becomesTrueWithin(time.Minute, lb2.holdsAll) {
				t.Errorf("lb2 does not hold the address: %+v", lb2.node.Status().Addresses)
			}
			time.Sleep(time.Minute)
			if writes := s.cloud.Writes(begun); len(writes) > 2 || !lb2.holdsAll() {
				t.Errorf("%d orders, want two at most: %+v", len(writes), writes)
			}
			s.warnings.clear() // there was no answer
		})
	}
}

// TestSimOutdatedHolderIfTheActionFails: also after a change of leader, the address is ordered again at once.
func TestSimOutdatedHolderIfTheActionFails(t *testing.T) {
	testutil.VerySlow(t)
	for _, stops := range []bool{false, true} {
		for _, ip := range []netip.Addr{ip4, ip6} {
			outdatedCluster(t, ip, dotest.Fixed(0), func(t *testing.T, s *testCluster) {
				lb1, lb2 := s.members[0], s.members[1]
				s.cloud.Inject(dotest.Fault{Method: "POST", Effect: dotest.ActionErrored, Count: 1})
				lb1.health(false)
				if stops {
					time.Sleep(time.Second)
					lb1.stopDaemon()
				}
				if !becomesTrueWithin(12*time.Second, lb2.holdsAll) {
					t.Errorf("lb2 does not hold the address soon: %+v", lb2.node.Status().Addresses)
				}
				s.warnings.clear()
			})
		}
	}
}

// TestOutdatedHolderAndAThirdMachine: the wait ends at once if the address is at neither of the two.
func TestOutdatedHolderAndAThirdMachine(t *testing.T) {
	testutil.Slow(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 2, []netip.Addr{ip4}, func(*dotest.Server) {})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.close() }()
		if !becomesTrueWithin(time.Minute, s.members[0].holdsAll) {
			t.Fatal("lb1 does not hold the address")
		}
		time.Sleep(3 * time.Second)
		s.cloud.SetReadLag(dotest.Fixed(0))
		if err := s.cloud.Steal(ip4, otherDroplet); err != nil {
			t.Fatal(err)
		}
		if !becomesTrueWithin(8*time.Second, s.members[0].holdsAll) {
			t.Errorf("not moved back soon: %+v", s.members[0].node.Status().Addresses)
		}
	})
}

// TestOutdatedHolderThatBecomesTheTarget: lb2 fails before the API shows the address there. It names lb1, to which the
// address has to go back: that is no reason to leave it at lb2.
func TestOutdatedHolderThatBecomesTheTarget(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	outdatedCluster(t, ip4, dotest.Fixed(15*time.Second), func(t *testing.T, s *testCluster) {
		lb1, lb2, lb3 := s.members[0], s.members[1], s.members[2]
		lb3.health(false)
		lb1.health(false)
		if !becomesTrueWithin(10*time.Second, func() bool { return s.cloud.Holder(ip4) == 102 }) {
			t.Fatal("lb2 has not got the address")
		}
		time.Sleep(time.Second)
		begun := time.Now()
		lb1.health(true)
		lb2.health(false)
		if !becomesTrueWithin(5*time.Second, func() bool { return s.cloud.Holder(ip4) == 101 }) {
			t.Errorf("lb1 has not got it back: %+v", lb1.node.Status().Addresses)
		}
		time.Sleep(time.Minute)
		if n := len(s.cloud.Writes(begun)); n != 1 || s.cloud.Holder(ip4) != 101 {
			t.Errorf("%d orders, and the address is at %d", n, s.cloud.Holder(ip4))
		}
	})
}

// TestOutdatedHolderAndALeaderThatOnlyChecks: in a pause the leader writes nothing. It must not take an earlier holder
// for a change by somebody else.
func TestOutdatedHolderAndALeaderThatOnlyChecks(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	outdatedCluster(t, ip4, dotest.Between(0, 15*time.Second), func(t *testing.T, s *testCluster) {
		lb1, lb2 := s.members[0], s.members[1]
		lb1.health(false)
		if !becomesTrueWithin(30*time.Second, lb2.holdsAll) {
			t.Fatal("lb2 has not got the address")
		}
		if err := s.leader().node.Pause(t.Context(), "lb3"); err != nil {
			t.Fatal(err)
		}
		for range 60 {
			time.Sleep(time.Second)
			status := s.leader().node.Status()
			a := status.Addresses[0]
			if facts := status.OfAddress(a.IP); a.Holder != lb2.name || facts.Error != "" || facts.ExternalChanges > 0 {
				t.Fatalf("%+v, %+v; want it at lb2", a, facts)
			}
		}
	})
}

func (s *testCluster) leader() *member {
	for _, m := range s.members {
		if m.node.Status().Leads() {
			return m
		}
	}
	return s.members[0]
}
