package proxies

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// These tests run the model in small steps, with the checks of HAProxy and the readings of the daemons in their most
// unfavourable phases.

const (
	modelStep = 100 * time.Millisecond
	// The default intervals of the daemon's check.
	holderInterval, standbyInterval = 200 * time.Millisecond, 500 * time.Millisecond
)

// checkSettings are the options of a server's check in haproxy.cfg, with rise 2.
type checkSettings struct {
	inter, fastinter time.Duration
	fall             int
}

var defaultChecks = checkSettings{2 * time.Second, 2 * time.Second, 3}

// checkPhases say when the first check and the first reading come after the start of a fault.
type checkPhases struct{ check, reading time.Duration }

// timedBalancer is a balancer whose server for web is checked by the clock.
type timedBalancer struct {
	*balancer
	settings               checkSettings
	nextCheck, nextReading time.Time
	failedChecks           int // in a row
}

func (b *timedBalancer) checkServer() {
	server, s := b.backend("web"), b.settings
	b.failedChecks++
	switch {
	case !server.dead:
		b.failedChecks = 0
		server.check()
	case server.up() && b.failedChecks < s.fall:
		server.health = riseHealth
	default:
		server.health = 0
	}
	b.nextCheck = b.now.Add(s.fastinter)
	if server.health == 0 || server.health == fullHealth {
		b.nextCheck = b.now.Add(s.inter)
	}
}

// playOutage stops the server of web behind the holder, and behind the standby too if isShared, and starts it again after the
// given time. It returns after how long the address has moved; 0 if it has stayed.
func playOutage(t *testing.T, s checkSettings, holder, standby checkPhases, isShared bool, outage time.Duration) time.Duration {
	w := newWorld(t, 0)
	w.sites, w.rates, w.balancers = []string{"web"}, map[string]int{"web": 5}, w.balancers[:2]
	for _, b := range w.balancers {
		b.fakeHAProxy = newFakeHAProxy("web")
		b.member.Priority = 100
	}
	w.run(7, nil)
	start := w.now()
	var timed []*timedBalancer
	for i, p := range []checkPhases{holder, standby} {
		b := w.balancers[i]
		b.history.overviewAt, b.history.detailsAt = start.Add(p.reading-time.Second), start.Add(p.reading-time.Second)
		timed = append(timed, &timedBalancer{balancer: b, settings: s, nextCheck: start.Add(p.check), nextReading: start.Add(p.reading)})
	}
	for passed := modelStep; passed < outage+2*s.inter+2*fsm.BrokenAfter; passed += modelStep {
		for i, b := range timed {
			b.now = start.Add(passed)
			b.backend("web").dead = passed <= outage && (i == 0 || isShared)
			if !b.now.Before(b.nextCheck) {
				b.checkServer()
			}
		}
		w.holder.ask("web", 1)
		// The leader hears of the holder first.
		if timed[0].readIfDue(holderInterval) {
			w.decide()
		}
		if len(w.state.Transitions) > 0 {
			return passed
		}
		timed[1].readIfDue(standbyInterval)
	}
	return 0
}

// readIfDue does what the daemon's check does at each interval, and reports whether it was due.
func (b *timedBalancer) readIfDue(interval time.Duration) bool {
	if b.now.Before(b.nextReading) {
		return false
	}
	for range 2 {
		if r, due := b.history.NextRequest(b.pid, b.demand, b.now); due {
			answer := strings.ReplaceAll(b.answer(r), "UP 1/3", fmt.Sprint("UP 1/", b.settings.fall))
			table, _ := Parse(strings.NewReader(answer), r.Overview)
			b.history.Update(r, table, b.now)
		}
	}
	b.nextReading = b.now.Add(interval)
	return true
}

func TestAStoppedServerMovesTheAddressWithinNineSeconds(t *testing.T) {
	const limit = 8500 * time.Millisecond // The rest is for a busy machine.
	for _, check := range []time.Duration{modelStep, defaultChecks.inter - modelStep, defaultChecks.inter} {
		for reading := holderInterval; reading <= time.Second; reading += holderInterval {
			p := checkPhases{check, reading}
			if took := playOutage(t, defaultChecks, p, p, false, time.Minute); took == 0 || took > limit {
				t.Errorf("check after %v, reading after %v: the address has moved after %v, want at most %v", check, reading, took, limit)
			}
		}
	}
}

// TestASharedFailureMovesNothing: the holder's check fails at once, and the standby's as late as possible. The outage is a restart
// that ends at an awkward moment, or a long one.
func TestASharedFailureMovesNothing(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	const s = time.Second
	for _, settings := range []checkSettings{
		defaultChecks,
		{s, s, 3},
		{s, s, 5},
		{3 * s, 3 * s, 2},
		{4 * s, 4 * s, 2},
		{5 * s, 5 * s, 2},
		{10 * s, 10 * s, 3},
		{3 * s, 3 * s, 1},
		{2 * s, s / 2, 3},
		{3 * s, s, 3},
		{5 * s, s, 3},
		{5 * s, 2 * s, 3},
		{5 * s, s, 4},
		{6 * s, s, 5},
		{8 * s, 4 * s, 3},
	} {
		downAfter := time.Duration(settings.fall-1) * settings.fastinter
		standby := checkPhases{settings.inter, 900 * time.Millisecond} // It reads just before its check.
		for _, holder := range []checkPhases{{modelStep, holderInterval}, {modelStep, s}} {
			for _, outage := range []time.Duration{max(downAfter+modelStep, settings.inter), downAfter + settings.inter + modelStep, downAfter + 8*s} {
				if took := playOutage(t, settings, holder, standby, true, outage); took != 0 {
					t.Errorf("inter %v fastinter %v fall %d, phases %v, outage of %v: the address has moved after %v",
						settings.inter, settings.fastinter, settings.fall, holder, outage, took)
				}
			}
		}
	}
}
