package cluster

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// TestEndOfACall: hundreds of verifications must share a step, but no move may wait for routineDelay.
func TestEndOfACall(t *testing.T) {
	nothing := func(*address) {}
	newTarget := func(addr *address) { addr.target = "lb2" }
	for name, test := range map[string]struct {
		before, meanwhile func(*address)
		isUnchanged       bool
		wantsStep         bool
	}{
		"at rest":                 {nothing, nothing, true, false},
		"found elsewhere":         {nothing, nothing, false, true},
		"a move is due":           {newTarget, nothing, true, true},
		"a move becomes due":      {nothing, newTarget, true, true},
		"probes are lost":         {nothing, func(addr *address) { addr.mustVerify = true }, true, true},
		"the address lapses":      {nothing, func(addr *address) { addr.reclaimCause = reclaimLapsed }, true, true},
		"the cloud answers again": {func(addr *address) { addr.failures = 1 }, nothing, true, true},
		"the call is cancelled":   {nothing, func(addr *address) { addr.call.cancel() }, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ip, addr := netip.MustParseAddr("192.0.2.1"), &address{}
				addr.target, addr.member = "lb1", "lb1"
				l := &loop{
					Node: &Node{
						wake: make(chan struct{}, 1), calls: make(chan func(*loop)), routineCalls: make(chan func(*loop)),
					},
					lead: &leaderState{ctx: t.Context(), addresses: map[netip.Addr]*address{ip: addr}},
				}
				test.before(addr)
				call := l.beginCall(ip, "", fsm.State{}, time.Now())
				test.meanwhile(addr)
				go l.endCall(call, test.isUnchanged, func() {})
				hasNews := true
				select {
				case finish := <-l.calls:
					finish(l)
				case finish := <-l.routineCalls:
					finish(l)
					hasNews = len(l.wake) > 0
				}
				if hasNews != test.wantsStep || addr.call != nil {
					t.Errorf("a step follows at once: %v, and the call has ended: %v", hasNews, addr.call == nil)
				}
			})
		})
	}
}

// TestRoutineCallsShareTheStepOfAFault: a handover waits for the end of all verifications that are under way.
func TestRoutineCallsShareTheStepOfAFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const addresses = 100
		l := &loop{Node: &Node{routineCalls: make(chan func(*loop)), stopped: make(chan struct{})}}
		defer close(l.stopped)
		published := new(snapshot)
		published.decision.Addresses = make([]placement.Address, addresses)
		l.published.Store(published)
		ended := 0
		for range addresses - 1 {
			go l.postRoutineToLoop(func(*loop) { ended++ })
		}
		synctest.Wait()
		if hasNews := l.collectNews(); hasNews || ended != addresses-1 {
			t.Errorf("%d calls have run before the step, and there is news: %v", ended, hasNews)
		}
	})
}
