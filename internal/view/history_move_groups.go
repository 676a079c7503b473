package view

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// maxMovePause is how long after one address another may begin to move, and still belong to the same move.
const maxMovePause = time.Minute

// Move is what people see as one move: that of one address, or of many that have moved together.
type Move struct {
	// Transition is the one that names the cause. Its stages include the wait for the last of the addresses.
	Transition
	Addresses []netip.Addr `json:"-"`
}

func newSingleMove(t Transition) Move { return Move{t, []netip.Addr{t.IP}} }

// NameAddresses returns the address of m, and the number of the others.
func (m Move) NameAddresses() string { return NameAddresses(m.Addresses, "and") }

// GroupMoves returns the moves for people, in the order of their first transitions.
func GroupMoves(transitions []Transition) []Move {
	groups := findMoveGroups(transitions)
	var moves []Move
	for i, t := range transitions {
		switch group := groups[i]; {
		case len(group.transitions) <= MaxNamedAddresses:
			moves = append(moves, newSingleMove(t))
		case group.first == i:
			moves = append(moves, group.summarize())
		}
	}
	return moves
}

// KeepNewestMoves returns the transitions that belong to the newest count of the moves for people.
func KeepNewestMoves(transitions []Transition, count int) []Transition {
	groups := findMoveGroups(transitions)
	for i, group := range slices.Backward(groups) {
		if len(group.transitions) <= MaxNamedAddresses || group.first == i {
			if count--; count == 0 {
				return transitions[i:]
			}
		}
	}
	return transitions
}

// moveGroup is the transitions of several addresses from the same holder to the same member, for the same cause.
type moveGroup struct {
	first       int // the index of the first of them in the history
	transitions []*Transition
	cause       *Transition // the first that does not only follow another address, if there is one
	hasMoved    map[netip.Addr]bool
}

// findMoveGroups returns the group of each of the transitions. With `spread`, those of several groups may alternate.
func findMoveGroups(transitions []Transition) []*moveGroup {
	type route struct{ from, to string }
	groups, newest := make([]*moveGroup, len(transitions)), map[route]*moveGroup{}
	for i := range transitions {
		t := &transitions[i]
		group := newest[route{t.From, t.To}]
		if group == nil || !group.admits(t) {
			group = &moveGroup{first: i, cause: t, hasMoved: map[netip.Addr]bool{}}
			newest[route{t.From, t.To}] = group
		}
		if group.cause.Code == fsm.ReasonFollows && t.Code != fsm.ReasonFollows {
			group.cause = t
		}
		groups[i], group.transitions, group.hasMoved[t.IP] = group, append(group.transitions, t), true
	}
	return groups
}

// admits reports whether t, which has the same route, belongs to g.
func (g *moveGroup) admits(t *Transition) bool {
	began := t.At.Add(-time.Duration(t.StagesMS.Total * float64(time.Millisecond)))
	hasSameCause := t.Code == g.cause.Code || t.Code == fsm.ReasonFollows || g.cause.Code == fsm.ReasonFollows
	return hasSameCause && !g.hasMoved[t.IP] && began.Sub(g.transitions[len(g.transitions)-1].At) <= maxMovePause
}

// summarize returns g as one move, which ends when the last address has arrived.
func (g *moveGroup) summarize() Move {
	move := newSingleMove(*g.cause)
	for _, t := range g.transitions {
		move.At = latest(move.At, t.At)
		if t != g.cause {
			move.Addresses = append(move.Addresses, t.IP)
		}
	}
	rest := RoundToMillis(move.At.Sub(g.cause.At))
	move.StagesMS.Confirm += rest
	move.StagesMS.Total += rest
	return move
}
