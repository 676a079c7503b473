package cluster

import (
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
)

// claimFacts is what a leader knows when it begins a claim.
type claimFacts struct {
	now    time.Time
	order  fsm.Order // names the address and its target
	state  fsm.State
	addr   address
	memory assigner.Memory

	self     fsm.Member
	bootedAt time.Time // when this machine was started

	term      uint64
	readyAt   time.Time // when this leader began to act
	wroteLast bool      // the newest ticket in the log was this node's at that time
}

// buildRequest returns the Claimer's request for facts.order, without its two callbacks. It reads no clock, and changes
// nothing. An ordinary failover needs only IP, Instance, Epoch, Before and RecordedHolder.
func buildRequest(facts claimFacts) assigner.Request {
	order, addr := facts.order, facts.addr
	request := assigner.Request{
		IP:       order.IP,
		Instance: facts.targetInstance(),
		Epoch:    facts.term,
		Before:   facts.memory,
		Recorded: order.To == facts.self.ID && facts.isRecordedHere(),
		// The hints or the provider doubt that the address is where the leader has last seen it.
		Suspect: addr.drift.isDue(facts.now) || addr.reclaimCause != "",
		// This is the first attempt to replace a holder that does not answer. The same fault may have broken the
		// connections to the cloud, so the Claimer opens a new one. A confirmed move needs none, even if its order is
		// still in the log.
		AfterLoss: order.Silent && addr.failures == 0 && !addr.isConfirmed(),
	}

	// A RecordedHolder other than the target lets the Claimer write without verifying first. The Claimer still
	// verifies if its last attempt has failed, or has found the address at the target.
	switch {
	case facts.isKnownElsewhere():
		request.RecordedHolder = effectiveClaim(facts.state, order.IP).Instance // That saves a failover one round trip.
	case facts.isHeldByKeepalived():
		// An operator has ended the pause in which keepalived kept the address, and stops keepalived next. So there is
		// no time to verify. This name is not an instance, and only has to differ from the target's.
		request.RecordedHolder = keepalivedName
	}

	// A former leader may have sent the same order. The log does not say when, so the time at which this leader
	// became ready stands for that.
	logged := facts.state.Orders[order.IP]
	isFromFormerLeader := logged.To == order.To && logged.Term < facts.term
	if isFromFormerLeader && logged.Accepted.IsZero() && logged.MayBeUnanswered() {
		request.Unanswered = facts.readyAt
	}
	return request
}

// targetInstance returns the provider's name for the target's machine. For this node it is the configured name, because
// the log may not have that yet.
func (f claimFacts) targetInstance() string {
	if f.order.To == f.self.ID {
		return f.self.Instance
	}
	return f.state.Members[f.order.To].Instance
}

// isKnownElsewhere reports whether the log names a holder other than the target, or none, and nothing casts doubt on
// that. After a failed call, the address may have moved without an answer.
func (f claimFacts) isKnownElsewhere() bool {
	wasSeenAtTarget := f.addr.known && f.addr.instance == f.targetInstance()
	return effectiveClaim(f.state, f.order.IP).Holder != f.order.To && f.addr.failures == 0 && !wasSeenAtTarget
}

// isHeldByKeepalived reports whether this machine has the address only because its keepalived still keeps it there.
// That happens while an operator replaces keepalived on an own network. Once the address is vacant, keepalived has
// dropped it.
func (f claimFacts) isHeldByKeepalived() bool {
	return f.addr.reclaimCause == reclaimFromKeepalived && !f.addr.wasVacant
}

// isRecordedHere reports whether the log alone proves that this node has the address. That requires that no other node
// can have claimed it since, and that the machine has not been rebooted, which would take it off the interface.
func (f claimFacts) isRecordedHere() bool {
	logged, isLogged := f.state.Orders[f.order.IP]
	hasUnacceptedOrder := isLogged && logged.Accepted.IsZero()
	record := effectiveClaim(f.state, f.order.IP)
	namesSelf := record.Holder == f.self.ID && record.Instance == f.self.Instance
	return namesSelf && f.wroteLast && !hasUnacceptedOrder && record.Since.After(f.bootedAt)
}
