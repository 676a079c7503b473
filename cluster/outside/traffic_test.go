package outside

import (
	"cmp"
	"net/netip"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/buoy-lb/buoy/fsm"
)

func TestWhenRegularEventsHaveStopped(t *testing.T) {
	// Each character stands for one second: x means that client traffic was seen in that second, and a dot that none was. The
	// value is whether a steady flow of traffic counts as having stopped at the end.
	for samples, want := range map[string]bool{
		"xxxxx.":         false,
		"xxxxx..":        true,
		"xxxx......":     false,
		"xxx..xxx.....":  false,
		"xxx..xxx......": true,
		"x" + strings.Repeat(".", 60) + "xxxxx..": true,
		"xxxxx" + strings.Repeat(".", 121):        false,
	} {
		var events eventTimes
		now := time.Now()
		for _, sample := range samples {
			now = now.Add(time.Second)
			if sample == 'x' {
				events = events.withEvent(now)
			}
		}
		if got := !events.findStopTime(now).IsZero(); got != want {
			t.Errorf("%s: stopped is %v", samples, got)
		}
	}
}

func TestWhichConnectionsAreNew(t *testing.T) {
	// Each string is one listing of TCP connections, and each letter in it a connection. A trailing … means that the listing was
	// truncated. A capital letter is the notification that this connection was closed.
	for _, tt := range []struct {
		before, after string
		want          bool
	}{
		{"abc", "ac", false},
		{"abc", "abcd", true},
		{"", "a", true},
		{"abc…", "bcd…", false},
		{"abc…", "bcdef", false},
		{"abc…", "bcdefA", false},
		{"abc", "bcDA", true},
		{"abc…", "axb…", true},
		{"abc…", "xyz…", true},
	} {
		var seen trafficHistory
		var counts map[netip.AddrPort]sampleSummary
		for i, text := range []string{tt.before, tt.after} {
			ids, isCut := strings.CutSuffix(text, "…")
			sample := Sample{IsComplete: !isCut}
			for _, id := range ids {
				client := Client{ID: uint64(unicode.ToLower(id)), IsCloseEvent: unicode.IsUpper(id)}
				sample.Clients = append(sample.Clients, client)
			}
			if counts = seen.addSample(sample, time.Now()); i == 0 && counts[netip.AddrPort{}].arrived {
				t.Errorf("%s: the first sample has a new connection", text)
			}
		}
		if got := counts[netip.AddrPort{}].arrived; got != tt.want {
			t.Errorf("%s, then %s: arrived is %v", tt.before, tt.after, got)
		}
	}
}

// queryRecordingKernel simulates a machine with one long-idle connection at each queried port, and records the latest query.
type queryRecordingKernel struct {
	fakeKernel
	last Query
}

func (k *queryRecordingKernel) Sample(query Query) (Sample, error) {
	k.last = query
	sample := Sample{IsComplete: true}
	for _, endpoint := range query.At {
		sample.Clients = append(sample.Clients, Client{ID: uint64(endpoint.Port()), At: endpoint, Idle: time.Hour})
	}
	return sample, nil
}

func TestSamplesFollowAReload(t *testing.T) {
	kernel, now := &queryRecordingKernel{}, time.Now()
	w := newKernelWatcher(&kernel.fakeKernel, Options{Settings: Settings{Enabled: true}}, floatingIP, "lb1")
	w.network, w.cluster.Report = kernel, func(*fsm.Outside) {}
	w.sampleTraffic(now)
	w.cluster.Ports = func() []uint16 { return []uint16{8443} }
	w.sampleTraffic(now.Add(time.Minute))
	if len(w.traffic.sumPorts(floatingIP, w.cluster.Ports()).arrivals) > 0 {
		t.Error("an old connection at a new port counts as a new client")
	}
	w.SetSettings(Settings{Enabled: false})
	w.traffic.sampledAt = time.Time{} // The next sample is due.
	w.runRound(t.Context())
	if len(kernel.last.At) > 0 {
		t.Error("with `outside: false`, the network still expects samples")
	}
}

// busyKernel simulates a machine with the given connections, and counts how many connections all samples together have read.
type busyKernel struct {
	fakeKernel
	clients []Client
	listed  int
}

func (k *busyKernel) Sample(query Query) (Sample, error) {
	n := min(cmp.Or(query.Limit, len(k.clients)), len(k.clients))
	k.listed += n
	return Sample{Clients: k.clients[:n], IsComplete: n == len(k.clients)}, nil
}

// TestUnreachableHolderListsFewConnections checks the cost of a long outage on a holder with 100,000 idle connections. After the
// first minute, the holder may read at most ten times as many connections as in normal operation, and must still notice a new
// client within 30 s.
func TestUnreachableHolderListsFewConnections(t *testing.T) {
	kernel := &busyKernel{}
	endpoint := netip.AddrPortFrom(anchorIP, 443)
	for id := range 100_000 {
		kernel.clients = append(kernel.clients, Client{ID: uint64(id), At: endpoint, Idle: time.Hour})
	}
	w := newKernelWatcher(&kernel.fakeKernel, Options{Settings: Settings{Enabled: true}}, floatingIP, "lb1")
	w.network = kernel
	now := time.Now()
	w.clientWatches[floatingIP] = &clientWatch{ports: []uint16{443}, startedAt: now.Add(-time.Minute), result: fsm.VisitsNone}
	watch := func(duration time.Duration) (facts fsm.Outside) {
		for end := now.Add(duration); now.Before(end); now = now.Add(quickInterval) {
			w.sampleTraffic(now)
			w.addClientResults(&facts, now)
		}
		return facts
	}
	if visits := watch(5 * time.Minute).Visits[floatingIP]; visits != fsm.VisitsNone || kernel.listed > 10*300*sampleSize {
		t.Errorf("%q, and %d connections listed in five minutes", visits, kernel.listed)
	}
	kernel.clients = append(kernel.clients, Client{ID: 100_000, At: endpoint})
	if visits := watch(30 * time.Second).Visits[floatingIP]; visits != fsm.VisitsSeen {
		t.Errorf("after a new client: %q", visits)
	}
}
