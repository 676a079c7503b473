package fsm

import (
	"net/netip"
	"testing"
	"time"
)

func TestAnAcceptedOrderEndsTheRefusalOfItsTarget(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	order := Order{IP: netip.MustParseAddr("203.0.113.10"), To: "lb2", At: now}
	s := State{Orders: map[netip.Addr]Order{order.IP: order}}
	for _, id := range []string{"lb2", "lb3"} {
		s.Apply(Command{Refusal: &Refusal{IP: order.IP, Member: id, Until: now.Add(RefusedFor)}}, 1)
	}
	if s.Apply(Command{Release: &Ticket{Order: &order}}, 2); len(s.Refusals) != 2 {
		t.Errorf("without an answer of the cloud: %+v", s.Refusals)
	}
	order.Accepted = now
	if s.Apply(Command{Release: &Ticket{Order: &order}}, 3); len(s.Refusals) != 1 || s.Refusals[0].Member != "lb3" {
		t.Errorf("after the cloud has accepted: %+v", s.Refusals)
	}
}

func TestReplacementHasNoFaults(t *testing.T) {
	now, s := time.Now(), New().State()
	s.Apply(Command{Member: &Member{ID: "lb1-old", Name: "lb1"}}, 1)
	s.Apply(Command{Transition: &Transition{At: now, From: "lb1", To: "lb2", Code: MoveUnreachable}}, 1)
	before := s.Clone()
	s.Apply(Command{Remove: &Remove{Member: "lb1-old"}}, 1)
	s.Apply(Command{Member: &Member{ID: "lb1-new", Name: "lb1"}}, 1)
	if old, fresh := before.Faults("lb1", now), s.Faults("lb1", now); len(old) != 1 || len(fresh) != 0 {
		t.Errorf("the lost machine has %d faults, and its replacement %d", len(old), len(fresh))
	}
}
