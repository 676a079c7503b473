package placement

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// cutOffAfterMoveTime is how long an address that was moved because it was cut off still counts as cut off, unless it
// answers. By then the usual rules have found out whether the move has helped.
const cutOffAfterMoveTime = 2 * fsm.RouteSettleTime

// evaluateHolder sets in r whether the address is cut off at its holder, and which proofs the log should have.
func (e *reachEvaluator) evaluateHolder(r *Reach, holder Candidate) {
	visits := holder.outsideReport().Visits[e.address.IP]
	r.Proofs = e.currentProofs(holder)
	var lost []fsm.Proof
	for i, p := range r.Proofs {
		if p.Lost && visits == fsm.VisitsUsual && !e.worksElsewhere(p) {
			r.Proofs[i].Member = "" // Delete the proof: clients have long arrived although this probe is silent.
		} else if p.Lost {
			lost = append(lost, p)
		}
	}
	if visits.OverruleProbes() { //lab:client-overrules
		lost = nil
	}
	r.Unanswered = len(lost) > 0
	switch fault := e.lastingKernelFault(holder); {
	case fault != "":
		r.CutOff, r.MoveMayHelp = fault, true
	case len(lost) > 0 && (visits == fsm.VisitsHidden || visits == fsm.VisitsOld):
		r.Suspected = describeLostProbes(lost)
	case len(lost) > 0 && visits != "":
		r.CutOff = describeLostProbes(lost)
		r.MoveMayHelp = !e.isFaultUpstream(holder, lost)
	case e.awaitsAnswerAfterTrial(holder) && !visits.OverruleProbes():
		r.CutOff = CutOffAndMoved
	}
}

// worksElsewhere reports whether p is about the balancers' own addresses, and one of them answers. The Proof is then still needed
// to judge the standbys.
func (e *reachEvaluator) worksElsewhere(p fsm.Proof) bool {
	return p.Kind == fsm.ProbePublicAddress &&
		slices.ContainsFunc(e.Members, func(c Candidate) bool { return e.summarizeProbes(c, p.Kind, p.Port).answers })
}

// currentProofs returns the proofs of the address, updated with the latest probes of the holder.
func (e *reachEvaluator) currentProofs(holder Candidate) []fsm.Proof {
	proofs := e.proofsWithLostCleared()
	update := func(kind fsm.ProbeKind, port uint16) {
		if p, due := e.evaluateProbe(holder, kind, port); due {
			proofs = append(slices.DeleteFunc(proofs, p.IsSameProbe), p)
		}
	}
	ports := holder.outsideReport().Ports
	if holder.watchesOutside() && len(ports) == 0 { // Its daemon has just started.
		proofs = slices.Clone(e.proofs)
	}
	for _, port := range ports {
		update(fsm.ProbeFloatingIP, port)
		update(fsm.ProbePublicAddress, port)
	}
	update(fsm.ProbeAPIFromFloatingIP, 0)
	return proofs
}

// evaluateProbe returns the Proof for one kind of probe and one port of the holder. due is false if the probe is neither
// steady nor lost, or if it has never worked.
func (e *reachEvaluator) evaluateProbe(holder Candidate, kind fsm.ProbeKind, port uint16) (p fsm.Proof, due bool) {
	p, proven := e.findProof(kind, port)
	t := e.summarizeProbes(holder, kind, port)
	// A loss ends with an answer, or when it turns out to be the prober's fault. A restart only deletes the results.
	isLost := t.isLost() || (p.Lost && !t.answers && !t.proberFails)
	p.Lost = false
	settled := e.address.LastMove.Settled(e.now)
	switch {
	case t.steady && settled: // Right after a move, "steady" may date from when the holder was a standby.
		p.Member = holder.Member.ID
		return p, true
	case !proven || !isLost: //lab:only-proven
		return p, false
	case kind != fsm.ProbePublicAddress:
		p.Lost = settled
		return p, true
	}
	// An answer of the floating IP outweighs the silence of the machine's own address.
	floating := e.summarizeProbes(holder, fsm.ProbeFloatingIP, port)
	p.Lost = !floating.answers
	if floating.steady && settled && !e.worksElsewhere(p) {
		// Delete the proof. The operator may have closed the own addresses of all machines on purpose.
		p.Member = ""
	}
	return p, true
}

// proofsWithLostCleared returns copies of the logged proofs of the address, with Lost set to false.
func (e *reachEvaluator) proofsWithLostCleared() []fsm.Proof {
	proofs := slices.Clone(e.proofs)
	for i := range proofs {
		proofs[i].Lost = false
	}
	return proofs
}

// isFaultUpstream reports whether the members reach the floating IP, and only the probe to the cloud's API is lost. The
// fault is then further out in the network, and the same for all balancers.
func (e *reachEvaluator) isFaultUpstream(holder Candidate, lost []fsm.Proof) bool {
	onlyAPI := !slices.ContainsFunc(lost, func(p fsm.Proof) bool { return p.Kind != fsm.ProbeAPIFromFloatingIP })
	return onlyAPI && e.floatingIPAnswers(holder)
}

// awaitsAnswerAfterTrial reports whether the address has just been moved because it did not answer, and has not answered yet.
func (e *reachEvaluator) awaitsAnswerAfterTrial(holder Candidate) bool {
	if !e.lastMove.Code.IsReachabilityFault() || e.now.Sub(e.lastMove.At) >= cutOffAfterMoveTime {
		return false
	}
	hasWorked := slices.ContainsFunc(e.proofsWithLostCleared(), func(p fsm.Proof) bool { return p.Kind != fsm.ProbePublicAddress })
	return hasWorked && !e.floatingIPAnswers(holder) && !e.summarizeProbes(holder, fsm.ProbeAPIFromFloatingIP, 0).answers
}

// describeLostProbes says in words which probes are lost.
func describeLostProbes(lost []fsm.Proof) string {
	for _, p := range lost {
		if p.Kind != fsm.ProbeAPIFromFloatingIP {
			return fmt.Sprintf("no answer on port %d", p.Port)
		}
	}
	return "no answer to connections from the floating IP"
}

// proofEntries returns the commands that bring the proofs in the log up to date. v must come from judgeReach.
func proofEntries(v View) (entries []fsm.Command) {
	isLogged := make(map[fsm.Proof]bool, len(v.Proofs))
	for _, p := range v.Proofs {
		isLogged[p] = true
	}
	for _, a := range v.Addresses {
		for _, p := range a.Reach.Proofs {
			if !isLogged[p] {
				entries = append(entries, fsm.Command{Proof: &p})
			}
		}
	}
	return entries
}
