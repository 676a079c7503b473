package view

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// A second cluster is suspected after minRivalMoves within rivalWindow. Two clusters that both wait their longest need about three
// minutes to move an address there and back.
const (
	minRivalMoves = 2
	rivalWindow   = 7 * time.Minute
)

// contestedFinding returns the warning that something else keeps moving a away, or false if nothing does.
// drifts are the recent moves that have claimed a back.
func (s Status) contestedFinding(a Address, drifts []*fsm.Transition) (Finding, bool) {
	if rival, found := s.findRival(a, drifts); found {
		fact := fmt.Sprintf("a second cluster may be running: %s keeps being moved to %s", a.IP, rival)
		return NewFinding(Contested, fact).Advise("repair the network between the machines, and the cluster that was recovered last remains. "+
			"Until then, stop buoy on all machines of one side: %s", remedy.Command("sudo systemctl stop buoy")), true
	}
	if a.ExternalChanges == 0 {
		return Finding{}, false
	}
	f := NewFinding(Contested, fmt.Sprintf("something else keeps moving %s away, such as a person, a script or a second cluster", a.IP)).
		AddSentence("buoy has claimed it back %s, and now waits longer each time", FormatCount(a.ExternalChanges, "time"))
	if !a.ClaimAfter.IsZero() {
		f = f.AddSentence("This time it waits until %s", a.ClaimAfter.Local().Format(time.TimeOnly))
	}
	return f.Advise("find it and stop it"), true
}

// listRecentDrifts returns the moves within rivalWindow that have claimed an address back, by address.
func (s Status) listRecentDrifts() map[netip.Addr][]*fsm.Transition {
	drifts := map[netip.Addr][]*fsm.Transition{}
	for i := range s.History {
		if t := &s.History[i]; t.Code == fsm.MoveDrift && t.Age(s.Time) <= rivalWindow {
			drifts[t.IP] = append(drifts[t.IP], t)
		}
	}
	return drifts
}

// findRival describes the former or unreachable member that competes for a. It uses the history, so that an election does not end
// the warning.
func (s Status) findRival(a Address, drifts []*fsm.Transition) (rival string, found bool) {
	if s.Raft.Leader == "" {
		return "", false
	}
	if s.OnOwnNetwork() && a.Error != "" && a.VerifiedAt != nil { // There both machines keep the address, so no move is completed.
		rival = s.describeRival(a.Holder, a.FormerMember)
		return rival, rival != ""
	}
	moves := 0
	for _, t := range drifts {
		hasJoinedAgain := slices.ContainsFunc(s.Members, func(m Member) bool { return m.Instance == t.From })
		if from := s.describeRival(t.From, t.FormerMember); from != "" && !hasJoinedAgain {
			rival = from
			moves++
		}
	}
	return rival, moves >= minRivalMoves
}

// describeRival describes a machine by its name as a member, or as a former member. It returns "" for a stranger, and for a member
// that answers.
func (s Status) describeRival(name, formerName string) string {
	if formerName != "" {
		return formerName + ", a former member"
	}
	if m, _ := s.Member(name); m.State == StateUnreachable {
		return name + ", which does not answer"
	}
	return ""
}
