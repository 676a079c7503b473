package proxies

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// applicationFailure is a time in which the application sends only 503, on a site with one visitor. All times are in seconds.
type applicationFailure struct {
	visitorLeaves, holderRecovers, standbyRecovers int
}

// play runs the model for five minutes, in which the balancers ask themselves as the daemons do. It returns after how many
// seconds the address has first moved, and in which second the log last warned of the holder; 0 stands for never.
func (f applicationFailure) play(t *testing.T) (movedAfter, warnedUntil int) {
	w := newWorld(t, 0)
	w.sites, w.rates, w.balancers = []string{"web"}, map[string]int{"web": 1}, w.balancers[:2]
	for _, b := range w.balancers {
		b.fakeHAProxy = newFakeHAProxy("web")
		b.member.Priority = 100
	}
	results := map[*balancer]int{} // The daemon notes a result after its next reading.
	advance := func() {
		w.holder.ask("web", w.rates["web"])
		for _, b := range w.balancers {
			b.demand = w.state.Demand
			b.run(1)
			if unanswered, found := results[b]; found {
				b.history.NoteRequests(unanswered, b.now)
				delete(results, b)
			}
			if b.history.WantsRequests(b != w.holder, b.now) {
				b.ask("web", 1)
				results[b] = map[bool]int{true: 1}[b.backend("web").sends503]
			}
		}
		w.decide()
	}
	for range 15 {
		advance()
	}
	began, first := w.now(), w.holder
	for second := range 300 {
		for _, b := range w.balancers {
			b.backend("web").sends503 = second < map[bool]int{true: f.holderRecovers, false: f.standbyRecovers}[b == first]
		}
		if second == f.visitorLeaves {
			w.rates["web"] = 0
		}
		advance()
		if len(w.state.Transitions) > 0 {
			return int(w.now().Sub(began) / time.Second), warnedUntil
		}
		if len(w.state.Demand.Starved) > 0 {
			warnedUntil = second
		}
	}
	return 0, warnedUntil
}

// TestARepairEverywhereMovesNothing: a standby may be the first to notice the repair, at any point between the holder's requests.
func TestARepairEverywhereMovesNothing(t *testing.T) {
	testutil.SlowWithRace(t)
	for _, repair := range []int{25, 41, 42, 43, 44, 72, 73, 74, 75} {
		movedAfter, warnedUntil := applicationFailure{20, repair, repair}.play(t)
		if movedAfter != 0 || warnedUntil < 20 || warnedUntil > repair+5 {
			t.Errorf("repair after %d s: moved after %d s, red until %d s", repair, movedAfter, warnedUntil)
		}
	}
}

func TestAFailureOfTheHolderAloneMovesTheAddress(t *testing.T) {
	const never = 999
	for _, c := range []struct {
		failure applicationFailure
		limit   int
	}{
		{applicationFailure{never, never, 0}, 41},
		{applicationFailure{20, never, 0}, 41},
		{applicationFailure{20, never, 45}, 45 + 45},
		{applicationFailure{never, never, 200}, 200 + 45},
	} {
		if movedAfter, _ := c.failure.play(t); movedAfter == 0 || movedAfter > c.limit {
			t.Errorf("%+v: moved after %d s, want at most %d", c.failure, movedAfter, c.limit)
		}
	}
}

// TestRedEndsTwoMinutesAfterTheLastVisitor: the holder's own requests go on failing, but they are no clients.
func TestRedEndsTwoMinutesAfterTheLastVisitor(t *testing.T) {
	testutil.SlowWithRace(t)
	for _, leaves := range []int{20, 150} {
		movedAfter, warnedUntil := applicationFailure{leaves, 999, 999}.play(t)
		if movedAfter != 0 || warnedUntil < leaves+115 || warnedUntil > leaves+130 {
			t.Errorf("the visitor leaves after %d s: moved after %d s, red until %d s", leaves, movedAfter, warnedUntil)
		}
	}
}
