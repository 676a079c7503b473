package walk

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	// watchTime is how long the clients are watched after the event, and sampleInterval how often.
	watchTime      = 90 * time.Second
	sampleInterval = 50 * time.Millisecond
	// outageTries is how often a cell must disagree with the table before that counts. Raft's timers are not seeded, so a few cells
	// have two distinct outcomes, such as 7 or 35 s.
	outageTries = 4
	// furtherTries is how often -update then plays such a cell again. If the table lacked an outcome that comes every third time, one
	// run in a hundred would raise a false alarm.
	furtherTries = 12
)

// TestSimOutages plays the table of outages. A row is a site with a background, such as a slow disk, and a column is an event at
// the holder. The test fails for each cell in which clients wait longer, or the address moves more often, than the table says.
//
// The table has three blind spots: it does not count an outage during the background, it causes each event at only one moment, and
// it uses only the `lan` timers.
//
// The same play shows whether people are told. The members send mail, all faults are repaired at the end, and the test
// fails for each cell whose titles have a mistake: see outages_judge_test.go. So it does if the history has one:
// see outages_history_test.go. The gate does both only in a few rows.
//
// With -update, the test rewrites the cells that are new or have changed, and leaves out the mails. With -v, it
// describes each try, and counts the mails at the end. To play one cell:
//
//	BUOY_TESTS=release go test ./test/walk -v -run 'TestSimOutages/layer2,_three_ranked:_all_disks_are_slow/dies'
func TestSimOutages(t *testing.T) {
	testutil.Slow(t)
	table := readOutageTable(t)
	if *update {
		t.Cleanup(func() { table.write(t) }) // That runs when the parallel rows have ended.
	}
	tally := &mailTally{counts: map[string]int{}}
	t.Cleanup(func() { t.Logf("the mails in the first try of each cell:%v", tally) })
	for _, row := range listOutageRows() {
		if !*update && (row.hasMailsInGate() || testutil.Runs(testutil.Release)) {
			row.shape = row.shape.withAlerts().withHistory()
		}
		t.Run(row.name, func(t *testing.T) {
			if !row.isInGate() && !row.hasMailsInGate() {
				testutil.VerySlow(t)
			}
			t.Parallel()
			for _, event := range holderEvents {
				t.Run(event.name, func(t *testing.T) {
					checkCell(t, table, tally, row, event)
				})
			}
		})
	}
}

// checkCell checks the figures of a cell and, if the site has alerts, its mails. Both checks use the same plays.
func checkCell(t *testing.T, table *outageTable, tally *mailTally, row outageRow, event holderEvent) {
	t.Helper()
	at := cell{row.name, event.name}
	var stories []story // not judged yet
	play := func() outage {
		got, told := playCell(t, row, event)
		stories = append(stories, told)
		return got
	}
	checkFigures(t, table, row, at, play)
	if !row.shape.hasAlerts {
		return
	}
	tally.add(stories[0])
	checkMails(t, at, func() (next story) {
		if len(stories) == 0 {
			play()
		}
		next, stories = stories[0], stories[1:]
		return next
	})
}

// checkFigures fails the test if each try is worse than the table, or exceeds the row's limit. With -update, it stores
// the worst try instead, and also does so if the cell is new or each try is better.
func checkFigures(t *testing.T, table *outageTable, row outageRow, at cell, play func() outage) {
	t.Helper()
	recorded, isRecorded := table.get(at)
	if !isRecorded && !*update {
		t.Fatalf("%s lacks this cell. Run this test with -update.", outageFile)
	}
	worst, hasChanged := tryCell(play, func(got outage) bool {
		isWorse := got.isWorseThan(recorded) || row.exceedsLimit(got)
		isBetter := recorded.isWorseThan(got) || row.exceedsLimit(recorded)
		return !isRecorded || isWorse || (*update && isBetter)
	})
	switch {
	case !hasChanged:
	case row.exceedsLimit(worst):
		t.Errorf("seconds without service/moves: up to %v, but this row must stay below %v", worst, row.background.layer2Limit)
	case *update:
		for range furtherTries {
			worst = worstOf(worst, play())
		}
		table.set(at, worst)
	default:
		t.Errorf("seconds without service/moves: up to %v, and worse than the table's %v in each of %d tries. "+
			"If that is intended, run this test with -update, and give the reason in the commit message.", worst, recorded, outageTries)
	}
}

// tryCell calls play until an outcome does not differ, at most outageTries times. If all outcomes differ, it returns the worst.
func tryCell(play func() outage, differs func(outage) bool) (worst outage, allDiffer bool) {
	for range outageTries {
		got := play()
		if !differs(got) {
			return outage{}, false
		}
		worst = worstOf(worst, got)
	}
	return worst, true
}

// playCell causes the row's background, and then the event at whichever machine holds the address by then.
// told is empty unless the site has alerts.
func playCell(t *testing.T, row outageRow, event holderEvent) (got outage, told story) {
	t.Helper()
	withSite(t, row.shape, func(s *site) {
		var finishStory func(eventAt time.Time) story
		if s.hasAlerts {
			finishStory = s.recordStory()
		}
		row.background.play(s)
		var holder *machine // With layer2, this is the last holder even if it has dropped the address.
		s.locked(func() { holder = s.cloud.holderAt(s.ips[0], time.Now()) })
		leader := s.leader()
		status := s.status()
		began := time.Now()

		var clients sync.WaitGroup // They need a goroutine of their own, because an event may block.
		clients.Go(func() { got.unserved = s.measureUnserved() })
		event.strike(holder)
		s.advance(watchTime - time.Since(began))
		clients.Wait()

		moves := slices.DeleteFunc(s.movesSince(began, s.ips[0]), func(m move) bool { return m.asked.Sub(began) > watchTime })
		got.moves = len(moves)
		got.hasNoFailover = !s.canFailOver(status)
		t.Logf("%v after the event at %.0fs, when %v held and %v led: %v; %s", got, began.Sub(s.start).Seconds(), holder, leader, moves, s.describe())
		if s.hasAlerts {
			told = finishStory(began)
			t.Logf("mistakes: %q; %v", told.findMistakes(), told)
		}
	})
	return got, told
}

// measureUnserved returns for how much of the next watchTime some clients are not served. Its samples lie between the steps of the
// simulation, so that they do not race with them.
func (s *site) measureUnserved() (unserved time.Duration) {
	time.Sleep(sampleInterval / 2)
	for range watchTime / sampleInterval {
		if !s.allClientsServed() {
			unserved += sampleInterval
		}
		time.Sleep(sampleInterval)
	}
	return unserved
}

// canFailOver reports whether a balancer would serve, and a member with a majority could move the address there. status tells the
// drained members. Unlike the judge's findRescuers, it asks no daemon, and knows that a member with a stalled disk cannot vote.
func (s *site) canFailOver(status *diagnosis.Facts) bool {
	voters := slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m.daemon == nil || m.hasStalledDisk() })
	canMove := func(leader *machine) bool {
		heard := slices.DeleteFunc(slices.Clone(voters), func(m *machine) bool { return !leader.canReach(m) })
		hasMajority := s.pair || 2*len(heard) > len(s.priorities)
		return hasMajority && leader.canWrite() && slices.ContainsFunc(heard, func(target *machine) bool {
			member, _ := status.Member(target.member.Name)
			return target.wouldServe() && !target.requiredCheck && member.Drain == nil && (s.provider != layer2 || target == leader)
		})
	}
	return s.checkLocked(func() bool { return slices.ContainsFunc(voters, canMove) })
}
