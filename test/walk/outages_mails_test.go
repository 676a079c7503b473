package walk

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

// This file has the part of TestSimOutages that is about mail: it records the story of a play, and has it judged.

// excusedCells has the cells whose mails are known to be wrong, with the reason. At most maxExcusedCells may be.
var excusedCells = map[cell]string{}

const maxExcusedCells = 5

const (
	// downtimeInterval is how often a story looks at the clients.
	downtimeInterval = 5 * sampleInterval
	// readingTime is how long the mails are read after the repair, once clients are served.
	readingTime = 40 * time.Second
	// recoveryLimit is the longest wait for the clients after the repair, and then for a mail that is still owed.
	recoveryLimit = 5 * time.Minute
	// harmlessTime is the outage below which the tally counts the mails of a cell as noise.
	harmlessTime = 8 * time.Second
)

// checkMails fails the test if the mails or the history are wrong in each try, or if those of an excused cell are right in each.
func checkMails(t *testing.T, at cell, play func() story) {
	t.Helper()
	excuse, isExcused := excusedCells[at]
	var mistakes []mistake
	var last story
	for range outageTries {
		last = play()
		mistakes = append(last.findMistakes(), last.findMistakesInHistory()...)
		if isExcused == (len(mistakes) > 0) {
			return
		}
	}
	if isExcused {
		t.Errorf("the mails are right in each of %d tries. Remove the cell from excusedCells: %s", outageTries, excuse)
	} else {
		t.Errorf("the mails or the history are wrong in each of %d tries, at last: %q; %v\n%s",
			outageTries, mistakes, last, last.describeHistory())
	}
}

// storyRecorder notes the outages of a site, and who could send mail during them. The site's lock protects it.
type storyRecorder struct {
	*site
	downtimes []downtime
	ableSince map[*machine]time.Time // since when in the present outage a machine can send mail
}

// recordStory notes the outages and the mails from now on. finish repairs all faults, reads on, and returns them.
func (s *site) recordStory() (finish func(eventAt time.Time) story) {
	s.locked(func() { s.mails = nil })
	r := &storyRecorder{site: s, ableSince: map[*machine]time.Time{}}
	ctx, stop := context.WithCancel(s.t.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		// The looks lie between the steps of the simulation, so that they do not race with them.
		for wait := sampleInterval / 2; clock.Sleep(ctx, wait) == nil; wait = downtimeInterval {
			isServed := s.allClientsServed()
			s.locked(func() { r.recordLook(time.Now(), isServed) })
		}
	})
	return func(eventAt time.Time) (told story) {
		defer watcher.Wait()
		defer stop()
		s.repairAll()
		s.await(recoveryLimit, s.allClientsServed)
		s.advance(readingTime)
		s.await(recoveryLimit, func() bool {
			s.locked(func() {
				told = story{eventAt: eventAt, downtimes: slices.Clone(r.downtimes), mails: slices.Clone(s.mails)}
			})
			return !s.isMailWaiting() && !slices.Contains(told.findMistakes(), untoldLength)
		})
		told.history = s.lb(2).collectFaults()
		return told
	}
}

// recordLook begins, extends or ends an outage. The caller has the lock.
func (r *storyRecorder) recordLook(now time.Time, isServed bool) {
	if len(r.downtimes) == 0 || !r.downtimes[len(r.downtimes)-1].isOpen {
		if isServed {
			return
		}
		r.downtimes = append(r.downtimes, downtime{from: now})
		clear(r.ableSince)
	}
	current := &r.downtimes[len(r.downtimes)-1]
	current.to, current.isOpen = now, !isServed
	for _, m := range r.machines {
		switch since, wasAble := r.ableSince[m]; {
		case !m.canAlert():
			delete(r.ableSince, m)
		case !wasAble:
			r.ableSince[m] = now
		case now.Sub(since) >= longOutageTime && !current.needsMail():
			current.tellableFrom = since
		}
	}
}

// repairAll ends the faults of all members. It first waits for stalled disks, because no repair ends a write.
func (s *site) repairAll() {
	members := s.machines[:len(s.priorities)]
	for _, m := range members {
		s.advance(time.Until(m.stalledUntil))
	}
	for _, m := range members {
		m.repair()
	}
}

// mailTally counts what the first play of each cell has shown. The rows are played in parallel.
type mailTally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (tally *mailTally) add(s story) {
	tally.mu.Lock()
	defer tally.mu.Unlock()
	tally.counts["cells"]++
	for _, m := range append(s.findMistakes(), s.findMistakesInHistory()...) {
		tally.counts["mistakes: "+string(m)]++
	}
	for _, d := range s.downtimes {
		if d.needsMail() {
			tally.counts["outages that need a mail"]++
			tally.counts[fmt.Sprintf("outages that need a mail, and are in %d titles", s.countTitles(d))]++
		}
	}
	if slices.ContainsFunc(s.downtimes, func(d downtime) bool { return d.length() >= harmlessTime }) {
		return
	}
	harmless := fmt.Sprint("cells without an outage of ", harmlessTime)
	tally.counts[harmless]++
	tally.counts[harmless+": their mails"] += len(s.mails)
	for _, m := range s.mails {
		if m.tellsOfOutage() {
			tally.counts[harmless+": their mails that tell of an outage"]++
		}
	}
}

// String returns a line for each count.
func (tally *mailTally) String() string {
	tally.mu.Lock()
	defer tally.mu.Unlock()
	var text strings.Builder
	for _, what := range slices.Sorted(maps.Keys(tally.counts)) {
		fmt.Fprintf(&text, "\n%6d %s", tally.counts[what], what)
	}
	return text.String()
}

func TestFewCellsAreExcused(t *testing.T) {
	if len(excusedCells) > maxExcusedCells {
		t.Errorf("%d cells are excused, but at most %d may be", len(excusedCells), maxExcusedCells)
	}
	table := readOutageTable(t)
	for at, excuse := range excusedCells {
		if _, exists := table.get(at); !exists || excuse == "" {
			t.Errorf("%s/%s is not a cell of the table, or lacks a reason", at.row, at.event)
		}
	}
}

// TestGateJudgesMailsOfEachProvider finds a row of mailRowsInGate that has been renamed.
func TestGateJudgesMailsOfEachProvider(t *testing.T) {
	rows := slices.DeleteFunc(listOutageRows(), func(r outageRow) bool { return !r.hasMailsInGate() })
	if len(rows) != len(mailRowsInGate) {
		t.Errorf("the table has only %d of the rows %q", len(rows), mailRowsInGate)
	}
	for _, site := range outageSites {
		if !slices.ContainsFunc(rows, func(r outageRow) bool { return r.shape.provider == site.shape.provider }) {
			t.Errorf("the gate judges no mails with the provider of %q", site.name)
		}
	}
}
