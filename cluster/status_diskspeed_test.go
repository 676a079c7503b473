package cluster

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/internal/diskspeed"
)

func TestUnchangedTermIsNotWrittenAgain(t *testing.T) {
	var meter diskspeed.Meter
	writes := 0
	meter.OnWrite(func() { writes++ })
	store, key := measuredVoteStore{raft.NewInmemStore(), &meter}, []byte("CurrentTerm")
	for _, step := range []struct {
		term   uint64
		writes int
	}{{7, 1}, {7, 1}, {8, 2}} {
		if err := store.SetUint64(key, step.term); err != nil {
			t.Fatal(err)
		}
		if stored, err := store.GetUint64(key); stored != step.term || writes != step.writes {
			t.Errorf("term %d is stored after %d writes (%v), want %+v", stored, writes, err, step)
		}
	}
}
