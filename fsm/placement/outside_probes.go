package placement

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// probeSummary combines the results that all members report for the same probe of one balancer. An answer is always believed. A
// failure is believed only if it cannot be blamed on the member that sent the probe (see trustsBadResult).
type probeSummary struct {
	// reported is true if any member has a result for the probe. A member that only votes (a witness) counts only if its own
	// public network is known to work.
	reported bool
	// answers is true if any member gets answers, even if some of its probes time out.
	answers bool
	// good is true if any member gets answers and few or none of its probes time out.
	good bool
	// steady is true if any member gets answers so reliably that the probe can be recorded as working (fsm.Proof).
	steady bool
	// unanswered is true if a member gets no answer at all, and the failure cannot be blamed on that member.
	unanswered bool
	// bad is true if a member's probes time out repeatedly or always, and the failure cannot be blamed on that member.
	bad bool
	// proberFails is true if a failed probe is explained by a known network fault of the member that sent it.
	proberFails bool
}

// isFailing reports whether no member gets an answer to the probe, and at least one of these failures is attributed to the probed
// balancer.
func (s probeSummary) isFailing() bool { return s.unanswered && !s.answers }

// summarizeProbes combines all members' results for the probe of the balancer target with this kind and port.
func (e *reachEvaluator) summarizeProbes(target Candidate, kind fsm.ProbeKind, port uint16) (summary probeSummary) {
	for _, probe := range e.index.findProbes(target.Member.ID, kind, port, e.address.IP) {
		if kind == fsm.ProbeFloatingIP && e.address.Away && probe.Result != fsm.ProbeSilent {
			// The cloud reports that the floating IP is no longer assigned to target, so the answer came from another machine.
			continue
		}
		prober := probe.prober
		summary.reported = summary.reported || prober.Member.Role == fsm.RoleBalancer || e.isConnected(*prober)
		summary.answers = summary.answers || probe.Result != fsm.ProbeSilent
		summary.steady = summary.steady || probe.Result == fsm.ProbeSteady
		if probe.Result == fsm.ProbeSteady || probe.Result == fsm.ProbeAnswered {
			summary.good = true
		} else if e.trustsBadResult(*prober, target, kind) { //lab:believed
			summary.bad = true
			summary.unanswered = summary.unanswered || probe.Result == fsm.ProbeSilent
		} else if e.ownAPIResult(*prober) == fsm.ProbeSilent || e.lastingKernelFault(*prober) != "" {
			summary.proberFails = true
		}
	}
	return summary
}

// findLossyProbe returns the "address:port" at which balancer answers only some of another member's probes, or "" if there is
// none. The loss could also be the probing member's fault. It therefore counts only if that member gets reliable answers from
// another balancer, and no third member reports such losses when probing that member.
func (e *reachEvaluator) findLossyProbe(balancer Candidate, port uint16) string {
	if len(e.index.members[balancer.Member.ID].lossReportedBy) == 0 {
		return ""
	}
	isOther := func(id string) bool { return id != balancer.Member.ID }
	for _, kind := range []fsm.ProbeKind{fsm.ProbeFloatingIP, fsm.ProbePublicAddress} {
		for _, probe := range e.index.findProbes(balancer.Member.ID, kind, port, e.address.IP) {
			prober := e.index.members[probe.prober.Member.ID]
			isProberHealthy := !slices.ContainsFunc(prober.lossReportedBy, isOther) && slices.ContainsFunc(prober.steadyTargets, isOther)
			if probe.Result == fsm.ProbeLossy && isProberHealthy {
				return netip.AddrPortFrom(probe.IP, port).String()
			}
		}
	}
	return ""
}

// trustsBadResult reports whether a failed probe that prober sent should be blamed on target. The alternatives are a fault in the
// prober's own network and, for a probe of the cloud's API, an outage of that API.
func (e *reachEvaluator) trustsBadResult(prober, target Candidate, kind fsm.ProbeKind) bool {
	if kind != fsm.ProbeAPIFromFloatingIP {
		return e.isConnected(prober) || !e.isConnected(target)
	}
	// The holder cannot connect from the floating IP to the cloud's API. That counts against the holder if it can connect from
	// its own address. If it cannot do that either, a firewall may merely forbid its outgoing connections, so the failure counts
	// only if another member reaches the API and the holder also answers no probes.
	return e.reachesAPI(target) || (slices.ContainsFunc(e.Members, e.reachesAPI) && !e.answersMembers(target))
}

// isConnected reports whether the public network of candidate is known to work: it has no lasting lack of a link, route or
// address, and it reaches the cloud's API, answers probes, or gets answers to its own probes.
func (e *reachEvaluator) isConnected(candidate Candidate) bool {
	if e.lastingKernelFault(candidate) != "" {
		return false
	}
	getsAnswers := e.index.findFamilyProbes(candidate.Member.ID, e.address.IP).getsAnswers
	return e.reachesAPI(candidate) || e.answersMembers(candidate) || getsAnswers
}

// answersMembers reports whether candidate answers the probes of at least one other member.
func (e *reachEvaluator) answersMembers(candidate Candidate) bool {
	return e.index.findFamilyProbes(candidate.Member.ID, e.address.IP).answersMembers
}

// reachesAPI reports whether candidate can connect to the cloud's API from its own public address. A member reports that only
// after several successful connections in a row.
func (e *reachEvaluator) reachesAPI(candidate Candidate) bool {
	return e.ownAPIResult(candidate) == fsm.ProbeAnswered
}

// ownAPIResult returns the result of the test connections from the own public address of candidate to the cloud's API, or "" if
// candidate has reported none.
func (e *reachEvaluator) ownAPIResult(candidate Candidate) fsm.ProbeResult {
	return e.index.findFamilyProbes(candidate.Member.ID, e.address.IP).api
}

// floatingIPAnswers reports whether any member's probe of the floating IP is answered, on any of the holder's client ports.
func (e *reachEvaluator) floatingIPAnswers(holder Candidate) bool {
	return slices.ContainsFunc(holder.outsideReport().Ports, func(port uint16) bool {
		return e.summarizeProbes(holder, fsm.ProbeFloatingIP, port).answers
	})
}

// findProbeRecord returns the Raft log's record that the probe with this kind and port has worked before for the address. If
// there is no such record, it returns a new record with an empty Member, and found is false.
func (e *reachEvaluator) findProbeRecord(kind fsm.ProbeKind, port uint16) (record fsm.Proof, found bool) {
	record = fsm.Proof{IP: e.address.IP, Kind: kind, Port: port}
	if i := slices.IndexFunc(e.records, record.IsSameProbe); i >= 0 {
		return e.records[i], true
	}
	return record, false
}

// outsideReport returns the member's report on the network path between clients and balancers: its probe results, and any link,
// route or address that its machine lacks. The result is empty if the member does not answer the leader, because its last report
// is then out of date.
func (c Candidate) outsideReport() fsm.Outside {
	if !c.watchesOutside() {
		return fsm.Outside{}
	}
	return *c.Report.Outside
}

// interfaces returns the member's fsm.Interfaces, or nil if it has none.
func (c Candidate) interfaces() *fsm.Interfaces {
	if c.Report == nil {
		return nil
	}
	return c.Report.Interfaces
}

func (c Candidate) isWatchingBalancer() bool {
	return c.Member.Role == fsm.RoleBalancer && c.watchesOutside()
}

// watchesOutside reports whether there is a current report from the member on the network path between clients and balancers.
// There is none if the member has `outside: false`, or does not answer the leader.
func (c Candidate) watchesOutside() bool {
	return c.Reachable && c.Report != nil && c.Report.Outside != nil
}
