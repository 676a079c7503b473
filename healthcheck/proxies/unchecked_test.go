package proxies

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// newUncheckedSite returns a HAProxy whose backend db is in TCP mode without a check, and has served for ten seconds.
func newUncheckedSite() *fakeHAProxy {
	h := newFakeHAProxy("db", "web")
	h.backend("db").mode, h.backend("db").unchecked = "tcp", true
	h.connect(10)
	return h
}

// connect lets some seconds pass, with a client of db and a request for each of the names in each. The balancer's own
// requests go to web.
func (h *fakeHAProxy) connect(seconds int, names ...string) {
	for range seconds {
		isAsking := h.history.WantsRequests(false, h.now)
		if isAsking {
			h.ask("web", 1)
		}
		h.tcpClients++
		h.run(1, append(names, "db")...)
		if isAsking {
			h.history.NoteRequests(0, h.now)
		}
	}
}

func TestFailsOnlyUnchecked(t *testing.T) {
	const servingFor = int(fsm.ServingFor / time.Second)
	fails := func(h *fakeHAProxy, seconds int, names ...string) {
		h.backend("db").dead = true
		h.connect(seconds, names...)
	}
	for name, c := range map[string]struct {
		play func(h *fakeHAProxy)
		want bool
	}{
		"all connections fail":   {func(h *fakeHAProxy) { fails(h, 7) }, true},
		"they have just begun":   {func(h *fakeHAProxy) { fails(h, 3) }, false},
		"HAProxy is reloaded":    {func(h *fakeHAProxy) { fails(h, 7); h.reload(); fails(h, 2) }, true},
		"the clients have left":  {func(h *fakeHAProxy) { fails(h, 7); h.run(servingFor) }, false},
		"another backend serves": {func(h *fakeHAProxy) { fails(h, 60, "web") }, false},
		"it has lately served":   {func(h *fakeHAProxy) { fails(h, 20, "web"); fails(h, servingFor-5) }, false},
		"it has become idle":     {func(h *fakeHAProxy) { fails(h, 20, "web"); fails(h, servingFor) }, true},
		"the daemon is restarted": {func(h *fakeHAProxy) {
			fails(h, 20, "web")
			h.history = History{}
			fails(h, 20)
		}, false},
		"it answers only buoy": {func(h *fakeHAProxy) {
			if fails(h, 60); h.backend("web").counts.answers == 0 {
				t.Error("the balancer has not asked itself")
			}
		}, true},
		"one connection succeeds": {func(h *fakeHAProxy) {
			fails(h, 7)
			h.backend("db").dead = false
			h.connect(1)
			fails(h, 2)
		}, false},
		"the server has a check": {func(h *fakeHAProxy) { h.backend("db").unchecked = false; fails(h, 20) }, false},
		"the mode is HTTP":       {func(h *fakeHAProxy) { h.backend("db").mode = "http"; fails(h, 20) }, false},
	} {
		h := newUncheckedSite()
		c.play(h)
		if service := h.service(); service.FailsOnlyUnchecked() != c.want {
			t.Errorf("%s: want %v, got %+v", name, c.want, service.Backends)
		}
	}
}

// TestUncheckedBackendHasWorked: a daemon that starts during the outage learns that from HAProxy's counters.
func TestUncheckedBackendHasWorked(t *testing.T) {
	for _, isReloaded := range []bool{false, true} {
		h := newUncheckedSite()
		h.backend("db").dead, h.history = true, History{}
		if isReloaded {
			h.reload()
		}
		h.connect(10)
		service := h.service()
		if db, _ := service.FindBackend("db"); !db.FailsUnchecked() || db.Proven == isReloaded {
			t.Errorf("reloaded: %v; got %+v", isReloaded, db)
		}
	}
}
