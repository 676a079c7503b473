package datadir

import (
	"errors"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
)

// crashingStore fails after writesLeft writes, as if the process had been killed.
type crashingStore struct {
	raft.StableStore
	writesLeft int
}

var errCrashed = errors.New("the process has crashed")

func (s *crashingStore) Set(key, value []byte) error {
	if s.writesLeft--; s.writesLeft < 0 {
		return errCrashed
	}
	return s.StableStore.Set(key, value)
}

func (s *crashingStore) SetUint64(key []byte, value uint64) error {
	if s.writesLeft--; s.writesLeft < 0 {
		return errCrashed
	}
	return s.StableStore.SetUint64(key, value)
}

// TestCrashDuringVoteAllowsNoSecondVote: lb1 crashes while it votes for lb2. After its restart, lb3 requests a vote in
// the same term. lb1 voted for lb3 in an earlier term, and lb3 lacks a committed entry.
func TestCrashDuringVoteAllowsNoSecondVote(t *testing.T) {
	for writes := range 4 {
		store := raft.NewInmemStore()
		servers := []raft.Server{{ID: "lb1", Address: "lb1"}, {ID: "lb2", Address: "lb2"}, {ID: "lb3", Address: "lb3"}}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(store.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: servers})}))
		must(store.StoreLog(&raft.Log{Index: 2, Term: 6, Type: raft.LogNoop}))
		must(store.SetUint64(keyTerm, 7))
		must(store.SetUint64(keyVoteTerm, 5))
		must(store.Set(keyVoteCandidate, []byte("lb3")))

		// The same writes as in raft.persistVote.
		crashing := voteStore{&crashingStore{store, writes}}
		if crashing.SetUint64(keyVoteTerm, 7) == nil {
			_ = crashing.Set(keyVoteCandidate, []byte("lb2"))
		}

		c := raft.DefaultConfig()
		c.LocalID, c.Logger = "lb1", hclog.NewNullLogger()
		_, here := raft.NewInmemTransport("lb1")
		r, err := raft.NewRaft(c, fsm.New(), store, voteStore{store}, raft.NewInmemSnapshotStore(), here)
		must(err)
		_, there := raft.NewInmemTransport("lb3")
		there.Connect("lb1", here)
		var answer raft.RequestVoteResponse
		must(there.RequestVote("lb1", "lb1", &raft.RequestVoteRequest{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("lb3"), Addr: []byte("lb3"),
			Term: 7, LastLogIndex: 1, LastLogTerm: 1,
		}, &answer))
		if answer.Granted {
			t.Errorf("after a crash %d writes into a vote, lb1 votes for a candidate that lacks a committed entry", writes)
		}
		must(r.Shutdown().Error())
	}
}
