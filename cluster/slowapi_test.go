package cluster_test

import (
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestFailoverWithASlowAPI: every answer takes seconds, and the first write of the failover gets a 502.
func TestFailoverWithASlowAPI(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for _, ip := range []netip.Addr{ip4, ip6} {
		for _, delay := range []time.Duration{2200 * time.Millisecond, 7 * time.Second} {
			t.Run(ip.String()+", "+delay.String(), func(t *testing.T) {
				dir := t.TempDir()
				synctest.Test(t, func(t *testing.T) { failOverSlowly(t, dir, ip, delay) })
			})
		}
	}
}

func failOverSlowly(t *testing.T, dir string, ip netip.Addr, delay time.Duration) {
	s, err := newTestCluster(dir, 3, []netip.Addr{ip}, func(c *dotest.Server) {
		c.Inject(dotest.Fault{Method: http.MethodPost, Droplet: 102, Count: 1, Delay: delay, Effect: dotest.Refuse, Status: http.StatusBadGateway})
		c.Inject(dotest.Fault{Delay: delay})
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := s.close(); err != nil {
			t.Error(err)
		}
	}()
	lb1, lb2 := s.members[0], s.members[1]
	time.Sleep(2 * time.Minute)
	if status := lb1.node.Status(); !lb1.holdsAll() || status.Health != view.HealthOK {
		t.Fatalf("the cluster has not come to rest: %+v", status.Problems)
	}

	began := time.Now()
	lb1.node.SetHealth([]fsm.Check{{Name: "haproxy", Known: true, Fault: true}}, false, 0)
	if !becomesTrueWithin(time.Minute, func() bool { return s.cloud.Holder(ip) == 102 }) || !becomesTrueWithin(time.Minute, lb2.holdsAll) {
		t.Errorf("lb2 does not hold the address: %+v", lb2.node.Status().Problems)
	}
	if writes := s.cloud.Writes(began); len(writes) != 2 {
		t.Errorf("want one write that fails and one that succeeds, got %+v", writes)
	}
}
