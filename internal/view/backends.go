package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// AddVerdicts adds what the clients of each address get. The verdicts are in the order of Addresses. Call it before Complete.
func (s *Status) AddVerdicts(verdicts []placement.Verdict) {
	for i, v := range verdicts {
		if holder, _ := s.Member(s.Addresses[i].Holder); holder.RaftID != v.Holder {
			continue // The cloud has shown the address at another machine than the verdict is about.
		}
		s.Addresses[i].Verdict, s.Addresses[i].ServedBy = v, v.Alternative
		for j := range s.Members {
			m := &s.Members[j]
			if m.RaftID == v.Holder && v.Rank > 0 {
				m.EffectivePriority = v.Rank
			}
			if len(m.Lacks) == 0 {
				m.Lacks = FirstNames(v.Lacking[m.RaftID])
			}
		}
	}
}

// FirstNames returns the first fsm.MaxNames names, which is as many backends as the status shows.
func FirstNames(names []string) []string { return names[:min(len(names), fsm.MaxNames)] }

func formatNames(names []string) string { return fsm.ListNames(names, len(names)) }

// clientErrorsFinding returns the problem that the clients of ip get errors. It also says why the address stays at its
// holder.
func (s Status) clientErrorsFinding(ip Address, holder Member) Finding {
	v := ip.Verdict
	fact := fmt.Sprintf("%s is on %s, which %s", ip.IP, holder.ID, describeErrors(v))
	advice := adviseOnErrors(v, holder)
	switch {
	case ip.Moving != nil:
		fact += ", so it is moving to " + ip.Moving.To
		advice = remedy.Advice{}
	case ip.Wait != nil && ip.Wait.Until != nil:
		fact += ". For now " + s.describeWait(ip)
		advice = s.offerTransfer(advice, ", or %s moves it now", ip)
	case v.Alternative != "":
		fact, advice = s.addAlternative(fact, advice, ip, holder)
	case v.NoServer:
		fact = fmt.Sprintf("%s is on %s, but no balancer has a working server behind it", ip.IP, holder.ID)
	}
	return NewFinding(NoServer, fact).WithAdvice(advice).About(holder.ID).At(ip.IP)
}

// describeErrors returns why the clients of a holder get errors, as the end of a sentence about that holder.
func describeErrors(v placement.Verdict) string {
	switch {
	case v.Dead:
		return "has no working HAProxy"
	case v.NoServer:
		return "has no working server behind it"
	}
	var faults, ports, backends []string
	for _, b := range v.Failing {
		if b.Port {
			ports = append(ports, b.Name)
		} else {
			backends = append(backends, b.Name)
		}
	}
	if v.Stopped {
		faults = append(faults, "finds no backend for any request")
	}
	if v.Starved && len(backends) == 0 {
		faults = append(faults, "has stopped getting good answers from its servers")
	}
	if len(ports) > 0 {
		faults = append(faults, "does not listen at "+formatNames(ports))
	}
	if len(backends) > 0 {
		faults = append(faults, "has no working server for "+formatNames(backends))
	}
	return strings.Join(faults, " and ") + ", and its clients get errors"
}

// adviseOnErrors returns what to do on a holder whose clients get errors. v.ClientsGetErrors must be true.
func adviseOnErrors(v placement.Verdict, holder Member) remedy.Advice {
	switch {
	case v.Dead:
		return remedy.Advise("repair HAProxy on %s: %s there says how", holder.ID, remedy.Doctor)
	case v.NoServer:
		return remedy.Advise("start these servers")
	case v.Stopped:
		return remedy.Advise("correct the use_backend rules and their maps in haproxy.cfg on %s", holder.ID)
	case len(v.Failing) == 0:
		return remedy.Advise("see in the log of HAProxy on %s whether servers send 5xx, or a rule denies requests", holder.ID)
	case v.Failing[0].Port:
		return remedy.Advise("correct the bind lines in haproxy.cfg on %s, or ports in buoy.yaml", holder.ID)
	}
	return remedy.Advise("start one")
}

// addAlternative returns fact and advice, extended by the standby that serves what the clients of ip miss, and by the reason
// why the address does not move to that standby.
func (s Status) addAlternative(fact string, advice remedy.Advice, ip Address, holder Member) (string, remedy.Advice) {
	v := ip.Verdict
	if v.NoServer {
		fact += ", and " + v.Alternative + " has"
	} else {
		fact += ". " + v.Alternative + " serves them"
	}
	moveNow := remedy.Advise("%s moves it now", s.formatTransferCommand(ip, v.Alternative))
	// A check that only warns leaves the move to the priorities. Any other check moves the address when no server is left.
	aboutToMove := v.NoServer &&
		!slices.ContainsFunc(holder.Report.Checks, func(c fsm.Check) bool { return c.AllServersDown && c.Warn })
	switch code := v.Reason.Code; {
	case s.Paused != nil: // The pause has a warning of its own.
		return fact, remedy.Advice{}
	case code == fsm.ReasonLacks, code == fsm.ReasonMayNotBeReached:
		return fact + ", but " + strings.ReplaceAll(v.Reason.String(), ";", ", and"), advice
	case code == fsm.ReasonExcused:
		return fact + ", but " + v.Reason.String(), advice.Append(", or %s", moveNow)
	case aboutToMove:
		return fact, remedy.Advice{}
	case !v.Outranks:
		setting, better := explainPriorities(holder, v)
		return fact + ": " + setting, moveNow.Append(", and %s does so next time", better)
	case code == fsm.ReasonMayNotHelp:
		return fact + ", but " + strings.ReplaceAll(v.Reason.String(), ";", ", and"), moveNow
	}
	return fact, remedy.Advice{} // The address is about to move.
}

// explainPriorities returns which setting keeps an address at its holder although a standby would serve better, and which
// setting would move it.
func explainPriorities(holder Member, v placement.Verdict) (setting, better string) {
	if holder.Priority == fsm.OwnerPriority {
		return "priority 255 keeps it there", "a lower priority for " + holder.ID
	}
	check := "the check of HAProxy on " + holder.ID
	basePriority := holder.Report.Priority
	weight := 0
	if service := holder.Report.Service; service != nil {
		weight = service.SoftWeight
	}
	i := slices.IndexFunc(holder.Report.Checks, func(c fsm.Check) bool { return c.Warn && (c.AllServersDown || !c.OK) })
	if i >= 0 { // The holder has lowered its own priority.
		lowering := holder.Report.Checks[i]
		check = fmt.Sprintf("the check %s of %s", lowering.Name, holder.ID)
		weight = cmp.Or(weight, lowering.Weight)
		basePriority -= weight
	}
	needed := max(min(v.Reason.Rank-basePriority-1, -1), -fsm.MaxPriority+1)
	setting = fmt.Sprintf("priority %d and soft_weight %d keep it there, above the %d of %s",
		basePriority, weight, v.Reason.Rank, v.Alternative)
	return setting, fmt.Sprintf("soft_weight: %d in %s", needed, check)
}

// backendFindings returns the warnings about the backends of the holders, and about what the standbys lack.
func (s Status) backendFindings() (found []Finding) {
	add := func(member, fact, todo string) {
		f := NewFinding(Backends, fact).Advise("%s", todo).About(member)
		if !slices.ContainsFunc(found, f.HasSameText) { // Several addresses may have the same holder.
			found = append(found, f)
		}
	}
	for _, ip := range s.Addresses {
		v := ip.Verdict
		if len(v.OnBackup) > 0 {
			add(ip.Holder, fmt.Sprintf("%s is on %s, where only backup servers answer for %s", ip.IP, ip.Holder, formatNames(v.OnBackup)),
				"start the others")
		}
		if len(v.Errors) > 0 && !v.NoServer {
			add(ip.Holder, fmt.Sprintf("requests for %s fail on %s", formatNames(v.Errors), ip.Holder),
				"if clients need that, start its servers")
		}
		_, portsChanged := s.findFinding(ip.Holder, PortsChanged)
		if len(v.NeverOpen) > 0 && !portsChanged {
			add(ip.Holder, fmt.Sprintf("nothing listens at %s on %s", formatNames(v.NeverOpen), ip.Holder),
				"add a bind line to haproxy.cfg, or correct ports in buoy.yaml")
		}
		for _, m := range s.Members {
			if lacking := v.Lacking[m.RaftID]; len(lacking) > 0 {
				add(m.ID, fmt.Sprintf("%s could not serve %s, which clients use on %s", m.ID, formatNames(lacking), ip.Holder),
					fmt.Sprintf("compare haproxy.cfg and the state of the servers on %s with those on %s", m.ID, ip.Holder))
			}
		}
	}
	return found
}
