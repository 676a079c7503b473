//go:build full

package bridge

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// saturate has 32 clients send requests for some time, each on a new connection, and returns how many were answered in a
// second.
func (s *site) saturate(d time.Duration) float64 {
	const clients = 32
	var answers atomic.Int64
	var all sync.WaitGroup
	began := time.Now()
	for range clients {
		all.Go(func() {
			_ = s.client.Do(func() error {
				for time.Since(began) < d {
					if request(patience) == nil {
						answers.Add(1)
					}
				}
				return nil
			})
		})
	}
	all.Wait()
	return float64(answers.Load()) / time.Since(began).Seconds()
}

// used returns the processor time of a process.
func (s *site) used(pid int) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	s.must(err)
	ticks := 0
	for _, field := range strings.Fields(string(text))[13:15] { // utime and stime, in 1/100 s
		n, err := strconv.Atoi(field)
		s.must(err)
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// TestFiguresSaturated measures what the bridge costs a HAProxy that works as fast as it can: first for 5 minutes, then
// in ten pairs of runs with and without the bridge.
func TestFiguresSaturated(t *testing.T) {
	s := newSite(t)
	s.waitAnswer(web, "lb1 "+clientIPv4)
	bridge, haproxy := s.bridge.Process.Pid, s.haproxy["lb1"].process.Process.Pid
	bridgeBefore, haproxyBefore := s.used(bridge), s.used(haproxy)
	rate := s.saturate(5 * time.Minute)
	share := float64(s.used(bridge)-bridgeBefore) / float64(s.used(haproxy)-haproxyBefore)
	t.Logf("5 minutes: %.0f requests/s; the bridge used %.2f %% of HAProxy's processor time, and was on %d times",
		rate, 100*share, strings.Count(s.log.String(), "bridge on"))
	if strings.Contains(s.log.String(), "bridge on") || share > 0.01 {
		t.Error("the bridge was on, or used more than 1 %")
	}
	var with, without []float64
	for range 10 {
		with = append(with, s.saturate(5*time.Second))
		s.kill(s.bridge)
		without = append(without, s.saturate(5*time.Second))
		s.startBridge("")
	}
	slices.Sort(with)
	slices.Sort(without)
	t.Logf("requests/s, median of 10: %.0f with the bridge, %.0f without it (%.0f to %.0f)", with[5], without[5], without[0], without[9])
	if without[5]-with[5] > without[9]-without[0] {
		t.Error("the difference is larger than the spread without the bridge")
	}
}
