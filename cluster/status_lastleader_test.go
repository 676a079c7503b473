package cluster

import (
	"testing"
	"time"
)

// TestLeaderWithoutACommitEndsNoElection has leaders that are elected, send heartbeats, and are deposed before their first commit.
func TestLeaderWithoutACommitEndsNoElection(t *testing.T) {
	var w lastWorkingLeader
	for _, step := range []struct {
		term, commitIndex uint64
		contact, want     int64
	}{
		{term: 2, commitIndex: 7, contact: 1, want: 1},
		{term: 2, commitIndex: 7, contact: 2, want: 2},
		{term: 3, commitIndex: 7, contact: 3, want: 2},
		{term: 4, commitIndex: 7, contact: 4, want: 2},
		{term: 4, commitIndex: 9, contact: 5, want: 5},
		{term: 5, commitIndex: 10, contact: 6, want: 6},
	} {
		w.update(reading{term: step.term, commitIndex: step.commitIndex, lastContact: time.Unix(step.contact, 0)})
		if got := w.contactAt.Unix(); got != step.want {
			t.Errorf("%+v: got %d", step, got)
		}
	}
}
