package diagnosis_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// newLeaderlessSite returns the status of self in a cluster of five on an own network, of which only lb1 and the witness lb5 run.
func newLeaderlessSite(self string) *diagnosis.Facts {
	s := &diagnosis.Facts{Self: self, Raft: view.Raft{Voters: 5}}
	s.Addresses = []view.Address{{IP: netip.MustParseAddr("192.0.2.10"), Holder: "lb1"}}
	for _, name := range []string{"lb1", "lb2", "lb3", "lb4"} {
		s.Members = append(s.Members, view.Member{
			ID: name, Role: fsm.RoleBalancer, Provider: "layer2", Voter: true, State: view.StateUnreachable,
		})
	}
	s.Members[0].State, s.Members[0].KeepsAddresses = view.StateBackup, true
	s.Members = append(s.Members, view.Member{ID: "lb5", Role: fsm.RoleWitness, Voter: true, State: view.StateWitness})
	s.Complete()
	return s
}

func TestWitnessLearnsFromTheHolderWhetherItKeepsTheAddress(t *testing.T) {
	for isKept, want := range map[bool]string{true: "lb1 keeps the address", false: "no machine has the address"} {
		holder := newLeaderlessSite("lb1")
		holder.Addresses[0].Kept = isKept
		witness := newLeaderlessSite("lb5")
		witness.AddLostHolders(witness.AddOtherViews([]view.Status{sendAsJSON(t, holder)}))
		witness.Diagnose()
		if text := witness.Summarize(); !strings.Contains(text, want) || (witness.Health == view.HealthWarning) != isKept {
			t.Errorf("want %q, got %s: %s", want, witness.Health, text)
		}
	}
}

func TestSilentMemberMayKeepTheAddress(t *testing.T) {
	for _, hasKey := range []bool{false, true} {
		s := newLeaderlessSite("lb5")
		s.Members[0].State, s.Members[0].KeepsAddresses = view.StateUnreachable, hasKey
		s.EditMember("lb1").Silence = diagnosis.SilenceOfMachine
		s.Diagnose()
		if text := s.Summarize(); strings.Contains(text, "cannot tell") != hasKey {
			t.Errorf("lb1 has the key: %v: %s", hasKey, text)
		}
	}
}
