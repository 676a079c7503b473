package placement

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// unreachableAfterMoveTime applies to an address that was moved because clients could not reach it. For this long after the move,
// the address is still reported as unreachable, unless a probe is answered earlier. By then, the probes of the new holder have
// shown whether the move helped.
const unreachableAfterMoveTime = 2 * fsm.RouteSettleTime

// evaluateHolder decides whether clients can reach the address on its holder, and stores the result in reach, along with the
// updated records of which probes have worked before. The holder is unreachable if its kernel lacks a link, route or address, or
// if a probe that used to work is failing and the holder confirms that no new clients arrive.
func (e *reachEvaluator) evaluateHolder(reach *Reach, holder Candidate) {
	activity := holder.outsideReport().Visits[e.address.IP]
	reach.Proofs = e.currentProbeRecords(holder)
	var failing []fsm.Proof
	for i, record := range reach.Proofs {
		if record.Lost && activity == fsm.VisitsUsual && !e.answersAtAnyBalancer(record) {
			// Forget that this probe has ever worked, so that its failure no longer counts. Clients have kept arriving for a long
			// time while the probe failed, so a firewall evidently blocks only the probe.
			reach.Proofs[i].Member = ""
		} else if record.Lost {
			failing = append(failing, record)
		}
	}
	for _, record := range failing {
		if record.Kind == fsm.ProbeFloatingIP && e.summarizeProbes(holder, record.Kind, record.Port).isFailing() {
			reach.SilentPort = record.Port
		}
	}
	if activity.OverruleProbes() { //lab:client-overrules
		failing = nil
	}
	reach.Unanswered = len(failing) > 0
	switch fault := e.lastingKernelFault(holder); {
	case fault != "":
		reach.CutOff, reach.MoveMayHelp = fault, true
	case e.lastingCarrierFault(holder) != "": // No other balancer has that carrier either.
		reach.CutOff = e.lastingCarrierFault(holder)
	case len(failing) > 0 && (activity == fsm.VisitsHidden || activity == fsm.VisitsOld):
		reach.Suspected = describeFailingProbes(failing)
	case len(failing) > 0 && activity != "":
		reach.CutOff = describeFailingProbes(failing)
		reach.MoveMayHelp = !e.isFaultUpstream(holder, failing)
	case e.awaitsAnswerAfterTrial(holder) && !activity.OverruleProbes():
		reach.CutOff = CutOffAndMoved
	}
}

// answersAtAnyBalancer reports whether record, which notes that a probe has worked before, is about a probe of the balancers' own
// public addresses that at least one balancer still answers. Such a record must be kept even if the holder blocks the probe,
// because the probe still shows whether clients could reach a standby.
func (e *reachEvaluator) answersAtAnyBalancer(record fsm.Proof) bool {
	answers := func(candidate Candidate) bool { return e.summarizeProbes(candidate, record.Kind, record.Port).answers }
	return record.Kind == fsm.ProbePublicAddress && slices.ContainsFunc(e.Members, answers)
}

// currentProbeRecords returns the address's records of which probes have worked before (fsm.Proof), updated with the latest
// results of the probes of holder.
func (e *reachEvaluator) currentProbeRecords(holder Candidate) []fsm.Proof {
	records := e.probeRecordsWithoutFailures()
	if holder.interfaces().IsOnOther(e.address.IP) {
		for i := range records {
			records[i].Member = "" // The record dates from before the address was put on that interface.
		}
		return records
	}
	update := func(kind fsm.ProbeKind, port uint16) {
		if record, due := e.evaluateProbe(holder, kind, port); due {
			records = append(slices.DeleteFunc(records, record.IsSameProbe), record)
		}
	}
	ports := holder.outsideReport().Ports
	if holder.watchesOutside() && len(ports) == 0 {
		// The holder's daemon has just started and lists no ports yet. Keep what the Raft log says about which probes have worked
		// before, and which of them are failing.
		records = slices.Clone(e.records)
	}
	for _, port := range ports {
		update(fsm.ProbeFloatingIP, port)
		update(fsm.ProbePublicAddress, port)
	}
	update(fsm.ProbeAPIFromFloatingIP, 0)
	return records
}

// evaluateProbe returns a record of whether the probe of holder with this kind and port has worked before, and whether it is
// failing now (Lost). due is true if that record should replace the one in the Raft log: the probe is answered reliably, or it
// used to work and now gets no answer.
func (e *reachEvaluator) evaluateProbe(holder Candidate, kind fsm.ProbeKind, port uint16) (record fsm.Proof, due bool) {
	record, hasWorked := e.findProbeRecord(kind, port)
	summary := e.summarizeProbes(holder, kind, port)
	// A probe that was failing keeps that state until it is answered, or until the probing member turns out to be at fault. A
	// lack of results, as after the probing member's daemon has restarted, is not a recovery.
	isFailing := summary.isFailing() || (record.Lost && !summary.answers && !summary.proberFails)
	record.Lost = false
	settled := e.address.LastMove.Settled(e.now)
	switch {
	case summary.steady && settled:
		// Note that the probe works on this holder. That is not done just after a move, because the results may then date from
		// when the holder was still a standby.
		record.Member = holder.Member.ID
		return record, true
	case !hasWorked || !isFailing: //lab:only-proven
		return record, false
	case kind != fsm.ProbePublicAddress:
		record.Lost = settled
		return record, true
	}
	// The holder's own public address does not answer. That is no failure if its floating IP answers, which is what clients use.
	floating := e.summarizeProbes(holder, fsm.ProbeFloatingIP, port)
	record.Lost = !floating.answers
	if floating.steady && settled && !e.answersAtAnyBalancer(record) {
		// The floating IP answers at this port, but no balancer's own public address does. The operator has probably closed those
		// addresses on purpose, so forget that probes of them have ever worked.
		record.Member = ""
	}
	return record, true
}

// probeRecordsWithoutFailures returns a copy of the address's logged records of which probes have worked before, with none of
// them marked as failing (fsm.Proof.Lost).
func (e *reachEvaluator) probeRecordsWithoutFailures() []fsm.Proof {
	records := slices.Clone(e.records)
	for i := range records {
		records[i].Lost = false
	}
	return records
}

// isFaultUpstream reports whether the only failing probe is the holder's connection from the floating IP to the cloud's API,
// while other members do reach the floating IP. The fault then lies further out in the network and affects all balancers alike,
// so a move would not help.
func (e *reachEvaluator) isFaultUpstream(holder Candidate, failing []fsm.Proof) bool {
	onlyAPI := !slices.ContainsFunc(failing, func(record fsm.Proof) bool { return record.Kind != fsm.ProbeAPIFromFloatingIP })
	return onlyAPI && e.floatingIPAnswers(holder)
}

// awaitsAnswerAfterTrial reports whether the address has just been moved to holder because it was unreachable, and no probe that
// uses the floating IP has been answered since. It is false if no such probe has ever worked, because no answer can be expected
// then.
func (e *reachEvaluator) awaitsAnswerAfterTrial(holder Candidate) bool {
	if !e.lastMove.Code.IsReachabilityFault() || e.now.Sub(e.lastMove.At) >= unreachableAfterMoveTime {
		return false
	}
	usesFloatingIP := func(record fsm.Proof) bool { return record.Kind != fsm.ProbePublicAddress }
	hasWorked := slices.ContainsFunc(e.probeRecordsWithoutFailures(), usesFloatingIP)
	return hasWorked && !e.floatingIPAnswers(holder) && !e.summarizeProbes(holder, fsm.ProbeAPIFromFloatingIP, 0).answers
}

// describeFailingProbes summarizes the failing probes in a short phrase for the operator, such as "no answer on port 443".
func describeFailingProbes(failing []fsm.Proof) string {
	for _, record := range failing {
		if record.Kind != fsm.ProbeAPIFromFloatingIP {
			return fmt.Sprintf("no answer on port %d", record.Port)
		}
	}
	return "no answer to connections from the floating IP"
}

// probeRecordEntries returns the Raft commands that update the records of which probes have worked and which of them are failing
// now (fsm.Proof). view must be a result of evaluateReach.
func probeRecordEntries(view View) (entries []fsm.Command) {
	isLogged := make(map[fsm.Proof]bool, len(view.Proofs))
	for _, record := range view.Proofs {
		isLogged[record] = true
	}
	for _, addr := range view.Addresses {
		for _, record := range addr.Reach.Proofs {
			if !isLogged[record] {
				entries = append(entries, fsm.Command{Proof: &record})
			}
		}
	}
	return entries
}
