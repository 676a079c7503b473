package fsm

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// moveAll logs a move of count addresses from lb1 to lb2, which a fault has caused at the given time.
func moveAll(s *State, count int, at time.Time, backends string) {
	ip := netip.MustParseAddr("2001:db8:1234:5678:9abc:def0:1234:1000")
	for range count {
		s.Apply(Command{Transition: &Transition{
			IP: ip, From: "lb1", To: "lb2", At: at, Code: ReasonFault, Failure: Failure{Backends: backends},
			Reason: "HAProxy was not running on lb1", Cause: "HAProxy was not running on lb1",
		}}, 1)
		s.Apply(Command{Claim: &Holding{IP: ip, Holder: "lb2"}}, 1)
		ip = ip.Next()
	}
}

// TestMoveOfManyAddressesLeavesTheEarlierMoves: without them, a member could fail again and again, and never be damped.
func TestMoveOfManyAddressesLeavesTheEarlierMoves(t *testing.T) {
	s, now := New().State().Clone(), time.Unix(1e9, 0)
	for range 2 * transitionsPerAddress {
		now = now.Add(time.Minute)
		moveAll(&s, 256, now, "")
	}
	if faults := s.Faults("lb1", now); len(faults) != transitionsPerAddress {
		t.Errorf("the history has %d faults, want %d", len(faults), transitionsPerAddress)
	}
}

func TestHistoryOfManyAddressesFitsIntoASnapshot(t *testing.T) {
	s, now := New().State().Clone(), time.Unix(1e9, 0)
	for range transitionsPerAddress {
		now = now.Add(time.Minute)
		moveAll(&s, 256, now, strings.Repeat("backend,", 500))
	}
	if encoded, err := json.Marshal(s); err != nil || len(encoded) > MaxSnapshot/2 {
		t.Errorf("%d bytes, error %v; want at most %d", len(encoded), err, MaxSnapshot/2)
	}
}
