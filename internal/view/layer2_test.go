package view

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
)

// newLeaderlessSite returns the status of self in a cluster of five on an own network, of which only lb1 and the witness lb5 run.
func newLeaderlessSite(self string) Status {
	s := Status{Self: self, Raft: Raft{Voters: 5}, Addresses: []Address{{IP: netip.MustParseAddr("192.0.2.10"), Holder: "lb1"}}}
	for _, name := range []string{"lb1", "lb2", "lb3", "lb4"} {
		s.Members = append(s.Members, Member{ID: name, Role: fsm.RoleBalancer, Provider: "layer2", Voter: true, State: StateUnreachable})
	}
	s.Members[0].State, s.Members[0].KeepsAddresses = StateBackup, true
	s.Members = append(s.Members, Member{ID: "lb5", Role: fsm.RoleWitness, Voter: true, State: StateWitness})
	s.Complete()
	return s
}

func TestWitnessLearnsFromTheHolderWhetherItKeepsTheAddress(t *testing.T) {
	for isKept, want := range map[bool]string{true: "lb1 keeps the address", false: "no machine has the address"} {
		holder := newLeaderlessSite("lb1")
		holder.Addresses[0].Kept = isKept
		var sent Status
		if encoded, err := json.Marshal(holder); err != nil || json.Unmarshal(encoded, &sent) != nil {
			t.Fatalf("the status cannot be sent: %v", err)
		}
		witness := newLeaderlessSite("lb5")
		witness.AddLostHolders(sent.ListOwnKeptAddresses())
		witness.Diagnose()
		if text := witness.Summarize(); !strings.Contains(text, want) || (witness.Health == HealthWarning) != isKept {
			t.Errorf("want %q, got %s: %s", want, witness.Health, text)
		}
	}
}

func TestSilentMemberMayKeepTheAddress(t *testing.T) {
	for _, hasKey := range []bool{false, true} {
		s := newLeaderlessSite("lb5")
		s.Members[0].State, s.Members[0].Silence, s.Members[0].KeepsAddresses = StateUnreachable, SilenceOfMachine, hasKey
		s.Diagnose()
		if text := s.Summarize(); strings.Contains(text, "cannot tell") != hasKey {
			t.Errorf("lb1 has the key: %v: %s", hasKey, text)
		}
	}
}
