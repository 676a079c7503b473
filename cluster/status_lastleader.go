package cluster

import (
	"time"

	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// lastWorkingLeader tracks when this node last heard from a leader that has committed something. The status counts an election
// from that time. A leader that is deposed before its first commit has not ended the election.
type lastWorkingLeader struct {
	contactAt time.Time // zero if there has been no such leader
	// term and commitIndex are those of the last reading. commitIndexBefore is the last commit index of the terms before.
	term, commitIndex, commitIndexBefore uint64
}

// update takes note of a new reading.
func (w *lastWorkingLeader) update(r reading) {
	if r.term != w.term {
		w.term, w.commitIndexBefore = r.term, w.commitIndex
	}
	w.commitIndex = r.commitIndex
	if w.commitIndex > w.commitIndexBefore {
		w.contactAt = r.lastContact
	}
}

// unfinishedElectionFindings returns a finding if this node has won an election that has taken unusually long, and still cannot act.
// Until its first commit, the status comes from the log, which may show a lost holder as healthy. The followers show this status too.
func (l *loop) unfinishedElectionFindings(now time.Time) []view.Finding {
	t := l.lead
	if t == nil || !t.barrierCommittedAt.IsZero() {
		return nil
	}
	if t.lastLeaderContact.IsZero() || now.Sub(t.lastLeaderContact) < election.LeaderlessGrace {
		return nil
	}
	f := view.NewFinding(view.NoLeader, l.cfg.Member.Name+" has been elected, but cannot move the address until a majority has stored its first entry").
		Because("first entry").Advise("if this lasts, look for a slow disk on each member: %s", remedy.Doctor)
	f.IsUncertain = !l.replica.Holds(l.cfg.Member.ID)
	return []view.Finding{f}
}
