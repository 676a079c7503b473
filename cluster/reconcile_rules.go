package cluster

import "time"

// action is what a leader does next about one address.
type action string

const (
	actionWait    action = "wait"    // do nothing until the loop has news, such as the end of a call or a commit
	actionCancel  action = "cancel"  // cancel the Claimer's call that is under way; a later step starts the next call
	actionAbandon action = "abandon" // delete the address's order from the log
	actionVerify  action = "verify"  // ask the cloud where the address is, and write nothing
	actionClaim   action = "claim"   // make sure that the address is at its target, and move it there if it is not
)

// addressFacts is what a leader knows when it chooses the next action for one address. Each string is a member's ID.
type addressFacts struct {
	now time.Time
	// due is when the cloud is to be called next, unless the address must move at once. That is the routine
	// verification, the next attempt after a failure, or earlier if something suggests that the address has moved.
	due time.Time

	// Where the address belongs, and what is known about where it is: see holder.go.
	target         string // where placement.Decide wants the address
	mustLeave      bool   // placement.Decide forbids a write; target then only names the present holder
	holder         string // according to fsm.State.HolderOf; during a transfer, that is the transfer's member
	recordedHolder string // according to fsm.State.Claims
	wasObserved    bool   // observedLocation has been set in this term
	isConfirmed    bool   // the last claim or verification has found the address at the target
	needsReclaim   bool   // the provider has asked for a new claim, although nothing has moved the address
	mayBeMovedAway bool   // it is to move because of lost probes, and the cloud has not been asked since they got lost

	// Earlier orders. During a pause, the orders in the log do not count.
	unansweredTo string // the member of address.unansweredOrder, which may have got the address; "" if there is none
	hasTransfer  bool   // an operator has requested a move, which the cloud has not accepted yet

	// The calls of the Claimer. At most one is under way for an address.
	isVerifying bool
	claim       *runningClaim // nil if no claim is under way
	hasFailed   bool          // the latest calls for this target have failed, and noteFailure has set due

	// What keeps this node from acting.
	isWitness       bool
	isHandingOver   bool // this node is passing the leadership on
	hasUncommitted  bool // a move, a refusal or an operator's request has yet to be committed
	partnerVerifies bool // in a pair, this node cannot reach the cloud, and its partner can and may be asked to lead

	// What this node needs in order to write.
	hasClusterID bool
	canClaim     bool // the target is this node, or a member for which this node can claim: see canClaimFor
	reachesCloud bool // this node has no claim fault, and is not cut off, which would suggest a broken network
	isBestLeader bool // it comes first among the members that could lead
}

// runningClaim is what chooseAction knows about a claim that is under way.
type runningClaim struct {
	to               string // the ID of the member that the claim is for
	isSent           bool   // its request may have left this machine
	isOrderOpen      bool   // fsm.State.OpenOrder has an order for that member, so the cloud has not accepted it yet
	isMemberEligible bool   // that member is still eligible
}

// chooseAction returns the next action for an address, and when that action is due. The first case that applies wins.
// It reads no clock, and changes nothing.
//
// In an ordinary failover, no case applies before the case that is marked so, except that a routine claim for the
// holder is cancelled first. The steps after that wait, first for the claim and then for the commit of the move. At
// rest, a leader that may write gets to the end of the list.
func chooseAction(facts addressFacts) (next action, due time.Time) {
	claim := facts.claim
	isIdle := claim == nil && !facts.isVerifying
	awaitsAnswer := claim != nil && claim.isSent && claim.isOrderOpen
	switch {
	case facts.isWitness:
		return actionWait, facts.now // A witness never calls the cloud.

	// A claim is under way, and the decision may have changed since it began.
	case awaitsAnswer && claim.isMemberEligible && facts.target == facts.recordedHolder:
		// The address belongs at its recorded holder, which may have recovered. But the cloud probably has the
		// request, so the claim goes on. A verification could come too early to see the move, which would later be
		// taken for a drift, and undone. If the claim's member is not eligible, or a third member is the target, the
		// address must move again anyway.
		return actionWait, facts.now
	case claim != nil && claim.to != facts.target:
		return actionCancel, facts.now // The claim would bring the address to the wrong member.

	// The log comes before any new call.
	case isIdle && facts.isHandingOver:
		return actionWait, facts.now // A call adds entries, and the next leader must have the last entry.
	case isIdle && facts.hasUncommitted:
		return actionWait, facts.now // The target was chosen without that entry, and may change with it.
	case isIdle && facts.hasTransfer && facts.holder != facts.target && !facts.mustLeave:
		// The member that the operator has chosen is no longer eligible, so placement.Decide has chosen another. With
		// mustLeave, placement.Decide has chosen no member, so the transfer keeps waiting.
		return actionAbandon, facts.now

	// This node must not write.
	case facts.mustLeave:
		return facts.onlyVerify() // For example, there is a pause, or no member is eligible.
	case !facts.hasClusterID:
		return facts.onlyVerify() // A cluster may be founded with a pause, which enters the log only with the ID.
	case facts.holder == "" && !facts.wasObserved:
		return facts.onlyVerify() // The target is a guess, because a healthy member may have the address already.
	case !facts.canClaim:
		return facts.onlyVerify() // The target must lead, and claim the address itself.
	case facts.partnerVerifies:
		return facts.onlyVerify() // The partner asks the cloud for this node, and leads if a write is due.
	case !facts.reachesCloud && !facts.isBestLeader:
		return facts.onlyVerify() // The write would probably fail, so a better leader takes over.
	case facts.mayBeMovedAway:
		return facts.onlyVerify() // Probes also get lost if somebody has moved the address away from a healthy holder.
	case facts.unansweredTo != "" && facts.unansweredTo != facts.target:
		return facts.onlyVerify() // That order may have moved the address, which must be known before the next order.

	// This node may write.
	case claim != nil:
		return actionWait, facts.now // The claim for the target is under way.
	case facts.isVerifying:
		return actionCancel, facts.now // A verification cannot move the address, so it must not hold up a claim.
	case facts.hasFailed:
		return actionClaim, facts.due // A failed call is repeated only after a delay: see retry.go.
	case !facts.isConfirmed:
		return actionClaim, facts.now // The ordinary failover: the address has not reached its target.
	case facts.needsReclaim:
		return actionClaim, facts.now // With layer2, the claim has lapsed, or keepalived is about to drop the address.
	}
	return actionClaim, facts.due // The claim verifies the address first, and writes only if it finds a drift.
}

// onlyVerify returns the action of a node that must not write. It cancels a claim, unless an earlier case of
// chooseAction has let that claim go on.
func (f addressFacts) onlyVerify() (next action, due time.Time) {
	switch {
	case f.claim != nil:
		return actionCancel, f.now
	case f.isVerifying:
		return actionWait, f.now
	}
	return actionVerify, f.due
}
