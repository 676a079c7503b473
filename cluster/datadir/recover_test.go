package datadir

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/fsm"
)

// TestRecoverAsksFormerMembers: lb2 has moved to another address since it joined.
func TestRecoverAsksFormerMembers(t *testing.T) {
	d := openDir(t, t.TempDir())
	defer closeDir(t, d)
	members := raft.Configuration{Servers: []raft.Server{
		{ID: raft.ServerID(d.ServerID()), Address: "10.0.0.1:7400"}, {ID: "lb2-1", Address: "10.0.0.2:7400"},
	}}
	err := errors.Join(
		d.Stable.SetUint64(keyTerm, 7),
		d.Logs.StoreLog(&raft.Log{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}),
		d.Logs.StoreLog(entry(t, 2, 7, fsm.Command{Member: &fsm.Member{ID: "lb2-1", Address: "10.0.0.9:7400"}})),
	)
	if err != nil {
		t.Fatal(err)
	}
	var answer error
	probe := func(context.Context, string, string) (fsm.Contact, error) { return fsm.Contact{}, answer }
	_, err = Recover(t.Context(), d, "10.0.0.1:7400", probe, func(fsm.State) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "lb2 answers at 10.0.0.9:7400") {
		t.Errorf("with lb2 alive: %v", err)
	}
	successor := func(context.Context, string, string) (fsm.Contact, error) { return fsm.Contact{ID: "lb4-1"}, nil }
	_, err = Recover(t.Context(), d, "10.0.0.1:7400", successor, func(fsm.State) error { return nil })
	if err == nil || !strings.Contains(err.Error(), "lb4 answers at 10.0.0.9:7400, and this node's data does not know") {
		t.Errorf("with a newer member in the place of lb2: %v", err)
	}
	answer = errors.New("no answer")
	r, err := Recover(t.Context(), d, "10.0.0.1:7400", probe, func(fsm.State) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(r.Backup); err != nil || len(r.Former) != 1 || r.Former[0] != "lb2 (10.0.0.9:7400)" {
		t.Errorf("%+v, backup: %v", r, err)
	}
	_, left, err := stateOn(d)
	if err != nil || len(left) != 1 || left[0].ID != members.Servers[0].ID {
		t.Errorf("members %v, error %v", left, err)
	}
	if term, err := d.Stable.GetUint64(keyTerm); err != nil || term < 7+fsm.RecoveryTermIncrease {
		t.Errorf("term %d, error %v", term, err)
	}
}
