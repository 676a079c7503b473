package fsm

import (
	"fmt"
	"slices"
)

// trialRedTime is how long an address counts as cut off after a move for that reason, unless it answers. By then the usual
// rules have found out whether the move has helped.
const trialRedTime = 2 * RouteSettleTime

// judgeHolder sets in r whether the address is cut off at its eligible holder, and which proofs the log should have.
func (j reachJudge) judgeHolder(r *Reach, holder Candidate) {
	visits := holder.outside().Visits[j.address.IP]
	r.Proofs = j.currentProofs(holder)
	var lost []Proof
	for i, p := range r.Proofs {
		if p.Lost && visits == VisitsSeen { //lab:client-overrules
			r.Proofs[i].Member = "" // A client has shown that the silence of this probe means nothing.
		} else if p.Lost {
			lost = append(lost, p)
		}
	}
	switch fault := j.ownKernelFault(holder); {
	case fault != "":
		r.CutOff, r.MoveMayHelp = fault, true
	case len(lost) > 0 && visits == VisitsNone:
		r.CutOff = describeLost(lost) + ", and no client arrives"
		r.TrialFailed = j.followedAddress(lost)
		r.MoveMayHelp = !r.TrialFailed && !j.isBeyondMembers(holder, lost) //lab:one-trial
	case len(lost) > 0 && visits == VisitsHidden:
		r.Suspected = describeLost(lost)
	case j.awaitsAnswerAfterTrial(holder) && visits != VisitsSeen:
		r.CutOff, r.TrialFailed = "it has not answered since it was moved there", true
	}
}

// currentProofs returns the proofs that the probes of the holder justify.
func (j reachJudge) currentProofs(holder Candidate) []Proof {
	proofs := j.proofsNotLost()
	update := func(kind ProbeKind, port uint16) {
		if p, due := j.judgeProbe(holder, kind, port); due {
			proofs = append(slices.DeleteFunc(proofs, p.sameProbe), p)
		}
	}
	for _, port := range holder.outside().Ports {
		update(ProbeFloatingIP, port)
		update(ProbePublicAddress, port)
	}
	update(ProbeAPIFromFloatingIP, 0)
	return proofs
}

// judgeProbe returns the Proof of one probe of the holder. due is false if the probe has nothing to say.
func (j reachJudge) judgeProbe(holder Candidate, kind ProbeKind, port uint16) (p Proof, due bool) {
	p, proven := j.proofOf(kind, port)
	p.Lost = false
	t, settled := j.tally(holder, kind, port), j.address.LastMove.Settled(j.now)
	switch {
	case t.steady && settled: // Before that, the probe may be steady from the time when the holder was a standby.
		p.Member = holder.Member.ID
		return p, true
	case !proven || !t.lost(): //lab:only-proven
		return p, false
	case kind != ProbePublicAddress:
		p.Lost = settled
		return p, true
	}
	// An answer of the floating IP outweighs the silence of the machine's own address.
	floating := j.tally(holder, ProbeFloatingIP, port)
	p.Lost = !floating.answers
	if floating.steady && settled {
		p.Member = "" // The operator may have closed that address on purpose, and on the standbys too.
	}
	return p, true
}

// proofsNotLost returns the proofs of the address, none of them marked as lost.
func (j reachJudge) proofsNotLost() (proofs []Proof) {
	for _, p := range j.Proofs {
		if p.IP == j.address.IP {
			p.Lost = false
			proofs = append(proofs, p)
		}
	}
	return proofs
}

// followedAddress reports whether the fault has come to the holder with the address: it was moved because of lost probes, and
// none of the probes that are lost now has been steady since.
func (j reachJudge) followedAddress(lost []Proof) bool {
	return j.trial.Code.isForReach() && !slices.ContainsFunc(lost, func(p Proof) bool { return p.Member == j.address.Holder })
}

// isBeyondMembers reports whether the members reach the floating IP, and only the API does not. The fault is then further
// out, and the same for all balancers.
func (j reachJudge) isBeyondMembers(holder Candidate, lost []Proof) bool {
	onlyAPI := !slices.ContainsFunc(lost, func(p Proof) bool { return p.Kind != ProbeAPIFromFloatingIP })
	return onlyAPI && j.floatingIPAnswers(holder)
}

// awaitsAnswerAfterTrial reports whether the address has just been moved because it did not answer, and has not answered yet.
func (j reachJudge) awaitsAnswerAfterTrial(holder Candidate) bool {
	if !j.trial.Code.isForReach() || j.now.Sub(j.trial.At) >= trialRedTime {
		return false
	}
	hasWorked := slices.ContainsFunc(j.proofsNotLost(), func(p Proof) bool { return p.Kind != ProbePublicAddress })
	return hasWorked && !j.floatingIPAnswers(holder) && !j.tally(holder, ProbeAPIFromFloatingIP, 0).answers
}

// describeLost says in words which probes are lost.
func describeLost(lost []Proof) string {
	for _, p := range lost {
		if p.Kind != ProbeAPIFromFloatingIP {
			return fmt.Sprintf("no member gets an answer at port %d", p.Port)
		}
	}
	return "connections from the address to the cloud's API get no answer"
}
