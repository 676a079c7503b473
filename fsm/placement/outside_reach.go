package placement

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Reach describes whether clients can reach one floating IP on its holder, and whether they could reach it on the other
// balancers. cluster/outside/DESIGN.md explains how this is determined from probes and from each machine's links and routes.
type Reach struct {
	// CutOff explains to the operator why clients cannot reach the address on its holder, such as "no answer on port 443". It is
	// empty if the address is reachable, as far as is known.
	CutOff string
	// MoveMayHelp is true if clients cannot reach the holder, and moving the address to another balancer might fix that.
	MoveMayHelp bool
	// Unanswered is true if a probe of the holder that used to work is failing, and the holder has not reported any new client
	// that would disprove the failure.
	Unanswered bool
	// Suspected describes the failing probes of the holder while it is unclear whether clients still arrive there. Otherwise it
	// is empty. The suspicion alone does not move the address. But if the holder also becomes ineligible, for example because its
	// daemon restarts, the failover skips the usual grace period.
	Suspected string
	// SilentPort is a port at which probes of the floating IP itself used to work, and fail now. It is 0 if there is
	// none. Unlike the fields above, it holds even if the address is on another machine than its holder.
	SilentPort uint16
	// Standings contains the reachability of each balancer, keyed by member ID. It omits balancers on which reachability checks
	// are turned off (`outside: false`). It also omits ineligible balancers, except those that are in FAULT but still accept
	// connections.
	Standings map[string]Standing
	// Proofs contains the up-to-date records of which probes have worked for this address, and which of them are failing now. The
	// leader writes changes to the Raft log. A record with an empty Member is to be deleted there.
	Proofs []fsm.Proof
}

// CutOffAndMoving is the value of Reach.CutOff while an address is being moved away from a holder that clients could not reach.
// The address is still reported as unreachable during the move, so that the alert is not resolved before the new holder has been
// probed.
const CutOffAndMoving = "it is moving to another balancer for that reason"

// CutOffAndMoved is the value of Reach.CutOff just after an unreachable address has been moved, until it answers on its new
// holder. It does not imply that the new holder has a fault.
const CutOffAndMoved = "it has not answered since it was moved there"

// Standing describes the reachability of one balancer: whether clients could reach a particular floating IP if that balancer held
// it. The zero value means that nothing is known.
type Standing struct {
	// Unreachable explains to the operator why clients could not reach the balancer. It is empty if no fault is known.
	Unreachable string
	// ByKernel is true if the balancer is unreachable because its kernel lacks a link, a route or an IP address. Unlike a failing
	// probe, that cannot be a false alarm.
	ByKernel bool
	// LostInterface is the one of the balancer's fsm.Interfaces that has no carrier, or had none a moment ago. It is
	// set even if all balancers have that fault.
	LostInterface string
	// LacksCarrier is true if LostInterface has had no carrier for some time, and still has none.
	LacksCarrier bool
	// ByRoute is true if the balancer is considered unreachable because its route to the clients has changed, and its traffic
	// since then suggests that the new route does not work. That conclusion may be wrong.
	ByRoute bool
	// Lossy is the "address:port" at which probes of this balancer time out although probes of another balancer succeed. It is
	// empty if there is no such port. It only causes a warning.
	Lossy string
	// Answers is true if the balancer answers probes on at least one port, with few or no timeouts.
	Answers bool
	// LosesSome is true if the balancer answers probes only intermittently, or has only just started to answer again.
	LosesSome bool
	// Inconclusive is true if there are signs that the balancer is unreachable, even if they are not yet enough to set
	// Unreachable. For example, its link or route has only just disappeared, or expected probe results are missing. Moving an
	// address to this balancer might then not help.
	Inconclusive bool
	// MayNotPreempt is true if the balancer's reachability is too uncertain for it to preempt the holder. It can still be the
	// target of a failover.
	MayNotPreempt bool
}

// evaluateReach returns a copy of view in which each address has its Reach field filled in: whether clients can reach the address
// on its holder, and whether they could reach it on the other balancers.
func evaluateReach(view View, now time.Time) View {
	view.Addresses = slices.Clone(view.Addresses)
	index := newProbeIndex(view)
	for i, addr := range view.Addresses {
		e := &reachEvaluator{View: view, index: index, records: index.records[addr.IP], address: addr, lastMove: addr.LastMove, now: now}
		primaryMove := view.Addresses[0].LastMove
		if !view.Spread && primaryMove.Code.IsReachabilityFault() {
			// Without `spread`, all floating IPs move together with the first. If the first was last moved because clients could
			// not reach its holder, treat this IP as moved for the same reason.
			e.lastMove = primaryMove
		}
		view.Addresses[i].Reach = e.evaluate()
	}
	return view
}

// evaluate determines whether clients can reach the evaluator's address on its holder, and whether they could reach it on each of
// the other balancers.
func (e *reachEvaluator) evaluate() Reach {
	addr, reach := e.address, Reach{Standings: map[string]Standing{}}
	for _, candidate := range e.Members {
		if isProbed(candidate) && candidate.watchesOutside() {
			reach.Standings[candidate.Member.ID] = e.evaluateReachability(candidate)
		}
	}
	holder, _ := e.findMember(addr.Holder)
	// Ignore the probes of the holder while the cloud reports that the address is not on it. The exception is a move to another
	// member that buoy itself has started: failing probes may be the reason for that move, and ignoring them would cancel it.
	isAway := addr.Away && (addr.Ordered == "" || addr.Ordered == addr.Holder)
	switch {
	case addr.Moving:
		reach.Proofs = e.probeRecordsWithoutFailures()
		if addr.LastMove.Next.IsReachabilityFault() {
			reach.CutOff = CutOffAndMoving
		}
	case isAway:
		reach.Proofs = e.probeRecordsWithoutFailures()
	case isProbed(holder):
		e.evaluateHolder(&reach, holder)
	default:
		// The holder cannot be probed now, for example because its daemon is restarting. Keep the Raft log's records of which
		// probes work and which fail, because a lack of results is not a recovery.
		reach.Proofs = slices.Clone(e.records)
		reach.CutOff = cmp.Or(e.lastingKernelFault(holder), e.lastingCarrierFault(holder))
		reach.Unanswered = slices.ContainsFunc(reach.Proofs, func(record fsm.Proof) bool { return record.Lost })
	}
	if addr.Away && !addr.Moving && reach.CutOff == "" {
		// The cloud reports that the address is no longer on its holder, perhaps because a person moved it off an unreachable
		// machine. Do not move it back if the holder is known to be unreachable.
		reach.CutOff = e.knownFaultOfHolder(reach.Standings[addr.Holder])
		reach.MoveMayHelp = reach.CutOff != ""
	}
	return reach
}

// knownFaultOfHolder applies when the cloud reports that the address is no longer on its holder, for example after a move by
// hand. It returns why clients could not reach the address if it were moved back, or "" if no fault is known. reachability is
// that of the holder.
func (e *reachEvaluator) knownFaultOfHolder(reachability Standing) string {
	addr := e.address
	wasUnreachable := slices.ContainsFunc(e.Doubts, func(record fsm.Doubt) bool {
		return record.IP == addr.IP && record.Failure.Symptom == fsm.SymptomSilence && record.Member == addr.Holder
	})
	// If the holder was unreachable before the address was taken off it, assume that it still is until it answers a probe: at AWS
	// it may be impossible to probe now. Do so only if the address is now on another member. If it was moved to a machine outside
	// the cluster, that move itself may have made the probes fail.
	if wasUnreachable && addr.FoundAt != "" && !reachability.Answers {
		return cmp.Or(reachability.Unreachable, "no answer before the address was moved away")
	}
	return reachability.Unreachable
}

// isProbed reports whether probes of candidate are meaningful. They are if candidate is eligible, or is in FAULT but still
// accepts connections. That happens while its HAProxy hangs, or while `buoy bridge` stands in for its HAProxy and relays the
// clients to another balancer.
func isProbed(candidate Candidate) bool {
	ok, why := Eligible(candidate)
	return ok || (why.Code == fsm.ReasonFault && candidate.Report.AcceptsClients())
}

// reachEvaluator contains the inputs for deciding whether clients can reach one floating IP on each balancer.
type reachEvaluator struct {
	View
	index *probeIndex
	// records contains the Raft log's records of which probes have worked before for the address.
	records []fsm.Proof
	address Address
	// lastMove is the last move of the address. If the address moves together with the first floating IP, and that IP was last
	// moved because clients could not reach the holder, it is the move of that IP instead.
	lastMove fsm.LastMove
	now      time.Time
}

// evaluateReachability determines whether clients could reach the floating IP if balancer held it. It uses the probes of the
// balancer's ports, and the balancer's own report of a missing link, route or IP address.
func (e *reachEvaluator) evaluateReachability(balancer Candidate) Standing {
	fault := balancer.outsideReport().FindKernelFault(e.address.IP)
	reachability := Standing{Unreachable: e.lastingKernelFault(balancer), Inconclusive: fault.Cause != ""}
	if reachability.Unreachable != "" {
		reachability.ByKernel, reachability.ByRoute = !fault.ByTraffic, fault.ByTraffic
	}
	reachability.MayNotPreempt = reachability.Inconclusive && e.hasBalancerWithoutKernelFault(fault)
	if fault.Interface != "" {
		// If all balancers lack this carrier, no move is worth it. But a move for another reason loses no client.
		reachability.LostInterface, reachability.MayNotPreempt = fault.Interface, true
		reachability.LacksCarrier, reachability.Inconclusive = fault.Lasting, !e.doAllLackCarrier()
	}
	if balancer.interfaces().IsOnOther(e.address.IP) {
		return reachability
	}
	outside := balancer.outsideReport()
	if !outside.PublicReplaced && e.index.findFamilyProbes(balancer.Member.ID, e.address.IP).answersAtAllPorts {
		// Shortcut: every port answers reliably, so looking at each port would add nothing.
		reachability.Answers = true
		return reachability
	}
	for _, port := range outside.Ports {
		e.addPortResults(&reachability, balancer, port)
	}
	// A balancer that reports no public IP address of its own cannot be probed. The address may be missing because the balancer
	// started while its public link was down. So doubt its reachability if probes of public addresses normally work in this
	// cluster.
	lacksPublicAddress := !outside.PublicReplaced && !outside.PublicAddress(e.address.IP).IsValid()
	if lacksPublicAddress && !reachability.Answers && e.hasPublicProbeWorked() { //lab:unlocated
		reachability.Inconclusive, reachability.MayNotPreempt = true, true
	}
	return reachability
}

// addPortResults updates reachability with the results of the probes of one port of balancer.
func (e *reachEvaluator) addPortResults(reachability *Standing, balancer Candidate, port uint16) {
	reachability.Lossy = cmp.Or(reachability.Lossy, e.findLossyProbe(balancer, port))
	// Clients connect to the floating IP, so an answer there overrides any result for the machine's own public address.
	if e.summarizeProbes(balancer, fsm.ProbeFloatingIP, port).good {
		reachability.Answers = true
		return
	}
	publicAddr := netip.AddrPortFrom(balancer.outsideReport().PublicAddress(e.address.IP), port)
	if balancer.outsideReport().PublicReplaced && (!publicAddr.IsValid() || e.address.Ordered == balancer.Member.ID) {
		// At AWS a floating IP replaces the machine's own public address, so the balancer cannot be probed just before and after
		// a move. Do not count the missing results as a fault, or the balancer that is receiving the IP would look unfit and the
		// move would be undone. But a balancer that lost the IP for being unreachable must not preempt until it can be probed
		// again.
		reachability.MayNotPreempt = reachability.MayNotPreempt || (!publicAddr.IsValid() && e.wasUnreachableAt(balancer))
		return
	}
	if !publicAddr.IsValid() {
		return
	}
	summary := e.summarizeProbes(balancer, fsm.ProbePublicAddress, port)
	if summary.good {
		reachability.Answers = true
		return
	}
	isSteady := func(other Candidate) bool { return e.summarizeProbes(other, fsm.ProbePublicAddress, port).steady }
	if summary.bad && slices.ContainsFunc(e.Members, isSteady) {
		reachability.Lossy = cmp.Or(reachability.Lossy, publicAddr.String())
	}
	if _, hasWorked := e.findProbeRecord(fsm.ProbePublicAddress, port); hasWorked {
		reachability.MayNotPreempt = true
		if e.hasClientsAtOtherAddress(balancer) { // Real clients reach the balancer, so it is only blocking the probes.
			return
		}
		reachability.LosesSome = reachability.LosesSome || (summary.bad && summary.answers)
		if summary.isFailing() || !summary.reported || e.ownAPIResult(balancer) == fsm.ProbeSilent {
			reachability.Inconclusive = true
		}
		activity := balancer.outsideReport().Visits[e.address.IP]
		clientsArrive := activity.OverruleProbes() || activity == fsm.VisitsOld
		if summary.isFailing() && !e.summarizeProbes(balancer, fsm.ProbeFloatingIP, port).answers && !clientsArrive {
			reachability.Unreachable = cmp.Or(reachability.Unreachable, fmt.Sprintf("no answer on port %d", port))
		}
	}
	if summary.reported && e.wasUnreachableAt(balancer) {
		reachability.MayNotPreempt = true
	}
}

// hasClientsAtOtherAddress reports whether balancer is a standby for this address, and receives new client connections on another
// floating IP of the same family. That shows that it is reachable even though its probes fail.
func (e *reachEvaluator) hasClientsAtOtherAddress(balancer Candidate) bool {
	for ip, activity := range balancer.outsideReport().Visits {
		if ip != e.address.IP && ip.Is4() == e.address.IP.Is4() && activity.OverruleProbes() && balancer.Member.ID != e.address.Holder {
			return true
		}
	}
	return false
}

// wasUnreachableAt reports whether the address's last move was away from balancer, and was made because clients could not reach
// that machine.
func (e *reachEvaluator) wasUnreachableAt(balancer Candidate) bool {
	return e.lastMove.Code == fsm.ReasonCutOff && e.lastMove.From == balancer.displayName()
}

// lastingKernelFault describes a link, route or IP address that candidate needs to serve the floating IP, and that its kernel has
// lacked for some time. It returns "" if nothing is missing. It also returns "" if every balancer reports such a fault, because
// the network may be designed that way. A changed route that real traffic suggests is broken is returned even then.
func (e *reachEvaluator) lastingKernelFault(candidate Candidate) string {
	fault := candidate.outsideReport().FindKernelFault(e.address.IP)
	if fault.Lasting && (fault.ByTraffic || e.hasBalancerWithoutKernelFault(fault)) {
		return fault.Cause
	}
	return ""
}

// lastingCarrierFault describes that the floating IP's own interface on candidate has had no carrier for some time,
// even if that is so on every balancer. It returns "" otherwise, and always for a member without fsm.Interfaces.
func (e *reachEvaluator) lastingCarrierFault(candidate Candidate) string {
	if fault := candidate.outsideReport().FindKernelFault(e.address.IP); fault.Lasting && fault.Interface != "" {
		return fault.Cause
	}
	return ""
}

// doAllLackCarrier reports whether each balancer whose carrier counts has a lastingCarrierFault, as when a switch is
// off.
func (e *reachEvaluator) doAllLackCarrier() bool {
	return !slices.ContainsFunc(e.Members, func(candidate Candidate) bool {
		return e.doesCarrierCount(candidate) && e.lastingCarrierFault(candidate) == ""
	})
}

// doesCarrierCount reports whether candidate has the floating IP or could get it, and reports its carriers.
func (e *reachEvaluator) doesCarrierCount(candidate Candidate) bool {
	return candidate.isWatchingBalancer() && (candidate.Member.ID == e.address.Holder || isProbed(candidate))
}

// hasBalancerWithoutKernelFault reports whether some balancer shows that fault is not common to all.
func (e *reachEvaluator) hasBalancerWithoutKernelFault(fault fsm.KernelFault) bool {
	return slices.ContainsFunc(e.Members, func(candidate Candidate) bool {
		counts := candidate.isWatchingBalancer() && (fault.Interface == "" || e.doesCarrierCount(candidate))
		return counts && candidate.outsideReport().FindKernelFault(e.address.IP).Cause == ""
	})
}

// hasPublicProbeWorked reports whether the Raft log records that a probe of some balancer's own public address has worked.
func (e *reachEvaluator) hasPublicProbeWorked() bool {
	return slices.ContainsFunc(e.records, func(record fsm.Proof) bool { return record.Kind == fsm.ProbePublicAddress })
}

// CutOff reports whether clients cannot reach the member id, as the holder of an address or as a standby. Its public network is
// then broken, so it probably cannot reach the cloud's API either. The View must come from a Decision.
func (v View) CutOff(id string) bool {
	return slices.ContainsFunc(v.Addresses, func(addr Address) bool {
		unreachableAsHolder := addr.Holder == id && !addr.Moving && addr.Reach.CutOff != ""
		return unreachableAsHolder || addr.Reach.Standings[id].Unreachable != ""
	})
}
