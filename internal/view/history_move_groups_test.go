package view_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// moveTogether returns the transitions of count addresses, one every 10 ms from the given second. The one at the index
// cause has the reason of the move, and the others follow it.
func moveTogether(second float64, from, to string, count, cause int) (moves []view.Transition) {
	ip := netip.MustParseAddr("10.0.0.1")
	for i := range count {
		move := view.Transition{At: atSecond(second + float64(i)/100), IP: ip, From: from, To: to}
		move.Code, move.Reason, move.StagesMS.Total = fsm.ReasonFollows, "follows", 100
		if i == cause {
			move.Code, move.Reason = fsm.ReasonFault, "fault"
		}
		moves, ip = append(moves, move), ip.Next()
	}
	return moves
}

func TestAddressesThatMoveTogetherAreOneMove(t *testing.T) {
	spread := moveTogether(0, "lb1", "lb2", 8, 0)
	for i := range spread {
		spread[i].Code, spread[i].Reason, spread[i].To = fsm.ReasonFault, "fault", fmt.Sprint("lb", 2+i%2)
	}
	for name, test := range map[string]struct {
		transitions []view.Transition
		want        string
	}{
		"three stay apart":     {moveTogether(0, "lb1", "lb2", 3, 0), "1 lb2 fault 100; 1 lb2 follows 100; 1 lb2 follows 100"},
		"many":                 {moveTogether(0, "lb1", "lb2", 256, 0), "256 lb2 fault 2650"},
		"the cause comes late": {moveTogether(0, "lb1", "lb2", 4, 2), "4 lb2 fault 110"},
		"there, back and there again": {
			slices.Concat(
				moveTogether(0, "lb1", "lb2", 4, 0), moveTogether(1, "lb2", "lb1", 4, 0), moveTogether(2, "lb1", "lb2", 4, 0),
			),
			"4 lb2 fault 130; 4 lb1 fault 130; 4 lb2 fault 130",
		},
		"spread over two members": {spread, "4 lb2 fault 160; 4 lb3 fault 160"},
	} {
		var got []string
		for _, m := range view.GroupMoves(test.transitions) {
			got = append(got, fmt.Sprint(len(m.Addresses), " ", m.To, " ", m.Reason, " ", m.StagesMS.Total))
		}
		if strings.Join(got, "; ") != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestMoveOfManyAddressesCountsOnce(t *testing.T) {
	history := slices.Concat(
		moveTogether(0, "lb1", "lb2", 256, 0), moveTogether(10, "lb2", "lb3", 2, 0), moveTogether(20, "lb3", "lb1", 256, 0),
	)
	for count, want := range map[int]int{1: 256, 2: 257, 3: 258, 4: 514, 100: 514} {
		if got := len(view.KeepNewestMoves(history, count)); got != want {
			t.Errorf("the newest %d moves have %d transitions, want %d", count, got, want)
		}
	}
}
