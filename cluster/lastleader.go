package cluster

import "time"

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
