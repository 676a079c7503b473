package cluster

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

const (
	// longRefusalAge is the age from which the cloud's refusal counts as long.
	longRefusalAge = time.Minute
	// hourlyRequests is how many requests a leader makes during a long refusal. Half of Hetzner's limit is 1,800, and
	// the members' self-tests need a part of that.
	hourlyRequests = 1440
	// maxRequestInterval keeps the attempts frequent on a site whose addresses at rest need most of hourlyRequests.
	maxRequestInterval = 6500 * time.Millisecond
	// minTargetTime is how long a member stays the target while the cloud declines the claims for all members.
	minTargetTime = 4 * time.Second
)

// refusalSeries is what a leader knows while the cloud declines the claims of an address, or shows an action on it. The
// series ends when the address is confirmed.
type refusalSeries struct {
	since    time.Time // when the first refused attempt began, perhaps under a former leader
	targets  []string  // the IDs of the members for which this leader was refused
	declined bool      // the last call has ended with assigner.Outcome.Declined
	locked   bool      // the last call has ended with assigner.Outcome.Locked
	// mayBlame says that the Claimer has given up on a target, which it does not for a refusal of a few seconds.
	mayBlame bool
}

// isOld reports whether the series began more than longRefusalAge ago.
func (r refusalSeries) isOld(now time.Time) bool { return now.Sub(r.since) > longRefusalAge }

// isLong reports whether the series is old, and the last call was refused.
func (r refusalSeries) isLong(now time.Time) bool { return r.isOld(now) && (r.declined || r.locked) }

// hasLongRefused reports whether the refusal is long, and the member id has been tried.
func (r refusalSeries) hasLongRefused(id string, now time.Time) bool {
	return r.isLong(now) && slices.Contains(r.targets, id)
}

// dateFirstAttempt returns when a series of refusals has begun if the cloud refuses the claim of ip that begins now.
// That is now, or when the cloud accepted the order in the log. A leader that became ready only a short time ago cannot
// know what has held up an unfinished move. It assumes a refusal, so that a series does not become short under each new
// leader.
func (l *loop) dateFirstAttempt(ip netip.Addr, state fsm.State, now time.Time) time.Time {
	first := fsm.Earliest(now, state.Orders[ip].ByOurClock().Accepted)
	if now.Sub(l.lead.readyAt) < longRefusalAge {
		first = fsm.Earliest(first, l.unfinished[ip].began)
	}
	return first
}

// noteOutcome notes how a failed call for the member id has ended.
func (r *refusalSeries) noteOutcome(id string, outcome assigner.Outcome, err error) {
	r.declined, r.locked = outcome.Declined, outcome.Locked
	r.mayBlame = r.mayBlame || (r.declined && isOwnFault(err))
	if (r.declined || r.locked) && !slices.Contains(r.targets, id) {
		r.targets = append(r.targets, id)
	}
}

// takeTurn returns when refused, whose refusal is long, is tried again after an attempt with this outcome. All such
// addresses take turns, and share what the verifications of the other addresses leave of hourlyRequests.
func (l *loop) takeTurn(refused *address, outcome assigner.Outcome, now time.Time) time.Time {
	available := float64(hourlyRequests)
	for _, addr := range l.lead.addresses {
		if addr != refused && !addr.refusals.isLong(now) {
			available -= 1 / l.cfg.VerifyInterval.Hours()
		}
	}
	wait := min(time.Duration(float64(time.Hour)/max(available, 1)), maxRequestInterval)
	if outcome.Away {
		wait *= 2 // The attempt has read the holder and written.
	}
	if l.lead.lastTurn.Before(now) {
		l.lead.lastTurn = now
	}
	l.lead.lastTurn = l.lead.lastTurn.Add(wait)
	return l.lead.lastTurn
}

// retryRefusedAddresses ends the wait of all addresses whose refusal is long. The cloud has just carried out a move, so
// it may accept theirs too.
func (s *leaderState) retryRefusedAddresses(now time.Time) {
	s.lastTurn = time.Time{}
	for ip, addr := range s.addresses {
		s.blameAt[ip] = now.Add(minTargetTime) // That move may be why a claim has just been declined.
		if addr.refusals.isLong(now) {
			addr.scheduleCall(now)
		}
	}
}

// tryNextTarget blames the target of a declined order, so that placement.Decide chooses another member. After the last
// member, it withdraws the blame, and the round begins again. It needs no self-test and no other leader, because the
// cloud answers this node.
func (l *loop) tryNextTarget(order fsm.Order, err error, now time.Time) {
	decision := l.published.Load().decision
	refusal := fsm.Refusal{IP: l.lead.findLeadingAddress(order, decision.First(), now), Member: order.To}
	series := l.lead.addresses[refusal.IP].refusals
	if !series.mayBlame && now.Sub(l.lead.readyAt) < 2*longRefusalAge {
		return // A series that began in this leader's first minute may be younger than it seems.
	}
	if now.Before(l.lead.blameAt[refusal.IP]) || l.lead.hasClaimFor(order.To) {
		return // Another address that is moving to the member may be the cause.
	}
	if _, refusedByAll := (refusedOrders{refusal: err}).findAddressWithoutTarget(decision); refusedByAll == nil {
		refusal.Until = now.Add(fsm.RefusedFor).UTC()
		l.lead.unlogged = append(l.lead.unlogged, fsm.Command{Refusal: &refusal})
		l.lead.blameAt[refusal.IP] = now.Add(minTargetTime)
		return
	}
	for _, logged := range l.replica.State().Refusals {
		if logged.IP == refusal.IP {
			logged.Until = time.Time{}
			l.lead.unlogged = append(l.lead.unlogged, fsm.Command{Refusal: &logged})
			l.lead.blameAt[refusal.IP] = now.Add(minTargetTime)
		}
	}
}

// hasClaimFor reports whether a claim for the member id is under way.
func (s *leaderState) hasClaimFor(id string) bool {
	for _, addr := range s.addresses {
		if addr.call != nil && addr.call.to == id {
			return true
		}
	}
	return false
}

// findLeadingAddress returns the first address if order follows it to a member for which the cloud declines both, and
// otherwise the address of order. So the addresses try each member together, and do not end up on different members.
func (s *leaderState) findLeadingAddress(order fsm.Order, first placement.Placement, now time.Time) netip.Addr {
	if order.Other && first.Member == order.To {
		if series := s.addresses[first.IP].refusals; series.declined && series.isOld(now) {
			return first.IP
		}
	}
	return order.IP
}
