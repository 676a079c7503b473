package ticket

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
)

// fullDisk takes nothing.
type fullDisk struct{ raft.LogStore }

func (fullDisk) StoreLogs([]*raft.Log) error { return errors.New("no space left on device") }

func TestSeen(t *testing.T) {
	const long = 3 * time.Second
	ticket := func(node, boot string, life time.Duration) fsm.Command {
		return fsm.Command{Ticket: &fsm.Ticket{Epoch: 5, Node: node, Boot: boot, Seq: 1, Life: life}}
	}
	for name, tc := range map[string]struct {
		log      *raft.Log
		ticketAt bool
	}{
		"foreign ticket":        {entry(t, 1, 5, ticket("lb2-id", "another", long)), true},
		"own ticket":            {entry(t, 1, 5, ticket("lb1-id", "this process", long)), false},
		"ticket of a copy":      {entry(t, 1, 5, ticket("lb1-id", "another", long)), true},
		"release":               {entry(t, 1, 5, fsm.Command{Release: &fsm.Ticket{Node: "lb2-id"}}), false},
		"unreadable":            {&raft.Log{Index: 1, Type: raft.LogCommand, Data: []byte("{")}, false},
		"raft's own entry":      {&raft.Log{Index: 1, Type: raft.LogConfiguration}, false},
		"ticket of a newer one": {entry(t, 1, 9, ticket("lb2-id", "another", time.Millisecond)), true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				seen := NewStoreTimes("this process")
				time.Sleep(time.Minute)
				store := seen.WrapLogStore(raft.NewInmemStore())
				if err := store.StoreLog(tc.log); err != nil {
					t.Fatal(err)
				}
				want := start
				if tc.ticketAt {
					want = time.Now()
				}
				if at := seen.foreignTicketStoredAt(); !at.Equal(want) {
					t.Errorf("ticket seen at %v, want %v", at.Sub(start), want.Sub(start))
				}
			})
		})
	}
}

func TestSeenNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := NewStoreTimes("this process")
		store := seen.WrapLogStore(raft.NewInmemStore())
		time.Sleep(time.Minute)
		for i, life := range []time.Duration{3 * time.Second, time.Second} {
			if err := store.StoreLog(entry(t, uint64(i+1), 5, fsm.Command{Ticket: &fsm.Ticket{Epoch: 5, Node: "lb2-id", Life: life}})); err != nil {
				t.Fatal(err)
			}
		}
		stored := time.Now()
		time.Sleep(time.Second)
		if err := store.DeleteRange(1, 2); err != nil { // truncated by another leader
			t.Fatal(err)
		}
		full := seen.WrapLogStore(fullDisk{})
		if err := full.StoreLog(entry(t, 1, 6, fsm.Command{Ticket: &fsm.Ticket{Epoch: 6, Node: "lb2-id"}})); err == nil {
			t.Fatal("the error of the disk was lost")
		}
		if at := seen.foreignTicketStoredAt(); !at.Equal(stored) {
			t.Errorf("seen %v after it was stored, want 0s", at.Sub(stored))
		}
		seen.Restored()
		if at := seen.foreignTicketStoredAt(); !at.Equal(time.Now()) {
			t.Errorf("seen %v ago after a snapshot was installed, want now", time.Since(at))
		}
	})
}
