package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// Moves returns the past moves of the addresses without their causes, oldest first.
func (s *Facts) Moves() []view.Transition {
	moves := s.MovesWithCauses()
	for i := range moves {
		moves[i].Cause, moves[i].Code = "", ""
	}
	return moves
}

// MovesWithCauses returns the last fsm.MaxTransitions moves, oldest first. Many addresses that have moved together each
// have an entry, and count as one move.
func (s *Facts) MovesWithCauses() []view.Transition {
	moves := make([]view.Transition, 0, len(s.History))
	for _, t := range s.History {
		move := s.newTransition(t)
		move.Code = t.Code
		moves = append(moves, move)
	}
	return view.KeepNewestMoves(moves, fsm.MaxTransitions)
}

// findLastCause returns the newest move or, if many addresses have only followed another, the move of that address. It
// returns nil if no address has moved yet.
func (s *Facts) findLastCause() *fsm.Transition {
	last := s.LastMove()
	if last == nil || len(s.Addresses) <= view.MaxNamedAddresses {
		return last
	}
	for i := len(s.History) - 1; i >= 0 && s.History[i].From == last.From && s.History[i].To == last.To; i-- {
		if s.History[i].Code != fsm.ReasonFollows {
			return &s.History[i]
		}
	}
	return last
}

// LastMove returns the newest move of any address, or nil if no address has moved yet.
func (s *Facts) LastMove() *fsm.Transition {
	if len(s.History) == 0 {
		return nil
	}
	return &s.History[len(s.History)-1]
}

// MeasureOutage returns for how long clients had been affected when move ended, which has just happened. It returns 0
// if they are not known to have been: the move was planned, the bridge has served them, or only an operator's own check
// has failed.
func (s *Facts) MeasureOutage(move fsm.Transition) time.Duration {
	former, _ := s.Member(move.From)
	report := s.OfMember(move.From).Report
	isOwnCheck := report.Service != nil && report.WorstCheck().Cause == ""
	switch {
	case !fsm.Moves[move.Code]:
		return 0
	case move.Code == fsm.MoveUnreachable, move.Code == fsm.MoveStopped && s.OnOwnNetwork():
		return move.Stages.Total() - move.Stages.Bridge
	case move.Stages.Bridge > 0, report.Bridged, move.Code == fsm.MoveStopped:
		return 0
	case move.Failure != fsm.Failure{}, former.ClientsFail && !isOwnCheck:
		return move.Stages.Total()
	}
	return 0
}

// maxRecurrenceDelay is how soon after a move a symptom must return to be part of the same outage. Placement remembers
// it for longer.
const maxRecurrenceDelay = time.Minute

// IsRepeatedTrial reports whether move, which has just happened, is due to failing backends or probes that an earlier
// move has not repaired. A hang does not count: it is remembered for hours, and a move ends it at least for a while.
func (s *Facts) IsRepeatedTrial(move fsm.Transition) bool {
	symptom := move.Failure.Symptom
	if move.Failure == (fsm.Failure{}) || symptom == fsm.SymptomHang {
		return false
	}
	return slices.ContainsFunc(s.Doubts, func(doubt fsm.Doubt) bool {
		if doubt.IP != move.IP || doubt.Failure.Symptom != symptom {
			return false
		}
		if doubt.Move.Equal(move.At) { // The doubt has counted this move already.
			return doubt.Followed > 1
		}
		began := move.At.Add(-move.Stages.Total())
		return doubt.Followed > 0 && began.Sub(doubt.Move) <= maxRecurrenceDelay
	})
}

// newTransition returns t as people and scripts see it.
func (s *Facts) newTransition(t fsm.Transition) view.Transition {
	return view.Transition{
		At: t.At.UTC(), IP: t.IP, From: cmp.Or(t.FormerMember, t.From), To: t.To, Reason: t.Reason, Cause: t.Cause,
		IsFromInstance: s.isFromInstance(t),
		StagesMS: view.Stages{
			Detect:  view.RoundToMillis(t.Stages.Detect - t.Stages.Wait),
			Elect:   view.RoundToMillis(t.Stages.Elect),
			Bridge:  view.RoundToMillis(t.Stages.Bridge),
			Wait:    view.RoundToMillis(t.Stages.Wait),
			Claim:   view.RoundToMillis(t.Stages.Claim),
			Confirm: view.RoundToMillis(t.Stages.Confirm),
			Total:   view.RoundToMillis(t.Stages.Total()),
		},
	}
}

// isFromInstance reports whether move has taken the address from a machine that has no name in the cluster.
func (s *Facts) isFromInstance(move fsm.Transition) bool {
	_, isMember := s.Member(move.From)
	isNamed := isMember || move.FromHasLeft || move.FormerMember != ""
	if isNamed || move.From == "" || move.Code == fsm.MoveOther { // The handover from keepalived has that code.
		return false
	}
	return !slices.ContainsFunc(s.History, func(other fsm.Transition) bool { return other.To == move.From })
}
