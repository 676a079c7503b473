package cluster_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestSimOneAddressPerDroplet: if DigitalOcean allows a droplet only one reserved address, whatever its family, the
// second address gets a balancer of its own, and both stay. Which one is lb1's depends on which order the cloud accepts
// first.
func TestSimOneAddressPerDroplet(t *testing.T) {
	testutil.VerySlow(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, err := newTestCluster(dir, 2, []netip.Addr{ip4, ip6}, func(c *dotest.Server) {
			c.SetLatency(dotest.Fixed(time.Second))
			c.SetOneAddress(true)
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
		begun := time.Now()
		if !becomesTrueWithin(2*time.Minute, func() bool {
			return (lb1.holds(ip4) && lb2.holds(ip6)) || (lb1.holds(ip6) && lb2.holds(ip4))
		}) {
			t.Fatalf("%+v", lb1.node.Status().Addresses)
		}
		t.Logf("both are served after %v", time.Since(begun))
		moves := len(s.cloud.Journal().Changes)
		time.Sleep(30 * time.Minute)
		if n := len(s.cloud.Journal().Changes) - moves; n > 0 {
			t.Errorf("they have moved %d times since", n)
		}
	})
}
