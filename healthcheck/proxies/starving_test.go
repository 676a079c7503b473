package proxies

import (
	"slices"
	"testing"
	"time"
)

// TestWhenClientsStarve: each story begins with ten seconds in which web answers its clients, and the SPOE agent works.
func TestWhenClientsStarve(t *testing.T) {
	type haproxy = *fakeHAProxy
	fail := func(h haproxy, seconds int) { h.backend("web").sends503 = true; h.run(seconds, "web") }
	for name, c := range map[string]struct {
		story   func(haproxy)
		starved bool
		agent   string
	}{
		"the server sends only 503":        {story: func(h haproxy) { fail(h, 10) }, starved: true},
		"for less than 10 s":               {story: func(h haproxy) { fail(h, 9) }},
		"another server answers":           {story: func(h haproxy) { fail(h, 7); h.run(1, "api"); fail(h, 7) }},
		"the clients had left before":      {story: func(h haproxy) { h.run(6); fail(h, 30) }},
		"the errors have ended long ago":   {story: func(h haproxy) { fail(h, 10); h.run(121) }},
		"the server hangs":                 {story: func(h haproxy) { h.backend("web").hung = true; h.run(16, "web") }, starved: true},
		"the server is in maintenance":     {story: func(h haproxy) { h.backend("web").maintenance = true; h.run(30, "web") }},
		"a rule denies with 429":           {story: func(h haproxy) { h.deny(30, 429) }},
		"all connections are in use":       {story: func(h haproxy) { h.full = true; h.run(30) }},
		"they are, and clients are served": {story: func(h haproxy) { h.full = true; h.run(30, "web") }},
		"the agent dies, and a rule denies with 500": {
			story: func(h haproxy) { h.backend("agent").dead = true; h.deny(11, 500) }, starved: true, agent: "broken used missed",
		},
		"the agent has long been dead": {
			story: func(h haproxy) { h.backend("agent").dead = true; h.run(30, "web"); fail(h, 11) }, starved: true, agent: "broken",
		},
		"the daemon is restarted, and the log warns": {
			story: func(h haproxy) { h.history, h.demand.Starved = History{}, []string{"lb1"}; fail(h, 8) }, starved: true,
		},
	} {
		h := newFakeHAProxy("web", "api", "agent")
		h.backend("agent").mode = "tcp"
		h.run(10, "web")
		c.story(h)
		s := h.service()
		if got := describe(s, "agent"); s.Starved != c.starved || (c.agent != "" && got != c.agent) {
			t.Errorf("%s: starved is %v, and the agent is %s", name, s.Starved, got)
		}
	}
}

// TestOwnRequestsDoNotKeepClientsStarving: the holder's own requests fail too, and the only visitor leaves after 20 s.
func TestOwnRequestsDoNotKeepClientsStarving(t *testing.T) {
	h := newFakeHAProxy("web")
	h.run(10, "web")
	h.backend("web").sends503 = true
	began := h.now
	var askedAfter []time.Duration
	for second := range 200 {
		if second < 20 {
			h.ask("web", 1)
		}
		h.run(1)
		if h.history.WantsRequests(false, h.now) {
			askedAfter = append(askedAfter, h.now.Sub(began))
			h.ask("web", 1)
			h.history.NoteRequests(1, h.now)
		}
	}
	if len(askedAfter) < 2 || askedAfter[1] >= stoppedAfter || askedAfter[len(askedAfter)-1] > 30*time.Second || h.service().Starved {
		t.Errorf("asked after %v; starved in the end: %v", askedAfter, h.service().Starved)
	}
}

// TestOneVisitorOnlyWarns: clients get answers for 90 s, and then only errors come. No request of the balancer reaches a server.
func TestOneVisitorOnlyWarns(t *testing.T) {
	for name, c := range map[string]struct {
		rate          int    // requests a second
		then          string // the backend that they are for when the errors come
		before, after int    // how many of the balancer's own requests fail
		isOutage      bool
	}{
		"a tab polls a broken URL":                    {rate: 1, then: "web"},
		"the same on a site that needs its name":      {rate: 1, then: "web", before: 1, after: 1},
		"the balancer's own request fails too":        {rate: 1, then: "web", before: 1, after: 2, isOutage: true},
		"the servers of a busy site send only 503":    {rate: 5, then: "web", before: 1, after: 1, isOutage: true},
		"a scanner asks for unknown hosts":            {rate: 1, then: "no such", before: 1, after: 1},
		"the balancer's own request finds no backend": {rate: 1, then: "no such", after: 1, isOutage: true},
		"the map of a busy site is empty":             {rate: 5, then: "no such", before: 1, after: 1, isOutage: true},
	} {
		h, wasOutage := newFakeHAProxy("web"), false
		play := func(seconds int, backend string, unanswered int) (asked int) {
			for range seconds {
				h.run(1, slices.Repeat([]string{backend}, c.rate)...)
				wasOutage = wasOutage || h.service().Starved || h.service().Stopped
				if h.history.WantsRequests(false, h.now) {
					h.ask("no such", unanswered)
					h.history.NoteRequests(unanswered, h.now)
					asked++
				}
			}
			return asked
		}
		if asked := play(90, "web", c.before); asked != 1 {
			t.Errorf("%s: while clients were served, the balancer has asked itself %d times", name, asked)
		}
		h.backend("web").sends503 = true
		play(180, c.then, c.after)
		if wasOutage != c.isOutage || !h.history.HasOnlyErrors() {
			t.Errorf("%s: outage: %v, only errors: %v", name, wasOutage, h.history.HasOnlyErrors())
		}
	}
}

// TestNoBaselineWithoutHTTP: a database would get the connections with which buoy looks for HTTP at a port.
func TestNoBaselineWithoutHTTP(t *testing.T) {
	h := newFakeHAProxy("db", "web")
	h.backend("db").mode = "tcp"
	for range 30 {
		h.tcpClients++
		h.run(1, "db")
	}
	if h.history.WantsRequests(false, h.now) {
		t.Error("the balancer asks itself, although its clients use only a backend in TCP mode")
	}
	if h.run(10, "web"); !h.history.WantsRequests(false, h.now) {
		t.Error("the balancer takes no baseline once HTTP is served too")
	}
}
