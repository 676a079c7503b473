package walk

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	httpapi "github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// route is what one kind of reader asks for.
type route struct {
	listener, path string
	// isAlwaysFresh says that readers share a snapshot only if they wait for it together.
	isAlwaysFresh bool
}

var routes = []route{
	{"public", "/", false},
	{"public", "/status", false},
	{"public", "/timeline", false},
	{"socket", "/status?recent", false},
	{"metrics", "/metrics", false},
	{"socket", "/status", true},
	{"members", "/status", true},
	{"public", "/history", true},
	{"public", "/master", true},
	{"public", "/leader", true},
}

// watchedStates bring a site into a state that lasts.
var watchedStates = map[string]func(*site){
	"at rest": func(*site) {},
	"HAProxy is dead everywhere": func(s *site) {
		s.lb(2).setFaults(haproxyDies)
		s.lb(1).setFaults(haproxyDies)
	},
	"the majority is lost": func(s *site) {
		s.lb(2).powerOff()
		s.lb(3).powerOff()
	},
}

// TestLookingGrowsWithTheAddresses compares what one answer costs, and the alerts, on a site with the most addresses
// and on one with a quarter of them.
func TestLookingGrowsWithTheAddresses(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, play := range watchedStates {
		t.Run(name, func(t *testing.T) {
			small := measureLooks(t, limits.MaxFloatingIPs/growthFactor, play)
			large := measureLooks(t, limits.MaxFloatingIPs, play)
			for _, what := range slices.Sorted(maps.Keys(small)) {
				wantGrowth(t, what, small[what], large[what], maxGrowth)
			}
		})
	}
}

// measureLooks returns the work of one answer on each route, and that of the whole site until its alerts are sent.
func measureLooks(t *testing.T, addresses int, play func(*site)) map[string]work {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in the daemon
	done := map[string]work{}
	withSite(t, twoAndWitness.withAddresses(addresses).withAlerts(), func(s *site) {
		done["the alerts"] = measureWork(func() {
			play(s)
			s.advance(15 * time.Second)
		})
		if !s.allClientsServed() && s.checkLocked(func() bool { return len(s.mails) == 0 }) {
			s.failf("no alert has been sent")
		}
		handlers := newHandlers(s.lb(1))
		for _, r := range routes {
			time.Sleep(time.Second) // The last snapshot expires.
			// Whether a reader causes a step depends on the moment, so it is taken here. The alerts count the steps.
			synctest.Wait()
			s.lb(1).daemon.Status()
			runtime.GC() // Two collections empty the pools of buffers, which the last answer may have filled.
			runtime.GC()
			done[r.listener+" "+r.path] = measureWork(func() { r.ask(s, handlers) })
		}
	})
	return done
}

// TestLookingHardlyGrowsWithTheReaders compares what few and many readers cost a site with the most addresses.
func TestLookingHardlyGrowsWithTheReaders(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	const maxGrowthByReaders = 2
	withSite(t, twoAndWitness.withAddresses(limits.MaxFloatingIPs), func(s *site) {
		handlers := newHandlers(s.leader())
		for _, r := range routes {
			few, many := 1, 32
			if r.isAlwaysFresh {
				few, many = 8, 64
			}
			r.ask(s, handlers)      // The handler learns the size of the site.
			time.Sleep(time.Second) // That snapshot expires.
			wantGrowth(t, r.listener+" "+r.path,
				r.measureReaders(s, handlers, few), r.measureReaders(s, handlers, many), maxGrowthByReaders)
		}
	})
}

// measureReaders returns the work of the site while each of count readers asks twice a second, none with another.
func (r route) measureReaders(s *site, handlers map[string]http.Handler, count int) work {
	const interval, rounds = time.Second / 2, 2
	read := func() {
		var requests sync.WaitGroup
		for range rounds * count {
			requests.Go(func() { r.ask(s, handlers) })
			time.Sleep(interval / time.Duration(count))
		}
		requests.Wait()
	}
	// The least of several counts is taken, because now and then the leader verifies all addresses.
	least := measureWork(read)
	for range 3 {
		next := measureWork(read)
		least = work{min(least.allocations, next.allocations), min(least.bytes, next.bytes)}
	}
	return least
}

// ask sends one request, and discards the answer.
func (r route) ask(s *site, handlers map[string]http.Handler) {
	answer := &httptest.ResponseRecorder{Code: http.StatusOK}
	handlers[r.listener].ServeHTTP(answer, httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, r.path, nil))
	if answer.Code != http.StatusOK && r.path != "/master" && r.path != "/leader" {
		s.t.Errorf("%s: status %d", r.path, answer.Code)
	}
}

// newHandlers returns the handlers of the daemon on m, by their listeners.
func newHandlers(m *machine) map[string]http.Handler {
	viewer := machineViewer{m}
	return map[string]http.Handler{
		"public":  httpapi.PublicHandler(viewer),
		"socket":  httpapi.LocalHandler(viewer, struct{ httpapi.Admin }{}),
		"members": httpapi.PeerHandler(struct{ httpapi.Peer }{}, viewer, nil),
		"metrics": httpapi.NewMetrics("web", m.member.Name).Handler(viewer),
	}
}

// machineViewer shows the daemon of a machine, without its record of faults.
type machineViewer struct{ machine *machine }

func (v machineViewer) Status(ctx context.Context) view.Diagnosis {
	return v.machine.survey.Status(ctx)
}
func (v machineViewer) View() view.Diagnosis       { return v.machine.daemon.Status().Diagnosis }
func (v machineViewer) History() []view.Transition { return v.machine.daemon.Status().Moves() }
func (v machineViewer) OwnFaults() []view.Fault    { return nil }
func (v machineViewer) Alive() bool                { return true }

func (v machineViewer) Timeline(context.Context, view.Status) view.Timeline {
	return view.Timeline{Moves: v.machine.daemon.Status().MovesWithCauses()}
}
