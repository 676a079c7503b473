package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file chooses the standby that would serve a failing holder's clients soonest, and says what is wrong with the
// standbys if none is ready.

// effort orders repairs by how long they take, the quickest first.
type effort int

const (
	effortCommand effort = iota // one known command on a machine that runs
	effortStart                 // a daemon was stopped, and perhaps its machine too
	effortSearch                // the cause must be found on a machine that runs
	effortMachine               // the machine does not answer
	effortNone                  // no repair helps
)

// estimateRepair returns the effort of ending the fault f.
func estimateRepair(f view.Finding) effort {
	switch {
	case f.Repair == view.RepairStartHAProxy, f.Repair == view.RepairRestartHAProxy:
		return effortCommand
	case f.Cause == causeStopped:
		return effortStart
	case f.Topic == view.TopicContact:
		return effortMachine
	case f.Remedy == "":
		return effortNone
	}
	return effortSearch
}

// addStandby sets the standby of way, and adds an obstacle unless that standby is ready for ip. It returns all standbys
// that would serve the clients as they are, best first.
func (o *outage) addStandby(way *escape, ip view.Address) (working []view.Member) {
	var faults, drains []view.Finding
	way.effort = effortNone
	for _, m := range o.rankStandbys(ip) {
		way.hasEligibleStandby = way.hasEligibleStandby || (m.Eligible && o.room.fits(m, ip))
		if m.Drain != nil {
			drains = append(drains, view.NewSharedFinding(view.NoSpare, m.ID, "{subject} [is|are] drained"))
		}
		fault, hasFault := o.findStandbyFault(m, ip)
		if !hasFault {
			working = append(working, m)
			continue
		}
		faults = append(faults, fault)
		// Without a leader, the return of the silent members is a step of its own.
		if needed := estimateRepair(fault); needed < way.effort && o.Raft.Leader != "" {
			way.standby, way.repair, way.effort = m, o.adviseOnRepair(fault), needed
		}
	}
	if len(working) > 0 {
		way.standby, way.repair = working[0], remedy.Advice{}
	}
	isReady := len(working) > 0 && working[0].Drain == nil
	if isReady || (len(working) == 0 && o.Raft.Leader == "") || len(way.movingTo) > 0 {
		return working
	}
	sentence := "No other member can take the address"
	switch {
	case ip.Holder == "":
		sentence = "No member can take the address"
	case way.hasEligibleStandby:
		sentence = "No standby is ready to serve the clients"
	}
	if all := slices.Concat(drains, faults); len(all) > 0 {
		sentence += ": " + listStatements(all)
	}
	if ip.Holder != "" && way.hasEligibleStandby && len(working) == 0 && o.Paused == nil {
		way.poorStandbys = sentence // Placement may move the address to such a member all the same.
	} else {
		way.obstacles = append(way.obstacles, sentence)
	}
	return working
}

// rankStandbys returns the balancers other than the holder of ip, best first. Drained members come last, and before
// them those for which the cloud has refused ip. Without a leader's ranking, this node comes first.
func (s *Facts) rankStandbys(ip view.Address) []view.Member {
	facts := s.OfAddress(ip.IP)
	ranking := slices.Concat([]string{facts.Verdict.Alternative}, cmp.Or(ip.Succession, &view.Succession{}).Ranking,
		s.Successors, []string{s.Self})
	rank := func(m view.Member) int {
		position := slices.Index(ranking, m.ID)
		if position < 0 {
			position = len(ranking)
		}
		_, wasRefused := facts.refused[s.OfMember(m.ID).RaftID]
		isDeclined := facts.IsDeclined && ip.Moving != nil && ip.Moving.To == m.ID
		switch step := len(ranking) + 1; {
		case m.Drain != nil:
			return position + 2*step
		case wasRefused, isDeclined:
			return position + step
		}
		return position
	}
	standbys := slices.DeleteFunc(slices.Clone(s.Members), func(m view.Member) bool {
		return m.ID == ip.Holder || m.State == view.StateWitness || m.Role == fsm.RoleWitness
	})
	slices.SortStableFunc(standbys, func(a, b view.Member) int { return rank(a) - rank(b) })
	return standbys
}

// findStandbyFault returns why the standby m would not serve the clients of ip, apart from a drain. The finding has a
// remedy unless no repair helps.
func (o *outage) findStandbyFault(m view.Member, ip view.Address) (view.Finding, bool) {
	facts := o.OfMember(m.ID)
	report := facts.Report
	holder, _ := o.Member(ip.Holder)
	failsRequests := func(c fsm.Check) bool {
		return needsAttention(c) && (c.Cause == fsm.CauseNoBackends || c.Cause == fsm.CauseOnlyErrors)
	}
	isBrokenHere := func(failing fsm.Backend) bool {
		here, _ := cmp.Or(report.Service, &fsm.Service{}).FindBackend(failing.Name)
		return here.State == fsm.BackendBroken
	}
	switch {
	case !o.room.fits(m, ip):
		const format = "{subject} [has|have] as many addresses as [its machine|their machines] can have"
		return view.NewSharedFinding(view.NoSpare, m.ID, format).Because("full"), true
	case m.State == view.StateUnreachable:
		return newSilentMemberFinding(m.ID, m.Off || facts.ReasonCode == fsm.ReasonStopped), true
	case report.Health == fsm.HealthFault, m.ClientsFail && !facts.hasNoServer():
		return o.findCauseOfFault(m), true
	case facts.hasNoServer(), slices.ContainsFunc(report.Checks, failsRequests):
		return DescribeCheck(m.ID, fsm.Check{Cause: fsm.CauseNoBackends}), true
	case m.Drain == nil && (m.State == view.StateFault || m.Reason != ""):
		return o.adviseOnIneligible(m), true
	case len(m.NoCarrier) > 0:
		return noCarrierFinding(view.PubliclyUnreachable, m, m.NoCarrier...), true
	case m.PublicFault != "":
		return o.unreachableFinding(m), true
	case report.Certificate() == fsm.CertificateExpired,
		slices.ContainsFunc(o.OfAddress(ip.IP).Verdict.Failing, isBrokenHere):
		return view.NewSharedFinding(view.Backends, m.ID, "{subject} would fail the clients too"), true
	case m.PortFails, len(m.Lacks) > 0 && holder.State != view.StateUnreachable: // A lost holder serves even less.
		return view.NewSharedFinding(view.Backends, m.ID, "{subject} cannot serve all that clients use").
			Advise("check haproxy.cfg, and the state of the servers there"), true
	}
	return view.Finding{}, false
}

// listStatements returns what the findings say as part of a sentence. It says a fault of several members once.
func listStatements(found []view.Finding) string {
	var statements []string
	for _, notice := range (view.Status{Problems: found}).Notices() {
		statement := notice.Statement
		if notice.Output != "" && notice.Code == view.Ineligible {
			statement += " (" + notice.Output + ")"
		}
		statements = append(statements, statement)
	}
	return strings.Join(statements, ", and ")
}
