package cluster

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
)

// outdatedVerifyInterval is the time between two verifications while the cloud still names a former holder.
const outdatedVerifyInterval = time.Second

// verifyAddress asks the cloud who has the address, and writes nothing.
func (l *loop) verifyAddress(place placement.Placement, state fsm.State, now time.Time) {
	addr := l.lead.addresses[place.IP]
	order := l.addEarlierAttempts(l.orderFor(place, state, now))
	unanswered := addr.unansweredOrder(place, state, now)
	lastMove := l.loadMemory(place.IP, state).Move
	l.startBarrierIfStale()

	verifier := l.lead.verifier
	mayMove := !addr.isConfirmed() || addr.mustVerify
	lastSeen := assigner.Holding{Instance: addr.instance}
	call := l.beginCall(place.IP, "", state, now)
	l.wg.Go(func() {
		ctx, cancel := context.WithTimeout(call.ctx, cloudReadTimeout)
		defer cancel()
		if mayMove {
			ctx = assigner.WithUrgency(ctx)
		}
		holding, err := l.readHolder(ctx, place.IP, verifier)
		l.endCall(call, err == nil && holding == lastSeen, func() {
			if holding.HeldByKeepalived {
				addr.requireClaim(reclaimFromKeepalived, time.Now())
			}
			switch {
			case addr.target != place.Member:
				return // The target has changed during the request, so a later step asks again.
			case err != nil:
				l.noteFailure(addr, order, assigner.Outcome{LookupFailed: true}, err)
			default:
				l.handleVerification(addr, order, unanswered, holding, lastMove)
			}
		})
	})
}

// readHolder asks the cloud who has ip, through the member verifier unless that is "".
func (n *Node) readHolder(ctx context.Context, ip netip.Addr, verifier string) (assigner.Holding, error) {
	if verifier == "" {
		return n.cfg.Claimer.Holder(ctx, ip)
	}
	instance, err := n.cfg.Peers.Holder(ctx, verifier, n.replica.AddressOf(verifier), ip)
	if err != nil {
		return assigner.Holding{}, assigner.Errorf(assigner.Shared,
			"ask %s for the holder: %w", n.replica.NameOf(verifier), err)
	}
	return assigner.Holding{Instance: instance}, nil
}

// Holder asks the cloud which instance has ip, for a leader that cannot.
func (n *Node) Holder(ctx context.Context, ip netip.Addr) (instance string, err error) {
	if n.cfg.Claimer == nil || !slices.Contains(n.cfg.FloatingIPs, ip) {
		return "", fsm.Refusef("%s does not manage %s", n.cfg.Member.Name, ip)
	}
	holding, err := n.cfg.Claimer.Holder(ctx, ip)
	return holding.Instance, err
}

// handleVerification acts on holding, the cloud's answer. order would bring the address to where it belongs, unanswered
// is an earlier order that the cloud has not answered, and lastMove is the last move that the cloud has accepted.
func (l *loop) handleVerification(
	addr *address, order, unanswered fsm.Order, holding assigner.Holding, lastMove assigner.Move,
) {
	now, outdated := time.Now(), !holding.Unknown && lastMove.Outdated(holding.Instance)
	if outdated {
		holding.Instance = lastMove.To
	}
	l.noteLastSeenAt(order.IP, holding.Instance)
	foundAt := l.replica.State().MemberWith(holding.Instance).ID
	step := placement.NextStep(order.To, unanswered.To, true, foundAt)
	if step == placement.StepGiveUp {
		step = placement.NextStep(order.To, "", true, foundAt)
		l.abandonOrder(addr, unanswered)
	}
	addr.noteVerified(holding, step)
	outcome := assigner.Outcome{Instance: holding.Instance, Confirmed: now}
	switch {
	case step == placement.StepAdopt:
		l.noteConfirmed(addr, l.addEarlierAttempts(unanswered.ByOurClock()), outcome)
	case holding.Unknown: // the provider cannot tell the holder, so the log counts
		addr.noteUnverifiable(l.replica.State().Claims[order.IP].Instance, l.cfg.VerifyInterval)
	case step == placement.StepRest && outdated:
		addr.resumeAt(now.Add(outdatedVerifyInterval))
	case step == placement.StepRest:
		l.noteConfirmed(addr, order, outcome)
	default:
		l.noteFoundElsewhere(addr, order.IP, holding.Instance, now)
		addr.resumeAt(time.Now().Add(chooseVerifyDelay(l.cfg.VerifyInterval)))
	}
}

// verifyDelaysAfterMove are the delays before the verifications that follow a move. They are short because a write of a
// former leader may still be on its way, or in the cloud's queue.
var verifyDelaysAfterMove = []time.Duration{
	2 * time.Second, 3 * time.Second, 5 * time.Second, 10 * time.Second, 20 * time.Second,
}

// chooseVerifyDelay returns a random delay within a fifth of interval. The delay ends with the step that follows a
// tick if that range has one, so that the verifications of many addresses need no step of their own.
func chooseVerifyDelay(interval time.Duration) time.Duration {
	shortest, longest := interval-interval/5, interval+interval/5
	untilStep := clock.UntilNext(tickInterval) + routineDelay
	firstTick := shortest + (untilStep-shortest%tickInterval+tickInterval)%tickInterval
	if firstTick > longest {
		return shortest + rand.N(longest-shortest+1)
	}
	return firstTick + tickInterval*rand.N((longest-firstTick)/tickInterval+1)
}
