package view

import "fmt"

// Successor is the first member to take over, and the reason why it is the first.
type Successor struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
	// Brief is the Reason without what the table of members shows.
	Brief string `json:"brief,omitempty"`
}

// findSuccessor returns the member that would take over first, or nil if there is none. The Reason says why that member is
// first, and what would prevent it from taking over.
func (s Status) findSuccessor() *Successor {
	if len(s.Successors) == 0 {
		return nil
	}
	first, _ := s.Member(s.Successors[0])
	obstacle := ""
	switch {
	case s.Paused != nil:
		obstacle = ". It does not take over during the pause"
	case first.ID == s.Raft.Leader:
		// It goes without saying that the successor needs its own daemon.
	case s.Pair && !first.Voter, s.Raft.Tolerates == 0 && !s.Pair:
		obstacle = ". It can take over only while buoy runs on " + s.Raft.Leader
	}
	why, isUsual := s.describeWhyFirst(first)
	brief := fmt.Sprintf("(priority %d)", first.EffectivePriority)
	if !isUsual {
		brief += ", " + why
	}
	return &Successor{ID: first.ID, Reason: fmt.Sprintf("priority %d, %s%s", first.EffectivePriority, why, obstacle), Brief: brief + obstacle}
}

// describeWhyFirst returns why first comes before the other successors, and whether the priorities explain that.
func (s Status) describeWhyFirst(first Member) (why string, isUsual bool) {
	rival, hasRival := s.Member(s.Rival)
	switch {
	case !hasRival:
		return "the only other eligible member", true
	case first.EffectivePriority > rival.EffectivePriority:
		return "the highest of the other eligible members", true
	case s.WhyFirst.Code != "":
		return fmt.Sprintf("ahead of %s because %s", rival.ID, s.WhyFirst), false
	}
	return "the same as " + rival.ID, true
}
