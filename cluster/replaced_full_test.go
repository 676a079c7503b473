//go:build full

package cluster

import (
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestCutOffHolderWithoutAPublicAddressDoesNotPreempt: lb1 has the highest priority, and cannot be probed after the move.
// The clients inside the private network still reach it, and the API is a VPC endpoint.
func TestCutOffHolderWithoutAPublicAddressDoesNotPreempt(t *testing.T) {
	threeInReplacingCloud(t, netip.MustParseAddrPort("10.17.0.200:443"), func(t *testing.T, w *world, c *replacingCloud) {
		c.setShut("lb1", true)
		w.awaitSettledOn("lb2", onQuietSite)
		w.wantNoWritesFor(40 * time.Second)
		if s := w.leader().Status(); s.LastMove().Code != fsm.ReasonCutOff || !hasProblem(s, view.PubliclyUnreachable) || hasProblem(s, view.ClientsCutOff) {
			t.Errorf("last move %+v, problems %+v", s.LastMove(), s.Problems)
		}
		c.setShut("lb1", false)
		w.awaitSettledOn("lb1", 90*time.Second)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.apiProbes > 0 {
			t.Errorf("the endpoint got %d probes", c.apiProbes)
		}
	})
}

func TestChangingPublicAddressesCauseNoSecondMove(t *testing.T) {
	threeInReplacingCloud(t, testAPI, func(t *testing.T, w *world, _ *replacingCloud) {
		before := len(w.cloud.writes())
		w.nodes["lb1"].failHAProxyCheck()
		w.awaitSettledOn("lb2", 5*time.Second)
		staysWithout(t, w, 30*time.Second, view.ClientsCutOff, view.PubliclyUnreachable, view.ConnectionsLost)
		w.nodes["lb1"].passHAProxyCheck()
		w.awaitSettledOn("lb1", 15*time.Second)
		staysWithout(t, w, 30*time.Second, view.ClientsCutOff, view.PubliclyUnreachable, view.ConnectionsLost)
		if writes := w.cloud.writes()[before:]; len(writes) != 2 {
			t.Errorf("writes: %+v", writes)
		}
		if working := w.leader().Status().Addresses[0].WorkingProbes; len(working) != 3 {
			t.Errorf("the probes that work: %v", working)
		}
	})
}

// TestTargetThatIsNoLongerProbedStaysTheTarget: the cloud is slow, so the probes of lb2 end before the order is accepted.
func TestTargetThatIsNoLongerProbedStaysTheTarget(t *testing.T) {
	threeInReplacingCloud(t, testAPI, func(t *testing.T, w *world, c *replacingCloud) {
		before := len(w.cloud.writes())
		w.cloud.setLatency(4 * time.Second)
		c.setShut("lb1", true)
		w.awaitSettledOn("lb2", onQuietSite+5*time.Second)
		w.wantNoWritesFor(20 * time.Second)
		if writes := w.cloud.writes()[before:]; len(writes) != 1 {
			t.Errorf("writes: %+v", writes)
		}
	})
}
