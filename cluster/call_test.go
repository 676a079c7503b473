package cluster

import (
	"net/netip"
	"testing"
	"testing/synctest"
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
				call := l.beginCall(ip, "")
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
