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
		life     time.Duration
	}{
		"foreign ticket":        {entry(t, 1, 5, ticket("lb2-id", "another", long)), true, long},
		"own ticket":            {entry(t, 1, 5, ticket("lb1-id", "this process", long)), false, 0},
		"ticket of a copy":      {entry(t, 1, 5, ticket("lb1-id", "another", long)), true, long},
		"release":               {entry(t, 1, 5, fsm.Command{Release: &fsm.Ticket{Node: "lb2-id"}}), false, 0},
		"unreadable":            {&raft.Log{Index: 1, Type: raft.LogCommand, Data: []byte("{")}, false, 0},
		"raft's own entry":      {&raft.Log{Index: 1, Type: raft.LogConfiguration}, false, 0},
		"ticket of a newer one": {entry(t, 1, 9, ticket("lb2-id", "another", time.Millisecond)), true, time.Millisecond},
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
				if at, life := seen.foreignTicket(); !at.Equal(want) || life != tc.life {
					t.Errorf("ticket seen at %v, life %v; want %v, %v", at.Sub(start), life, want.Sub(start), tc.life)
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
		if at, life := seen.foreignTicket(); !at.Equal(stored) || life != 3*time.Second {
			t.Errorf("seen %v after it was stored, life %v; want 0s and the longest, 3s", at.Sub(stored), life)
		}
		seen.Restored()
		if at, _ := seen.foreignTicket(); !at.Equal(time.Now()) {
			t.Errorf("seen %v ago after a snapshot was installed, want now", time.Since(at))
		}
	})
}
