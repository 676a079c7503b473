package view_test

import (
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

// TestVotersWhileTheLeaderLosesItsQuorum: the leader has noticed that both followers are silent, and has not stepped down yet.
func TestVotersWhileTheLeaderLosesItsQuorum(t *testing.T) {
	s := healthy()
	s.Members[1].State, s.Members[2].State = view.StateUnreachable, view.StateUnreachable
	s.Complete()
	if got, want := s.VotersText(), "1 of 3 up; a quorum needs 2"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
