package view

import (
	"cmp"
	"fmt"
	"slices"
)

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
	var others []Member
	for _, name := range s.Successors[1:] {
		m, _ := s.Member(name)
		others = append(others, m)
	}
	why := fmt.Sprintf("priority %d, %s", first.EffectivePriority, describeWhyFirst(first, others))
	switch {
	case s.Paused != nil:
		why += ". It does not take over during the pause"
	case s.Pair && !first.Voter, s.Raft.Tolerates == 0 && !s.Pair:
		why += fmt.Sprintf(". It can take over only while buoy runs on %s", s.Raft.Leader)
	}
	return &Successor{ID: first.ID, Reason: why}
}

// describeWhyFirst returns the reason why next comes before others, which are sorted best first.
func describeWhyFirst(next Member, others []Member) string {
	if len(others) == 0 {
		return "the only other eligible member"
	}
	second := slices.MaxFunc(others, func(a, b Member) int { return cmp.Compare(a.EffectivePriority, b.EffectivePriority) })
	switch {
	case next.EffectivePriority > second.EffectivePriority:
		return "the highest of the other eligible members"
	case next.EffectivePriority < second.EffectivePriority, second.PublicFault != next.PublicFault, second.Damped != next.Damped,
		!slices.Equal(second.Lacks, next.Lacks):
		return "ahead of " + second.ID + ", which has had problems" // The findings name them.
	}
	return "the same as " + second.ID
}
