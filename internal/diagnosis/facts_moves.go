package diagnosis

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// Moves returns the past moves of the addresses without their causes, oldest first.
func (s *Facts) Moves() []view.Transition {
	moves := s.MovesWithCauses()
	for i := range moves {
		moves[i].Cause = ""
	}
	return moves
}

// MovesWithCauses returns the last fsm.MaxTransitions moves of the addresses, oldest first.
func (s *Facts) MovesWithCauses() []view.Transition {
	shown := s.History[max(0, len(s.History)-fsm.MaxTransitions):]
	moves := make([]view.Transition, 0, len(shown))
	for _, t := range shown {
		moves = append(moves, s.newTransition(t))
	}
	return moves
}

// LastMove returns the newest move of any address, or nil if no address has moved yet.
func (s *Facts) LastMove() *fsm.Transition {
	if len(s.History) == 0 {
		return nil
	}
	return &s.History[len(s.History)-1]
}

// newTransition returns t as people and scripts see it.
func (s *Facts) newTransition(t fsm.Transition) view.Transition {
	return view.Transition{
		At: t.At.UTC(), IP: t.IP, From: cmp.Or(t.FormerMember, t.From), To: t.To, Reason: t.Reason, Cause: t.Cause,
		IsFromInstance: s.isFromInstance(t),
		StagesMS: view.Stages{
			Detect:  view.RoundToMillis(t.Stages.Detect),
			Elect:   view.RoundToMillis(t.Stages.Elect),
			Bridge:  view.RoundToMillis(t.Stages.Bridge),
			Claim:   view.RoundToMillis(t.Stages.Claim),
			Confirm: view.RoundToMillis(t.Stages.Confirm),
			Total:   view.RoundToMillis(t.Stages.Total()),
		},
	}
}

// isFromInstance reports whether move has taken the address from a machine that has no name in the cluster.
func (s *Facts) isFromInstance(move fsm.Transition) bool {
	_, isMember := s.Member(move.From)
	hasHeld := slices.ContainsFunc(s.History, func(other fsm.Transition) bool { return other.To == move.From })
	isNamed := isMember || hasHeld || move.FromHasLeft || move.FormerMember != ""
	return move.From != "" && !isNamed && move.Code != fsm.MoveOther // The handover from keepalived has that code.
}
