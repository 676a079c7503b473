package election

import (
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/replica"
)

// TestHeartbeatsEndALoss: a leader that was found lost, and leads on, can be found lost again.
func TestHeartbeatsEndALoss(t *testing.T) {
	timing := Timing{Heartbeat: time.Hour, Election: time.Hour, Lease: time.Hour}
	links := New(nil, Options{Replica: &replica.Replica{}, Timing: timing, Changed: func() {}})
	heartbeat := &raft.AppendEntriesRequest{ID: []byte("lb1"), Term: 1}
	links.noteLeader(heartbeat)
	links.lost["lb1"], links.lost["lb2"] = Loss{}, Loss{}
	links.noteLeader(heartbeat)
	if _, lost := links.Lost("lb1"); lost {
		t.Error("it is still lost")
	}
	if _, lost := links.Lost("lb2"); !lost {
		t.Error("the other one is not lost any more")
	}
}

// TestHeartbeatOfAFormerTermIsNotRefused: raft reuses the answer of the heartbeat before, which a new leader may have refused.
func TestHeartbeatOfAFormerTermIsNotRefused(t *testing.T) {
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = "lb1", hclog.NewNullLogger()
	store := raft.NewInmemStore()
	_, inner := raft.NewInmemTransport("")
	follower, err := raft.NewRaft(config, &raft.MockFSM{}, store, store, raft.NewInmemSnapshotStore(), inner)
	if err != nil {
		t.Fatal(err)
	}
	defer follower.Shutdown()
	links := New(nil, Options{Replica: &replica.Replica{Raft: follower}, Timing: Timing{Lease: time.Hour}})
	close(links.opened)
	answer := raft.AppendEntriesResponse{Term: 3, Success: false}
	if err := links.AppendEntries("lb2", "", &raft.AppendEntriesRequest{Term: 2}, &answer); err != nil || !answer.Success {
		t.Errorf("%+v, %v", answer, err)
	}
}
