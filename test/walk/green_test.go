package walk

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// judgeColour fails the test if `buoy status --check` would say OK, or leave out the verdict, although the verdict in
// status is bad or no quorum answers. Each status that a simulated operator or alert reads passes through it. Any
// goroutine may call it.
func (s *site) judgeColour(status view.Status) {
	clients := status.JudgeClients()
	if clients.Outcome.IsGood() && status.CountAnsweringVoters() >= status.Raft.Quorum {
		return
	}
	if line := formatCheck(status); strings.HasPrefix(line, "OK") || !strings.Contains(line, clients.Describe()) {
		const format = "%v: on %s, the verdict is %q with the voters %q, but --check says %q"
		s.t.Errorf(format, s.shape, status.Self, status.Verdict(), status.VotersText(), line)
	}
}

// formatCheck returns the first line of `buoy status --check`.
func formatCheck(status view.Status) string {
	var text strings.Builder
	output.Check(&text, status)
	line, _, _ := strings.Cut(text.String(), "\n")
	return line
}

// sampleChecks reads the status on the readers again and again while play runs, and returns each first line of --check.
// It also compares the JSON's health with that line. The daemons of the readers must not start meanwhile.
func (s *site) sampleChecks(interval time.Duration, play func(), readers ...*machine) (lines []string) {
	ctx, stop := context.WithCancel(s.t.Context())
	var all sync.WaitGroup
	for _, m := range readers {
		all.Go(func() {
			for clock.Sleep(ctx, interval) == nil {
				status := m.readStatus()
				line := formatCheck(status)
				if !strings.HasPrefix(line, strings.ToUpper(string(status.Health))) {
					s.t.Errorf("the health is %s, but --check says %q", status.Health, line)
				}
				s.locked(func() { lines = append(lines, line) })
			}
		})
	}
	play()
	stop()
	all.Wait()
	return lines
}

func TestPlannedMoveIsOK(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for _, layout := range []shape{threeRanked, threeRanked.withProvider(layer2), rankedPair} {
		withSite(t, layout, func(s *site) {
			setFsyncTime(10*time.Millisecond, s.machines...) // The election then lasts for several samples.
			transfer := func() {
				s.mustRequest(fsm.RequestTransfer, s.lb(2))
				s.advance(3 * time.Second)
			}
			for _, line := range s.sampleChecks(30*time.Millisecond, transfer, s.machines[:len(s.priorities)]...) {
				if !strings.HasPrefix(line, "OK") {
					s.failf("during the move: %s", line)
				}
			}
			if s.holder() != s.lb(2) {
				s.failf("%s", s.describe())
			}
		})
	}
}

// TestElectionIsNotOKAfterALoss samples the first seconds without a leader, in which there are no findings yet.
func TestElectionIsNotOKAfterALoss(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, tc := range map[string]struct {
		layout shape
		lost   []int
		reader int
		want   string
	}{
		"the quorum":           {threeRanked, []int{2, 3}, 1, "WARNING: Clients seem to be served, but too few"},
		"the quorum of layer2": {threeRanked.withProvider(layer2), []int{2, 3}, 1, "WARNING: Clients may not be"},
		"the voter of a pair":  {rankedPair, []int{2}, 1, "WARNING: Clients seem to be served, but too few"},
		"the holder":           {threeRanked, []int{1}, 3, "WARNING: Clients may not be served. lb3 gets no answer"},
	} {
		withSite(t, tc.layout, func(s *site) {
			setFsyncTime(20*time.Millisecond, s.machines...)
			kill := func() {
				for _, number := range tc.lost {
					s.lb(number).killDaemon()
				}
				s.advance(2 * time.Second)
			}
			lines := strings.Join(s.sampleChecks(50*time.Millisecond, kill, s.lb(tc.reader)), "\n")
			if !strings.Contains(lines, tc.want) {
				s.failf("after the loss of %s, --check never says %q:\n%s", name, tc.want, lines)
			}
		})
	}
}

// TestStalledStandbyDoubtsItsView: a standby with a stalled disk misses all that happens to the holder and leader lb1.
func TestStalledStandbyDoubtsItsView(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	for name, strike := range map[string]func(*site){
		"lb1 loses its power": func(s *site) { s.lb(1).powerOff() },
		"lb1 hands over":      func(s *site) { s.lb(1).setFaults(haproxyDies) },
		"lb1 loses its quorum, and its HAProxy": func(s *site) {
			s.lb(3).powerOff()
			s.lb(1).crashAndRestart()
			s.lb(1).setFaults(haproxyDies)
		},
		"the API is gone too": func(s *site) {
			s.lb(3).powerOff()
			s.lb(1).crashAndRestart()
			s.lb(1).setFaults(haproxyDies)
			s.changeAndPropagate(func() { s.apiGone = true })
		},
	} {
		withSite(t, threeRanked, func(s *site) {
			s.lb(2).stallDiskForTheCell(0)
			s.mustRequest(fsm.RequestPause, nil) // Raft on lb2 then waits for its disk, and runs no timer.
			s.mustRequest(fsm.RequestResume, nil)
			s.advance(time.Second)
			strike(s)
			s.advance(10 * time.Second)
			askedAt := time.Now()
			if status := s.lb(2).readStatus(); status.JudgeClients().Outcome.IsGood() {
				s.failf("%s, and lb2 says: %s", name, status.Summarize())
			}
			if took := time.Since(askedAt); took >= 2*time.Second {
				s.failf("%s, and lb2 answers after %v, when the command has given up", name, took)
			}
		})
	}
}

// TestSlowAnswerOfTheLeaderIsOnlyAWarning: its heartbeats show that the leader is alive.
func TestSlowAnswerOfTheLeaderIsOnlyAWarning(t *testing.T) {
	withSite(t, threeRanked, func(s *site) {
		s.lb(1).setFaults(func(f *faults) { f.answerDelay = 2 * time.Second })
		const want = "WARNING: Clients seem to be served by lb1"
		if line := formatCheck(s.lb(2).readStatus()); !strings.HasPrefix(line, want) {
			s.failf("%s", line)
		}
	})
}
