package cluster_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The faults of lb1: it cannot write, so lb2 moves the address back to it; or it cannot have the address, so lb2 gets
// it.
const (
	writer = "writer"
	target = "target"
)

// TestPartialSuccessIsVisible: one of two addresses cannot be claimed. The other one is, and the status shows both.
func TestPartialSuccessIsVisible(t *testing.T) {
	testutil.SlowWithRace(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 1, []netip.Addr{ip6, ip4}, func(c *dotest.Server) {
			c.SetLatency(dotest.Fixed(time.Second))
			c.Inject(dotest.Fault{Method: "POST", Path: "/v2/reserved_ipv6/*/actions", Effect: dotest.Refuse, Status: 503})
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.close(); err != nil {
				t.Error(err)
			}
		}()
		lb1 := s.members[0]
		if !becomesTrueWithin(time.Minute, func() bool { return lb1.holds(ip4) }) {
			t.Fatalf("the IPv4 address waits for the other: %+v", lb1.node.Status().Addresses)
		}
		time.Sleep(10 * time.Second)
		status := lb1.node.Status()
		for _, a := range status.Addresses {
			failure := status.OfAddress(a.IP).Error
			if a.IP == ip4 && (a.State != view.AddressClaimed || failure != "") {
				t.Errorf("the address that is here: %+v", a)
			}
			if a.IP == ip6 && (a.State != view.AddressClaiming || !strings.Contains(failure, "503")) {
				t.Errorf("the address that cannot be claimed: %+v", a)
			}
		}
		s.cloud.ClearFaults()
		if !becomesTrueWithin(time.Minute, lb1.holdsAll) {
			t.Errorf("when it can: %+v", lb1.node.Status().Addresses)
		}
	})
}

// TestAnUnassignedAddressIsNotHeld: another client has unassigned it, and the cloud refuses claims. The status must not
// show the leader as its holder.
func TestAnUnassignedAddressIsNotHeld(t *testing.T) {
	testutil.SlowWithRace(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 1, []netip.Addr{ip4}, func(*dotest.Server) {})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.close(); err != nil {
				t.Error(err)
			}
		}()
		lb1 := s.members[0]
		if !becomesTrueWithin(time.Minute, lb1.holdsAll) {
			t.Fatal("lb1 does not hold the address")
		}
		time.Sleep(time.Minute)
		s.cloud.Inject(dotest.Fault{Method: "POST", Effect: dotest.Refuse, Status: 503})
		if err := s.cloud.Steal(ip4, 0); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if a := lb1.node.Status().Addresses[0]; a.State == view.AddressUnverified || a.Holder != "" || a.Instance != "" {
			t.Errorf("%+v; want it to be claimed, and without a holder", a)
		}
	})
}

// TestSimWhoseFaultItIs: if lb1's own token, route or droplet fails, lb2 takes over what lb1 cannot do. If the API
// fails, nothing changes. In the end the address is where it belongs.
func TestSimWhoseFaultItIs(t *testing.T) {
	testutil.VerySlow(t)
	own := func(status int) func(*testCluster) {
		return func(s *testCluster) { s.cloud.Inject(dotest.Fault{Node: "lb1", Effect: dotest.Refuse, Status: status}) }
	}
	shared := func(f dotest.Fault) func(*testCluster) { return func(s *testCluster) { s.cloud.Inject(f) } }
	for name, c := range map[string]struct {
		harm  func(*testCluster)
		blame string
	}{
		"token refused":    {own(401), writer},
		"scope missing":    {own(403), writer},
		"address unknown":  {own(404), writer},
		"no route":         {func(s *testCluster) { s.members[0].offline.Store(true) }, writer},
		"droplet busy":     {func(s *testCluster) { _ = s.cloud.PendDroplet(101, time.Now().Add(time.Hour)) }, target},
		"other region":     {func(s *testCluster) { s.cloud.AddDroplet(dotest.Droplet{ID: 101, Name: "lb1", Region: "ams3"}) }, target},
		"too many":         {shared(dotest.Fault{Effect: dotest.Refuse, Status: 429, RetryAfter: 5 * time.Second}), ""},
		"API broken":       {shared(dotest.Fault{Effect: dotest.Refuse, Status: 500}), ""},
		"API hangs":        {shared(dotest.Fault{Effect: dotest.Hang}), ""},
		"gateway page":     {shared(dotest.Fault{Effect: dotest.HTML}), ""},
		"API gone for all": {func(s *testCluster) { s.unreachable.Store(true) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				if err := checkFault(dir, c.harm, c.blame); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func checkFault(dir string, harm func(*testCluster), fault string) (err error) {
	s, err := newTestCluster(dir, 2, []netip.Addr{ip4}, func(c *dotest.Server) { c.SetLatency(dotest.Fixed(time.Second)) })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	lb1, lb2 := s.members[0], s.members[1]
	if !becomesTrueWithin(time.Minute, lb1.holdsAll) {
		return errors.New("lb1 does not hold the address")
	}
	time.Sleep(time.Minute)
	harm(s)
	if err := s.cloud.Steal(ip4, otherDroplet); err != nil { // so that a claim is due
		return err
	}
	for _, m := range s.members {
		m.provider.Close() // open connections end, too
	}
	if fault != "" {
		to, by := lb1, lb2
		if fault == target {
			to, by = lb2, lb1
		}
		if !becomesTrueWithin(3*time.Minute, to.holdsAll) {
			return fmt.Errorf("%s does not hold the address; lb1: %+v", to.name, lb1.node.Status().Addresses)
		}
		if writes := s.cloud.Writes(s.start); writes[len(writes)-1].Node != by.name {
			return fmt.Errorf("ordered by %s, want %s", writes[len(writes)-1].Node, by.name)
		}
		return nil
	}
	time.Sleep(5 * time.Minute)
	if lb1.node.Status().Raft.State != "Leader" || len(s.cloud.Writes(s.start)) > 100 {
		return fmt.Errorf("lb1 is %s after %d writes", lb1.node.Status().Raft.State, len(s.cloud.Writes(s.start)))
	}
	s.cloud.ClearFaults()
	s.unreachable.Store(false)
	if !becomesTrueWithin(mending, lb1.holdsAll) {
		return fmt.Errorf("lb1 does not hold the address again: %+v", lb1.node.Status().Addresses)
	}
	return nil
}

// TestSimTenMinutesWithoutTheAPI: the address is lost while the API is down. Afterwards one claim is enough.
func TestSimTenMinutesWithoutTheAPI(t *testing.T) {
	testutil.VerySlow(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 2, []netip.Addr{ip4}, func(c *dotest.Server) { c.SetLatency(dotest.Fixed(5 * time.Second)) })
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.close(); err != nil {
				t.Error(err)
			}
		}()
		if !becomesTrueWithin(time.Minute, s.members[0].holdsAll) {
			t.Fatal("lb1 does not hold the address")
		}
		s.unreachable.Store(true)
		for _, m := range s.members {
			m.provider.Close()
		}
		lost := time.Now()
		if err := s.cloud.Steal(ip4, otherDroplet); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		s.unreachable.Store(false)
		if !becomesTrueWithin(time.Minute, func() bool { return s.members[0].holdsAll() || s.members[1].holdsAll() }) {
			t.Errorf("no member has the address again: %+v", s.members[0].node.Status().Addresses)
		}
		time.Sleep(time.Minute)
		if n := len(s.cloud.Writes(lost)); n != 1 {
			t.Errorf("%d claims; want one", n)
		}
	})
}

// TestSimTheOtherAddressStays: no droplet can have the IPv6 address. The IPv4 address must not move because of that.
func TestSimTheOtherAddressStays(t *testing.T) {
	testutil.VerySlow(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 2, []netip.Addr{ip4, ip6}, func(c *dotest.Server) {
			c.Inject(dotest.Fault{Method: "POST", Path: "/v2/reserved_ipv6/*/actions", Effect: dotest.Refuse, Status: 422})
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.close(); err != nil {
				t.Error(err)
			}
		}()
		time.Sleep(10 * time.Minute)
		if n := len(s.cloud.Journal().Changes); n > 4 {
			t.Errorf("it has moved %d times in ten minutes", n)
		}
	})
}
