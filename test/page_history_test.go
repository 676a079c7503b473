package test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// historyStory is a pageStory with a client, whose failures the history must show. Its sleeps are the lengths of faults.
type historyStory struct {
	*pageStory
	lb1, lb2, lb3 *sandbox.Node
	client        *sandbox.Client
	page          *tab // of lb3
}

func newHistoryStory(t *testing.T) *historyStory {
	testutil.Slow(t)
	t.Parallel() // It mostly waits.
	s := &historyStory{pageStory: newPageStory(t, "wan")}
	s.lb1, s.lb2, s.lb3 = s.w.Node("lb1"), s.w.Node("lb2"), s.w.Node("lb3")
	s.client, s.page = s.w.NewClient(), s.openPage("lb3")
	go s.client.Run(t.Context())
	s.must(s.client.WaitServed(t.Context()))
	s.client.Reset()
	return s
}

// readOutages waits until all faults have ended. It returns for how long the client has got no answer, and the page's
// rows about outages and unknown times.
func (s *historyStory) readOutages() (down time.Duration, rows []string) {
	s.Helper()
	s.must(s.client.WaitServed(s.Context()))
	const listRows = `[...document.querySelectorAll('.events li:has(.degraded, .idle)')]
		.map((row) => row.innerText.replace(/\s+/g, ' ')).join('\n')`
	const allAreHealthy = "document.querySelectorAll('.members .badge:is(.degraded, .idle)').length === 0"
	s.page.awaitTrue(isServed + " && " + allAreHealthy + " && " + listRows + " && !document.querySelector('.ongoing')")
	down, rows = s.client.Reset().Down, strings.Split(s.page.eval(listRows).(string), "\n")
	s.Logf("the client has failed for %v\n%s", down, s.runBuoy("lb3", "history", "--faults"))
	takePictures(s.page, s.Name())
	return down, rows
}

// wantOneOutage fails the test unless the page has one such row, with these words and the length that the client saw.
func (s *historyStory) wantOneOutage(words string) {
	s.Helper()
	down, rows := s.readOutages()
	length, _ := time.ParseDuration(lengthOfTime.FindString(rows[0]))
	if len(rows) != 1 || !strings.Contains(rows[0], words) || (length-down).Abs() > max(2*time.Second, down/10) {
		s.Errorf("the client failed for %v, so want one row with that length and %q, but got %q", down, words, rows)
	}
}

// readEvents returns the JSON of `buoy history --faults` on lb3.
func (s *historyStory) readEvents() (events []view.Event) {
	s.Helper()
	s.must(json.Unmarshal([]byte(s.runBuoy("lb3", "history", "--faults", "--json")), &events))
	return events
}

func TestE2EHistoryOfOutageWithoutQuorum(t *testing.T) {
	s := newHistoryStory(t)
	s.lb2.KillDaemon()
	s.lb3.KillDaemon()
	time.Sleep(7 * time.Second)
	s.lb1.HAProxy.Kill()
	time.Sleep(6 * time.Second)
	s.must(s.lb1.StartHAProxy(t.Context()))
	time.Sleep(4 * time.Second)
	s.must(s.lb2.StartDaemon(t.Context()))
	s.must(s.lb3.StartDaemon(t.Context()))
	s.wantOneOutage("HAProxy is not running on lb1. Clients were affected")
}

func TestE2EHistoryOfLostQuorumWithinOutage(t *testing.T) {
	s := newHistoryStory(t)
	s.killAllHAProxies()
	time.Sleep(3 * time.Second)
	s.lb1.Freeze()
	s.lb2.Freeze()
	time.Sleep(8 * time.Second)
	s.lb1.Thaw()
	s.lb2.Thaw()
	time.Sleep(3 * time.Second)
	s.startAllHAProxies()
	s.wantOneOutage("Outage")
}

func TestE2EHistoryOfQuickFailover(t *testing.T) {
	s := newHistoryStory(t)
	s.lb1.HAProxy.Kill()
	s.page.awaitTrue(headline("lb2"))
	s.must(s.lb1.StartHAProxy(t.Context()))
	s.wantOneOutage("HAProxy is not running on lb1. Clients were affected")
}

// TestE2EHistoryOfFrozenDaemon: HAProxy serves all the time, and the status has only a doubt.
func TestE2EHistoryOfFrozenDaemon(t *testing.T) {
	s := newHistoryStory(t)
	s.lb1.Daemon.Signal(syscall.SIGSTOP)
	s.page.awaitTrue(headline("lb2"))
	time.Sleep(4 * time.Second)
	s.lb1.Daemon.Signal(syscall.SIGCONT)
	_, rows := s.readOutages()
	if len(rows) != 1 || !strings.Contains(rows[0], "Clients may have been affected") || strings.Contains(rows[0], "were") {
		t.Errorf("want one row with a doubt, got %q", rows)
	}
}

func TestE2EHistoryWhileNobodyIsEligible(t *testing.T) {
	const wait = 6 * time.Second
	s := newHistoryStory(t)
	s.lb2.HAProxy.Kill()
	s.lb3.HAProxy.Kill()
	s.page.awaitTrue("document.querySelectorAll('.members .badge.degraded').length === 2")
	s.lb1.HAProxy.Kill()
	s.page.awaitTrue(isRed)
	time.Sleep(wait)
	s.must(s.lb3.StartHAProxy(t.Context()))
	s.page.awaitTrue(headline("lb3"))
	s.must(s.lb1.StartHAProxy(t.Context()))
	s.must(s.lb2.StartHAProxy(t.Context()))
	s.wantOneOutage("Outage")
	hasWaited := func(e view.Event) bool {
		if e.Move == nil {
			return false
		}
		stages := e.Move.StagesMS
		return stages.Wait >= view.RoundToMillis(wait) && stages.Detect < stages.Wait
	}
	if !slices.ContainsFunc(s.readEvents(), hasWaited) {
		t.Errorf("the page was red for %v before the move, but no move has waited:\n%s", wait, s.runBuoy("lb3", "history"))
	}
}

func TestE2EHistoryWithoutDaemons(t *testing.T) {
	s := newHistoryStory(t)
	for _, n := range s.w.Nodes() {
		n.KillDaemon()
	}
	killedAt := time.Now()
	s.killAllHAProxies()
	time.Sleep(5 * time.Second)
	s.startAllHAProxies()
	startedAt := time.Now()
	s.must(s.lb1.StartDaemon(t.Context()))
	s.must(s.lb3.StartDaemon(t.Context()))
	// The command writes to the data directory, which must not pass for a sign of life.
	if out, err := s.lb2.Buoy(t.Context(), "recover"); err == nil {
		t.Fatalf("the recovery was not refused: %s", out)
	}
	s.must(s.lb2.StartDaemon(t.Context()))
	_, rows := s.readOutages()
	if !slices.ContainsFunc(rows, func(row string) bool { return strings.HasPrefix(row, "Unknown") }) {
		t.Errorf("no row is about an unknown time: %q", rows)
	}
	coversDowntime := func(e view.Event) bool {
		f := e.Fault
		return f != nil && f.Code == view.NotRunning && !f.At.After(killedAt) && f.Until.After(startedAt)
	}
	if !slices.ContainsFunc(s.readEvents(), coversDowntime) {
		t.Errorf("no unknown time lasts from %v to %v", killedAt, startedAt)
	}

	// In the middle of that time, the holder's lane shows the bar that is drawn last.
	s.page.awaitTrue(fmt.Sprintf(`{
		const bar = document.querySelector('.lane[data-key=%s] .unknown')
		bar.scrollIntoView()
		const box = bar.getBoundingClientRect()
		document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2) === bar
	}`, s.w.Holder()))
}
