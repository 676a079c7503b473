package cluster

import (
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// One move can take several orders, because the cloud refuses some or the leader changes. The log deletes a refused order, so every
// node remembers the first one. The durations in the history depend on that, and the pace during a long
// refusal (retry_refusal.go).

// giveUpTime is how long an address must rest at its holder before its unfinished move counts as given up. A new leader takes a few
// seconds to find out that the holder is lost.
const giveUpTime = 5 * time.Second

// unfinishedMove is a move for which the cloud has not accepted an order yet.
type unfinishedMove struct {
	first        fsm.Order // with its time by this node's clock
	began        time.Time // when the first order was made, even if a move with another cause has replaced that order
	heldSince    time.Time // of the claim that the move is to replace
	restingSince time.Time // since when the address seems to belong at its holder again
}

// trackUnfinishedMoves remembers the first order of each move, and forgets it when the move has ended or was given up.
func (l *loop) trackUnfinishedMoves(d placement.Decision, r reading) {
	for _, p := range d.Placements {
		move, claim := l.unfinished[p.IP], r.state.Claims[p.IP]
		o, isOpen := r.state.Orders[p.IP]
		if isFirst := o.Earlier == 0 && o.Requests <= 1; isOpen && (isFirst || move.first.To == "") {
			first := o.ByOurClock()
			began := fsm.Earliest(move.began, first.At.Add(-first.Earlier))
			move = unfinishedMove{first: first, began: began, heldSince: claim.Since}
		}
		knowsHolder := l.lead != nil || claim.Holder == r.leaderID || claim.Holder == l.cfg.Member.ID // A follower polls nobody.
		isResting := knowsHolder && !isOpen && !p.Leave && p.Member == claim.Holder
		move.restingSince = trackSince(move.restingSince, isResting, r.now)
		hasEnded := !o.Accepted.IsZero() || !claim.Since.Equal(move.heldSince)
		if hasEnded || (isResting && r.now.Sub(move.restingSince) >= giveUpTime) {
			move = unfinishedMove{}
		}
		l.unfinished[p.IP] = move
	}
}

// addEarlierAttempts returns o with the durations of the move that it continues. A failover does not continue a planned move.
func (l *loop) addEarlierAttempts(o fsm.Order) fsm.Order {
	first := l.unfinished[o.IP].first
	if first.At.IsZero() || isFailover(first.Code) != isFailover(o.Code) {
		return o
	}
	elect := first.Elect
	if l.cfg.targetMustLead() { // The handover to the target is a part of each move.
		elect = max(elect, o.Elect)
	}
	o.Earlier = max(0, first.Earlier+o.At.Sub(first.At)-(elect-first.Elect))
	o.Detect, o.Elect, o.Bridge, o.Wait = first.Detect, elect, first.Bridge, first.Wait
	return o
}
