package view

import "fmt"

// Successor is the first member to take over, and the reason why it is the first.
type Successor struct {
	ID     string `json:"id"`
	Reason string `json:"reason"`
}

// findSuccessor returns the member that would take over first, or nil if there is none. The Reason says why that member is
// first, and what would prevent it from taking over.
func (s Status) findSuccessor() *Successor {
	if len(s.Successors) == 0 {
		return nil
	}
	first, _ := s.Member(s.Successors[0])
	why := fmt.Sprintf("priority %d, %s", first.EffectivePriority, s.describeWhyFirst(first))
	switch {
	case s.Paused != nil:
		why += ". It does not take over during the pause"
	case s.Pair && !first.Voter, s.Raft.Tolerates == 0 && !s.Pair:
		why += fmt.Sprintf(". It can take over only while buoy runs on %s", s.Raft.Leader)
	}
	return &Successor{ID: first.ID, Reason: why}
}

// describeWhyFirst returns why first comes before the other successors.
func (s Status) describeWhyFirst(first Member) string {
	rival, hasRival := s.Member(s.Rival)
	switch {
	case !hasRival:
		return "the only other eligible member"
	case first.EffectivePriority > rival.EffectivePriority:
		return "the highest of the other eligible members"
	case s.WhyFirst.Code != "":
		return fmt.Sprintf("ahead of %s because %s", rival.ID, s.WhyFirst)
	}
	return "the same as " + rival.ID
}
