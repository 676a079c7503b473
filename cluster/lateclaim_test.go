package cluster_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	// The bounds in docs/clouds.md for a late claim of a former leader, without hints: the longest time between two
	// checks, within 40 s of the claim and after that.
	guarded = 20 * time.Second
	steady  = 36 * time.Second
)

// TestSimLateClaimOfAFormerLeaderIsUndone: lb1 stops while its request is delayed by the network or the cloud. The
// request arrives up to 60 s later, after lb2's own. lb2 must find that and undo it within the bound.
func TestSimLateClaimOfAFormerLeaderIsUndone(t *testing.T) {
	testutil.VerySlow(t)
	var mu sync.Mutex
	var undone int
	var worst time.Duration
	dir := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		late, latency := seconds(rt, "late", 0, 60), seconds(rt, "latency", 0, 12)
		ip := rapid.SampledFrom([]netip.Addr{ip4, ip6}).Draw(rt, "ip")
		var found time.Duration
		var err error
		synctest.Test(t, func(*testing.T) { found, err = lateClaim(dir, ip, late, latency) })
		if err != nil {
			rt.Fatalf("%s, %v late, latency %v: %v", ip, late, latency, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if worst = max(worst, found); found > 0 {
			undone++
		}
	})
	t.Logf("%d late claims took effect; the longest was undone after %v, the cloud's own time apart", undone, worst)
	if undone == 0 {
		t.Error("no late claim took effect: the test shows nothing")
	}
}

// lateClaim returns how long the address was at lb1 after the late claim, without the cloud's own latency; 0 if it had
// no effect.
func lateClaim(dir string, ip netip.Addr, late, latency time.Duration) (found time.Duration, err error) {
	s, err := newTestCluster(dir, 3, []netip.Addr{ip}, func(c *dotest.Server) {
		c.SetLatency(dotest.Fixed(latency))
		c.Inject(dotest.Fault{Method: http.MethodPost, Node: "lb1", Count: 1, Delay: late})
		c.Inject(dotest.Fault{Method: http.MethodPost, Node: "lb1", Effect: dotest.Refuse, Status: 503})
	})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	lb1, lb2 := s.members[0], s.members[1]
	if !becomesTrueWithin(10*time.Second, func() bool { return len(s.cloud.Writes(s.start)) > 0 }) {
		return 0, errors.New("lb1 has claimed nothing")
	}
	lb1.stopDaemon()
	if !becomesTrueWithin(time.Minute, lb2.holdsAll) {
		return 0, fmt.Errorf("lb2 has not got the address: %+v; %+v", lb2.node.Status().Addresses, s.cloud.Journal())
	}
	time.Sleep(late + 2*latency + steady + 10*time.Second)
	if !lb2.holdsAll() {
		return 0, fmt.Errorf("lb2 has not got the address back: %+v", s.cloud.Journal())
	}
	return s.findLateClaim(ip, latency)
}

// findLateClaim checks that the address never stayed at lb1 for longer than the bound, and returns how long it did.
func (s *testCluster) findLateClaim(ip netip.Addr, latency time.Duration) (found time.Duration, err error) {
	journal := s.cloud.Journal()
	var claimed, left time.Time // when lb2 got the address, and when it lost it
	for _, c := range journal.Changes {
		switch {
		case c.IP != ip:
		case c.To == 102 && !left.IsZero():
			// The additional time is for the check, the ticket and the pause between two claims.
			took := c.At.Sub(left) - latency
			bound := steady
			if left.Sub(claimed) < 40*time.Second {
				bound = guarded
			}
			if took > bound+500*time.Millisecond {
				return 0, fmt.Errorf("away for %v (and %v of the cloud's own time), bound %v: %+v", took, latency, bound, journal)
			}
			found, claimed, left = max(found, took), c.At, time.Time{}
		case c.To == 102:
			claimed = c.At
		case !claimed.IsZero():
			left = c.At
		}
	}
	return found, nil
}
