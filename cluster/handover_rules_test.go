package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// newLeaderFacts returns what lb2 knows when it has led for an hour, everything is at rest, and lb1 would be a better leader.
func newLeaderFacts() leaderFacts {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	f := leaderFacts{now: now, isAtRest: true, termBegan: now.Add(-time.Hour), leadsSince: now.Add(-time.Hour)}
	f.Self, f.Placements = "lb2", []placement.Placement{{Member: "lb1"}}
	for _, id := range []string{"lb1", "lb2", "lb3"} {
		f.Members = append(f.Members, placement.Candidate{Member: fsm.Member{ID: id, Role: fsm.RoleBalancer}, Voter: true, Reachable: true})
	}
	f.leaders = slices.Clone(f.Members)
	return f
}

func describeChoice(c leaderChoice) string {
	words := []string{"stays"}
	if c.next != nil {
		words[0] = c.next.Member.ID
	}
	for word, isSet := range map[string]bool{"due": c.isDue, "disputed": c.isDisputed, "alone": c.isAlone, "searches": len(c.unheard) > 0} {
		if isSet {
			words = append(words, word)
		}
	}
	slices.Sort(words[1:])
	return strings.Join(words, " ")
}

func TestChooseLeader(t *testing.T) {
	type change func(h *handoverRules, f *leaderFacts)
	var (
		busy        change = func(_ *handoverRules, f *leaderFacts) { f.isBusy = true }
		moving      change = func(_ *handoverRules, f *leaderFacts) { f.isAtRest = false }
		stuck       change = func(_ *handoverRules, f *leaderFacts) { f.needsOtherLeader = true }
		stopping    change = func(_ *handoverRules, f *leaderFacts) { f.isStopping = true }
		lb1Failed   change = func(h *handoverRules, f *leaderFacts) { h.noteFailure("lb1", f.now) }
		lb3Failed   change = func(h *handoverRules, f *leaderFacts) { h.noteFailure("lb3", f.now) }
		dispute     change = func(h *handoverRules, f *leaderFacts) { h.noteDispute("lb1", f.now) }
		noVote      change = func(_ *handoverRules, f *leaderFacts) { f.leaders[0].Voter = false }
		requested   change = func(_ *handoverRules, f *leaderFacts) { f.requested = "lb1" }
		stranded    change = func(_ *handoverRules, f *leaderFacts) { f.Placements[0].Stranded = true }
		lb1Unheard  change = func(_ *handoverRules, f *leaderFacts) { f.Members[0].Reachable, f.leaders = false, f.leaders[1:] }
		lb3HearsLb1 change = func(h *handoverRules, f *leaderFacts) { h.noteSearch("lb3", f.now) }
		noneHears   change = func(h *handoverRules, f *leaderFacts) { h.noteSearch("", f.now) }
		choose      change = func(h *handoverRules, f *leaderFacts) { h.chooseLeader(*f) }
		newTerm     change = func(_ *handoverRules, f *leaderFacts) { f.termBegan, f.leadsSince = f.now, f.now }
		wasAsked    change = func(_ *handoverRules, f *leaderFacts) { f.askedToLeadAt = f.now }
		ownerBack   change = func(_ *handoverRules, f *leaderFacts) { f.Placements[0].Reason.Code = fsm.ReasonOwner }
		failback    change = func(_ *handoverRules, f *leaderFacts) { f.Placements[0].Reason.Code = fsm.ReasonOutranked }
		failover    change = func(_ *handoverRules, f *leaderFacts) { f.Placements[0].Reason.Code = fsm.ReasonIneligible }
		lb1Elected  change = func(h *handoverRules, _ *leaderFacts) { h.noteLeader("lb1") }
		lb3Elected  change = func(h *handoverRules, _ *leaderFacts) { h.noteLeader("lb3") }
		backends    change = func(_ *handoverRules, f *leaderFacts) { f.Placements[0].Reason.Code = fsm.ReasonServesBetter }
		drain       change = func(_ *handoverRules, f *leaderFacts) {
			f.Placements[0].Reason = fsm.Reason{Code: fsm.ReasonIneligible, Cause: fsm.ReasonDrained}
		}
		localWait change = func(_ *handoverRules, f *leaderFacts) {
			f.targetMustLead = true
			f.Placements[0].Leave, f.Placements[0].Next = true, f.now.Add(time.Second)
		}
	)
	wait := func(d time.Duration) change { return func(_ *handoverRules, f *leaderFacts) { f.now = f.now.Add(d) } }
	for _, tc := range []struct {
		name    string
		changes []change
		want    string
	}{
		{"at rest, the best member leads", nil, "lb1"},
		{"not during a move", []change{moving}, "stays"},
		{"unless this node cannot make the move", []change{moving, stuck}, "lb1 due"},
		{"never while an entry would be lost", []change{stuck, busy}, "stays"},
		{"not before a local failover", []change{localWait}, "stays"},
		{"not to a member without a vote", []change{noVote}, "stays"},

		{"a member that has not taken over waits", []change{lb1Failed}, "stays"},
		{"for a second", []change{lb1Failed, wait(time.Second)}, "lb1"},
		{"and then longer", []change{lb1Failed, lb1Failed, wait(time.Second)}, "stays"},
		{"a node that stops takes a worse member", []change{lb1Failed, stopping}, "lb3 due"},
		{"if there is one", []change{lb1Failed, lb3Failed, stopping}, "stays alone"},

		{"a failed failback delays the next one", []change{stuck, failback, choose, lb1Failed}, "stays"},
		{"but no failover", []change{stuck, failback, choose, lb1Failed, failover}, "lb1 due"},
		{"nor one to the owner of the address", []change{stuck, ownerBack, choose, lb1Failed, failover}, "lb1 due"},
		{"nor a stop", []change{stuck, failback, choose, lb1Failed, stopping}, "lb1 due"},
		{"a drain can wait", []change{stuck, failback, choose, lb1Failed, drain}, "stays"},
		{"a move for backends cannot", []change{stuck, failback, choose, lb1Failed, backends}, "lb1 due"},
		{"unless the member has only deposed the leader", []change{stuck, failback, choose, lb3Elected, lb1Failed, backends}, "stays"},
		{"which a failover risks", []change{stuck, failback, choose, lb3Elected, lb1Failed, failover}, "lb1 due"},
		{"a failed failover delays the next one", []change{stuck, failback, choose, lb1Failed, failover, choose, lb1Failed}, "stays"},
		{
			"for a second, however many failbacks have failed",
			[]change{stuck, failback, choose, lb1Failed, lb1Failed, failover, choose, lb1Failed, wait(time.Second)},
			"lb1 due",
		},
		{
			"and it does not shorten the delay of the failbacks",
			[]change{stuck, failback, choose, lb1Failed, lb1Failed, failover, choose, lb1Failed, wait(time.Second), failback},
			"stays",
		},
		{
			"the delay of a failback ends when the member takes over",
			[]change{stuck, failback, choose, lb1Failed, failover, choose, lb1Elected, failback},
			"lb1 due",
		},

		{"handing back at once is a dispute", []change{newTerm, wasAsked}, "lb1 disputed"},
		{"but not after an ordinary election", []change{newTerm}, "lb1"},
		{"or later in the term", []change{newTerm, wasAsked, wait(shortTerm)}, "lb1"},
		{"or for an operator", []change{newTerm, wasAsked, requested}, "lb1"},
		{"or to stop", []change{newTerm, wasAsked, stopping}, "lb1 due"},
		{"one dispute delays nothing", []change{dispute}, "lb1"},
		{"two disputes do", []change{dispute, dispute}, "stays"},
		{"unless they are minutes apart", []change{dispute, wait(2 * time.Minute), dispute}, "lb1"},

		{"a stranded address keeps the leader", []change{stranded}, "stays"},
		{"which asks who hears a silent balancer", []change{stranded, lb1Unheard}, "stays searches"},
		{"but not at the start of its term", []change{stranded, lb1Unheard, newTerm}, "stays"},
		{"nor twice at a time", []change{stranded, lb1Unheard, choose}, "stays"},
		{"and again after a while", []change{stranded, lb1Unheard, choose, noneHears, wait(searchInterval)}, "stays searches"},
		{"a member that hears it takes over", []change{stranded, lb1Unheard, lb3HearsLb1}, "lb3 due"},
		{"and the next search waits longer", []change{stranded, lb1Unheard, lb3HearsLb1, choose, wait(searchInterval)}, "stays"},
	} {
		h, f := newHandoverRules(), newLeaderFacts()
		for _, c := range tc.changes {
			c(&h, &f)
		}
		if got := describeChoice(h.chooseLeader(f)); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestNoteLeaderNamesWhoWasPassedOver(t *testing.T) {
	for elected, want := range map[string]string{"lb1": "", "lb3": "lb1"} {
		h := newHandoverRules()
		h.chooseLeader(newLeaderFacts())
		if got := fmt.Sprint(h.noteLeader(elected), h.noteLeader("lb2")); got != want {
			t.Errorf("%s is elected: got %q, want %q once", elected, got, want)
		}
	}
}
