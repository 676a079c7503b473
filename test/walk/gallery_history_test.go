package walk

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/survey"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// recoverOnStandby is the situation in which the holder and lb3 lose their power, and the operator recovers the cluster on lb2.
func recoverOnStandby(s *site) *machine {
	recoverWithRecord(s.lb(2))
	s.advance(settle)
	return s.lb(2)
}

// recoverWithRecord is surviveAlone, with what `buoy recover` adds to the record of faults.
func recoverWithRecord(survivor *machine) {
	lastEntry := time.Now()
	var lost []view.Member
	for _, m := range survivor.powerOffOtherMembers() {
		lost = append(lost, view.Member{ID: m.String()})
	}
	survivor.killDaemon()
	survivor.storedFaults = view.AddRecovery(survivor.storedFaults, survivor.String(), lost, lastEntry, time.Now())
	survivor.recoverAlone()
}

// runInquiries lets the record of m ask the cloud and the other members while m has no leader, as a daemon does. It does
// nothing unless the site keeps a history, because the inquiries are requests to the cloud too.
func (m *machine) runInquiries(sources survey.Survey) (stop func()) {
	if !m.hasHistory {
		return func() {}
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	var inquiries sync.WaitGroup
	record, watch := m.record, &survey.Watch{Survey: sources}
	inquiries.Go(func() { record.Inquire(ctx, watch.WatchOwnView) })
	return func() {
		cancel()
		inquiries.Wait()
	}
}

// withHistory returns the shape of a site whose members keep their history without a leader too.
func (s shape) withHistory() shape {
	s.hasHistory = true
	return s
}

func TestHistoryAfterRecover(t *testing.T) {
	testutil.Slow(t)
	withSite(t, threeRanked.withHistory(), func(s *site) {
		survivor, began := s.lb(2), time.Now()
		recoverOnStandby(s)
		const slack = 3 * time.Second // A node without a leader looks at its status once a second.
		move := s.wantRecordedTotal(began, slack)
		if move.Code != fsm.MoveFirst || move.From != "lb1" || !strings.Contains(move.Reason, "lb1 was lost") || !strings.Contains(move.Reason, "recovered") {
			s.failf("the move is recorded as %+v", move)
		}
		faults := survivor.collectFaults()
		isOutage := func(f view.Fault) bool {
			return f.Member == "lb1" && f.Health == view.HealthDegraded && (f.End(time.Now()).Sub(f.At)-move.At.Sub(began)).Abs() < slack
		}
		isRecovery := func(f view.Fault) bool { return f.Fact == "the cluster was recovered on lb2, without lb1 and lb3" }
		if !slices.ContainsFunc(faults, isOutage) || !slices.ContainsFunc(faults, isRecovery) {
			s.failf("want an outage of %v and the recovery, got %+v", move.At.Sub(began), faults)
		}
	})
}

// TestHistoryAfterTheHolderWasRemoved removes a lost holder during a pause. That is not a recovery.
func TestHistoryAfterTheHolderWasRemoved(t *testing.T) {
	testutil.Slow(t)
	withSite(t, threeRanked, func(s *site) {
		s.mustRequest(fsm.RequestPause, nil)
		s.lb(1).powerOff()
		s.advance(10 * time.Second)
		s.must(s.sendRequest(fsm.Request{Kind: fsm.RequestRemove, Member: s.lb(1).member.ID, Force: true}))
		s.mustRequest(fsm.RequestResume, nil)
		s.advance(10 * time.Second)
		if move := s.status().LastMove(); move.Reason != "the holder lb1 was removed from the cluster" {
			s.failf("the move is recorded as %+v", move)
		}
	})
}
