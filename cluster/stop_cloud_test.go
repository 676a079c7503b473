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

// TestStopWhileTheAddressArrives: the cloud has moved the address to lb1, and no leader has confirmed that yet. The
// daemon of lb1 does not end before the address has left again.
func TestStopWhileTheAddressArrives(t *testing.T) {
	testutil.SlowWithRace(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 3, []netip.Addr{ip4}, func(c *dotest.Server) { c.SetLatency(dotest.Fixed(5 * time.Second)) })
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := s.close(); err != nil {
				t.Error(err)
			}
		}()
		lb1, lb2 := s.members[0], s.members[1]
		if !becomesTrueWithin(time.Minute, lb1.holdsAll) {
			t.Fatal("lb1 does not hold the address")
		}
		time.Sleep(10 * time.Second)
		lb1.node.SetHealth([]fsm.Check{{Name: "haproxy", Known: true, Fault: true}}, false, 0)
		if !becomesTrueWithin(time.Minute, lb2.holdsAll) {
			t.Fatal("lb2 does not hold the address")
		}
		lb1.node.SetHealth([]fsm.Check{{Name: "haproxy", Known: true, OK: true}}, false, 0)
		for s.cloud.Holder(ip4) != 101 {
			time.Sleep(time.Millisecond)
		}
		lb1.stopDaemon()
		if at := s.cloud.Holder(ip4); at != 102 {
			t.Errorf("the daemon of lb1 ended when the address was at droplet %d", at)
		}
		time.Sleep(time.Second)
		if last := lb2.node.Status().LastMove(); last.From != "lb1" || last.Code != fsm.ReasonStopping {
			t.Errorf("the move was recorded as %+v", last)
		}
	})
}
