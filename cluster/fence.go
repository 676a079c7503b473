package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster/ticket"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// targetTimeout is how long the target of an order has to answer while the ticket is being committed.
const targetTimeout = ticket.Lifetime / 2

// claimFence decides whether one claim may write to the cloud. It belongs to the goroutine of that claim, so it has its
// own copy of the order, and reaches the loop's state only through callOnLoop.
type claimFence struct {
	node      *Node
	lead      *leaderState // of the claim's term; only its term, which never changes, is read outside the loop
	order     fsm.Order
	logsOrder bool           // the ticket brings the order into the log
	releases  sync.WaitGroup // waits for the release of the ticket
}

// takeTicket is the assigner.Fence of the claim: the Claimer calls it just before it writes, and not at all if there is
// nothing to write. fromInstance has the address according to the Claimer's verification or, without one, according to
// the request. It is "" if no instance is known, and keepalivedName if buoy is replacing keepalived.
//
// takeTicket polls the target while it commits a ticket, and then lets the loop decide whether the address still
// belongs there. It returns the ticket's check, which the provider calls inside the write, and done, which releases the
// ticket with the cloud's answer.
func (f *claimFence) takeTicket(
	ctx context.Context, fromInstance string,
) (check func() error, done func(answer error), err error) {
	node := f.node
	if f.order.Code == fsm.MoveDrift && node.replica.State().FormerMemberWith(fromInstance).ID != "" {
		// A former member has the address, perhaps because it has recovered the cluster without this node. The leader
		// does not poll former members, so it must ask now. revalidateOrder acts on the result.
		node.searchForRecovery(ctx)
	}

	targetID := f.order.To
	answers := make(chan targetAnswer, 1)
	go func() { answers <- node.probeTarget(ctx, targetID) }() // It ends after targetTimeout at the latest.

	// For a first claim or a reclaim, this sets the order's From. A failover's order stays as it is.
	// With Config.Local, the address may be nowhere just because the recorded claim has ended with an earlier term.
	// Code then changes from fsm.MoveDrift to fsm.MoveOther, so that no drift counts.
	node.explainOrigin(&f.order, fromInstance, f.lead.term)
	f.order.Requests++
	order := f.order // The ticket and the loop get a copy, because they run in other goroutines.
	var toLog *fsm.Order
	if f.logsOrder {
		toLog = &order
	}
	check, done, err = node.tickets.Take(ctx, f.lead.term, toLog, &f.releases) //lab:ticket
	if err != nil {
		return nil, nil, err
	}

	target := <-answers
	if err := f.revalidateOrder(ctx, order, fromInstance, target); err != nil {
		done(assigner.Errorf(assigner.Own, "not sent: %w", err)) // With the class Own, the release deletes the order.
		return nil, nil, err
	}
	return check, done, nil
}

// finish waits until the ticket is released, and returns the order with what takeTicket has added to it. It must be
// called after the Claimer has returned.
func (f *claimFence) finish() fsm.Order {
	f.releases.Wait()
	return f.order
}

// targetAnswer is what the target of an order has answered to a poll. It is zero if the target is this node.
type targetAnswer struct {
	id      string
	contact fsm.Contact
	err     error
}

// probeTarget polls the member id, so that no address moves to a member that has failed since its last report.
func (n *Node) probeTarget(ctx context.Context, id string) targetAnswer {
	if id == n.cfg.Member.ID {
		return targetAnswer{}
	}
	ctx, cancel := context.WithTimeout(ctx, targetTimeout)
	defer cancel()
	contact, err := n.cfg.Peers.Probe(ctx, id, n.replica.AddressOf(id))
	return targetAnswer{id, contact, err}
}

// revalidateOrder returns an error if order must no longer be sent. The commit of the ticket took time, and the
// target's answer may have news, so it waits for the loop's next Decision. fromInstance is the same as in takeTicket.
func (f *claimFence) revalidateOrder(
	ctx context.Context, order fsm.Order, fromInstance string, target targetAnswer,
) error {
	answer := make(chan error, 1)
	err := f.node.callOnLoop(ctx, func(l *loop) error {
		if err := l.noteFenceFacts(f.lead, order, fromInstance, target); err != nil {
			return err
		}
		waiting := waitingFence{order: order, call: f.lead.addresses[order.IP].call, answer: answer}
		f.lead.fences = append(f.lead.fences, waiting)
		return nil
	})
	if err != nil {
		return err
	}
	select {
	case err := <-answer:
		return err
	case <-ctx.Done(): // The end of the term ends ctx too.
		return ctx.Err()
	}
}

// noteFenceFacts records the target's answer to the poll, and where the Claimer has found the address. It returns an
// error if that alone forbids sending order.
func (l *loop) noteFenceFacts(lead *leaderState, order fsm.Order, fromInstance string, target targetAnswer) error {
	if l.lead != lead {
		return fmt.Errorf("%w: leadership of term %d is lost", ticket.ErrNone, lead.term)
	}
	now := time.Now()
	if target.id != "" { //lab:target-probed
		l.handleProbeResult(lead, target.id, target.contact, target.err)
		if target.err != nil {
			// Forget the target's earlier answers, so that the next Decision finds it unreachable and chooses another
			// member. The recorded holder keeps them, because one lost poll must not cause a failover. The target of a
			// transfer does not count as the holder here: it has no clients yet.
			isHolder := l.replica.State().Claims[order.IP].Holder == order.To
			if peer := lead.peers[order.To]; peer != nil && !isHolder {
				peer.answeredAt = time.Time{}
			}
			return fmt.Errorf("%s does not answer: %w", l.replica.NameOf(order.To), target.err)
		}
	}
	if l.isSuperseded() {
		return errors.New("the cluster was recovered without this node")
	}
	addr := lead.addresses[order.IP]
	if fromInstance != "" {
		addr.noteOccupied()
		l.noteLastSeenAt(order.IP, fromInstance)
	}
	if order.Code == fsm.MoveDrift {
		// The holder should have had the address, and the Claimer wants to write. So something has moved it away. If no
		// instance is known, the last observed instance stays.
		l.noteFoundElsewhere(addr, order.IP, cmp.Or(fromInstance, addr.instance), now)
		if addr.external.leaveUntil.After(now) {
			return errors.New("something else keeps moving the address away: it is left there for a while")
		}
	}
	return nil
}

// waitingFence is an order that has its ticket, and waits for the next Decision.
type waitingFence struct {
	order  fsm.Order
	call   *claimerCall // nil only in tests
	answer chan<- error // has room for the one answer
}

// answerFences lets each waiting order be sent if its address still belongs at its target, according to places.
func (s *leaderState) answerFences(places []placement.Placement) {
	if len(s.fences) == 0 {
		return
	}
	targets := make(map[netip.Addr]string, len(places))
	for _, place := range places {
		if !place.Leave {
			targets[place.IP] = place.Member
		}
	}
	for _, fence := range s.fences {
		if targets[fence.order.IP] != fence.order.To {
			fence.answer <- errors.New("the address belongs elsewhere by now")
			continue
		}
		if fence.call != nil {
			fence.call.sent = true // The request leaves next, so chooseAction may let this call finish.
		}
		fence.answer <- nil
	}
	s.fences = nil
}
