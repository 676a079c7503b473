//go:build machines

package systemd

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/view"
)

// What readerCount tabs may cost the holder of the most addresses, and how long each kind of reader is measured.
const (
	readerCount     = 30
	maxTabsPercent  = 10.0
	maxTabsDuration = 200 * time.Millisecond
	readingTime     = 30 * time.Second // The leader verifies all addresses once in that time.
	listeningTime   = 5 * time.Second
	// settlingTime covers the early verifications after a move.
	settlingTime = 45 * time.Second
)

// readerKind says what readers ask for, and how.
type readerKind struct {
	name, path string
	pause      time.Duration // between an answer and the next request
	// isTab says that the limits for tabs apply. A reader that sendsTag does so as page.js does.
	isTab, sendsTag bool
	usesSocket      bool
	asksFollowers   bool
}

var readerKinds = []readerKind{
	{name: "tabs", path: "/", pause: time.Second / 2, isTab: true, sendsTag: true},
	{name: "tabs that always get the page", path: "/", pause: time.Second / 2, isTab: true},
	{name: "tabs on the other members", path: "/", pause: time.Second / 2, isTab: true, asksFollowers: true},
	{name: "buoy status --watch", path: "/status?recent", pause: time.Second, usesSocket: true},
	{name: "buoy status", path: "/status", pause: time.Second, usesSocket: true},
	{name: "/timeline", path: "/timeline", pause: time.Second},
	{name: "/metrics", path: "/metrics", pause: time.Second},
	{name: "/master", path: "/master", pause: time.Second},
	{name: "the page without a pause", path: "/"},
}

// TestFiguresOfReaders measures what readers cost the holder of the most addresses, whose history is full.
func TestFiguresOfReaders(t *testing.T) {
	requireMeasuring(t)
	s := setUpLargeScene(t, limits.MaxFloatingIPs)
	for _, to := range slices.Repeat([]*machine{s.lb2, s.lb1}, 4) {
		to.run("buoy transfer " + to.name)
		s.awaitAllServedBy(to)
	}
	s.awaitGreen()
	t.Run("at rest", s.measureReaders)

	s.lb2.killHAProxyForGood()
	s.lb1.killHAProxyForGood()
	s.lb1.awaitStatus("each address has a finding", func(v view.Status) bool { return len(v.Problems) >= len(s.ips) })
	t.Run("without HAProxy", s.measureReaders)
}

// measureReaders logs the figures of each of the readerKinds.
func (s *largeScene) measureReaders(t *testing.T) {
	time.Sleep(settlingTime)
	alone := s.lb1.measureShare(func() { time.Sleep(readingTime) })
	t.Logf("without readers, the holder takes %.1f %% of a core", alone)
	for _, kind := range readerKinds {
		t.Run(kind.name, func(t *testing.T) {
			var durations []time.Duration
			s.watch(func() { // Listening costs the daemon time, so that is a round of its own.
				s.runReaders(t, kind, listeningTime)
			})
			lapsed := len(s.removedAt)
			added := s.lb1.measureShare(func() { durations = s.runReaders(t, kind, readingTime) }) - alone
			slowest := slices.Max(durations)
			t.Logf("%+.1f %% of a core; the slowest of %d answers takes %v; %d addresses have lapsed",
				added, len(durations), slowest.Round(time.Millisecond), lapsed)
			if lapsed > 0 || (kind.isTab && (added >= maxTabsPercent || slowest >= maxTabsDuration)) {
				t.Error("that is too much")
			}
		})
	}
}

// measureShare returns how many percent of a core the machine's daemon takes while do runs.
func (m *machine) measureShare(do func()) float64 {
	before, began := m.readDaemonTime(), time.Now()
	do()
	return 100 * float64(m.readDaemonTime()-before) / float64(time.Since(began))
}

// runReaders runs readerCount readers for the given time, and returns how long each answer has taken.
func (s *largeScene) runReaders(t *testing.T, kind readerKind, duration time.Duration) []time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), duration)
	defer cancel()
	durations := make([][]time.Duration, readerCount)
	var readers sync.WaitGroup
	for i := range readerCount {
		m := s.lb1
		if kind.asksFollowers {
			m = s.machines[1+i%2]
		}
		readers.Go(func() {
			_ = clock.Sleep(ctx, kind.pause*time.Duration(i)/readerCount) // Readers that come together cost less.
			durations[i] = kind.read(ctx, t, m)
		})
	}
	readers.Wait()
	return slices.Concat(durations...)
}

// read asks the daemon of m until ctx ends, and returns how long each answer has taken.
func (k readerKind) read(ctx context.Context, t *testing.T, m *machine) (durations []time.Duration) {
	inside := visitors{namespace: fmt.Sprintf("/proc/%d/ns/net", m.systemd.PID())}
	transport := &http.Transport{DialContext: inside.dial}
	if k.usesSocket {
		transport.DisableKeepAlives = true
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			socket := fmt.Sprintf("/proc/%d/root/run/buoy/buoy.sock", m.systemd.PID())
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		}
	}
	defer transport.CloseIdleConnections()
	client := http.Client{Transport: transport, Timeout: waitLimit}
	var tag string
	var renderedAt time.Time
	for ; ctx.Err() == nil; _ = clock.Sleep(ctx, k.pause) {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+pages+k.path, nil)
		if k.sendsTag && time.Since(renderedAt) < 10*time.Second {
			request.Header.Set("If-None-Match", tag)
		}
		began := time.Now()
		answer, err := client.Do(request)
		if err == nil {
			_, err = io.Copy(io.Discard, answer.Body)
			_ = answer.Body.Close()
		}
		durations = append(durations, time.Since(began))
		switch {
		case err != nil:
			t.Error(err)
			return durations
		case answer.StatusCode == http.StatusOK:
			tag, renderedAt = answer.Header.Get("ETag"), time.Now()
		case answer.StatusCode != http.StatusNotModified && k.path != "/master":
			t.Error(answer.Status)
		}
	}
	return durations
}

// readDaemonTime returns the processor time of the machine's daemon.
func (m *machine) readDaemonTime() time.Duration {
	m.t.Helper()
	used, err := time.ParseDuration(strings.TrimSpace(m.run("systemctl show -P CPUUsageNSec buoy")) + "ns")
	m.must(err)
	return used
}
