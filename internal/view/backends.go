package view

import (
	"cmp"
	"fmt"
	"slices"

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
			if m.RaftID == v.Holder && v.Hang != nil {
				m.showHang(*v.Hang)
			}
			if len(m.Lacks) == 0 {
				m.Lacks = FirstNames(v.Lacking[m.RaftID])
			}
		}
	}
}

// showHang marks the check that has timed out as failing in the status. The report of m has that check as passing, because the
// decision treats it so while the address waits.
func (m *Member) showHang(hang fsm.Check) {
	if i := slices.IndexFunc(m.Checks, func(c Check) bool { return c.Name == hang.Name }); i >= 0 {
		m.Checks[i].OK, m.Checks[i].Cause = false, hang.Cause
	}
	m.hang = &hang
}

// FirstNames returns the first fsm.MaxNames names, which is as many backends as the status shows.
func FirstNames(names []string) []string { return names[:min(len(names), fsm.MaxNames)] }

// clientErrorsFinding returns why the clients of a holder whose HAProxy runs get errors.
func (s Status) clientErrorsFinding(v placement.Verdict, m Member) Finding {
	var ports, endpoints, down, failing []string
	for _, b := range v.Failing {
		switch {
		case b.IsPartlyOpen():
			endpoints = append(endpoints, b.Name+" of "+b.ClosedAt.String())
		case b.Port:
			ports = append(ports, b.Name)
		case b.State == fsm.BackendBroken && !b.Observed:
			down = append(down, b.Name)
		default:
			failing = append(failing, b.Name)
		}
	}
	newFinding := func(cause Cause, format string, args ...any) Finding {
		return NewSharedFinding(NoServer, m.ID, format, args...).Because(cause)
	}
	adviceReadLog := remedy.Advise("look in HAProxy's log there for timeouts, overloaded servers, and rules that deny requests")
	everywhere, isEverywhere := s.serversDownEverywhereFinding(m, down)
	switch {
	case isEverywhere && len(ports)+len(endpoints) == 0 && !v.Stopped:
		return everywhere
	case v.NoServer:
		return DescribeCheck(m.ID, fsm.Check{Cause: fsm.CauseNoBackends, Missing: m.Report.WorstCheck().Missing}).withCode(NoServer)
	case v.Stopped:
		return newFinding("no backend", "HAProxy finds no backend for any request on {subject}").
			Advise("correct the use_backend rules and their maps in haproxy.cfg there")
	case len(ports) > 0 && isBusy(m.Report, ports[0]): // buoy.yaml does not list this port.
		return newFinding("ports closed", "HAProxy does not listen at %s on {subject}", fsm.ListBackends(ports)).
			Advise("correct the bind lines in haproxy.cfg there. " +
				"If the port is retired, remove its bind on each balancer")
	case len(ports) > 0:
		return newFinding("ports closed", "HAProxy does not listen at %s on {subject}", fsm.ListBackends(ports)).
			Advise("correct the bind lines in haproxy.cfg there. If the port is retired, correct ports in buoy.yaml on each balancer: %s", remedy.Setup)
	case len(endpoints) > 0:
		closed := fsm.ListNames(endpoints, len(endpoints))
		return newFinding("ports closed", "HAProxy does not listen at %s on {subject}", closed).
			Advise("correct the bind lines in haproxy.cfg there. " +
				"If the service has left that address, remove its bind on each balancer")
	case len(down) > 0:
		return newFinding("servers down", "HAProxy on {subject} has no working server for %s", fsm.ListBackends(down)).WithAdvice(adviceStartServers)
	case len(failing) > 0:
		return newFinding("requests fail", "all requests for %s fail on {subject}", fsm.ListBackends(failing)).WithAdvice(adviceReadLog)
	}
	return newFinding("errors", "requests to {subject} get errors instead of the usual responses").WithAdvice(adviceReadLog)
}

// isBusy reports whether the port with this name is among the report's BusyPorts.
func isBusy(report fsm.Report, name string) bool {
	return slices.ContainsFunc(report.BusyPorts, func(port uint16) bool { return fsm.PortName(port) == name })
}

// explainAlternative returns f with the reason why ip does not move to the standby that could serve the failing requests.
func (s Status) explainAlternative(f Finding, ip Address, holder Member) Finding {
	v := ip.Verdict
	// A check that only warns leaves the move to the priorities. Any other check moves the address when no server is left.
	aboutToMove := v.NoServer &&
		!slices.ContainsFunc(holder.Report.Checks, func(c fsm.Check) bool { return c.AllServersDown && c.Warn })
	switch code := v.Reason.Code; {
	case code == fsm.ReasonLacks, code == fsm.ReasonMayNotBeReached:
		return f.AddSentence("%s. The address therefore stays", v.Reason)
	case code == fsm.ReasonExcused, code == fsm.ReasonMayNotHelp && v.Outranks:
		return s.offerTransfer(f.AddSentence("%s", s.capitalize(v.Reason.String())), ip, v.Alternative)
	case aboutToMove, v.Outranks:
		return f.AddSentence("The address is about to move to %s", v.Alternative)
	}
	f = s.offerTransfer(f.AddSentence("%s could serve these requests, but %s still has the higher priority", v.Alternative, holder.ID), ip, v.Alternative)
	return f.WithAdvice(f.Advice().Append(". To fail over automatically next time, %s", adviseOnPriority(holder, v.Reason.Rank)))
}

// adviseOnPriority returns which setting would let a standby of this rank take over when a backend fails on the holder.
func adviseOnPriority(holder Member, rank int) string {
	if holder.Priority == fsm.OwnerPriority {
		return "give " + holder.ID + " a priority below 255"
	}
	check, basePriority := "of HAProxy", holder.Report.Priority
	i := slices.IndexFunc(holder.Report.Checks, func(c fsm.Check) bool { return c.Warn && (c.AllServersDown || !c.OK) })
	if i >= 0 { // The holder has lowered its own priority.
		lowering := holder.Report.Checks[i]
		check = lowering.Name
		basePriority -= cmp.Or(cmp.Or(holder.Report.Service, &fsm.Service{}).SoftWeight, lowering.Weight)
	}
	needed := max(min(rank-basePriority-1, -1), -fsm.MaxPriority+1)
	return fmt.Sprintf("set soft_weight: %d in the check %s on %s", needed, check, holder.ID)
}

// backendFindings returns the warnings about the backends of the holders, and about what the standbys lack.
func (s Status) backendFindings() (found []Finding) {
	add := func(member string, cause Cause, format string, names []string, todo string) {
		f := NewSharedFinding(Backends, member, format, fsm.ListBackends(names)).Because(cause).Advise("%s", todo)
		if m, _ := s.Member(member); !s.Holds(m) {
			f.Topic = TopicServers // The fault that has moved an address lasts.
		}
		if !slices.ContainsFunc(found, f.IsSame) { // Several addresses may have the same holder.
			found = append(found, f)
		}
	}
	for _, ip := range s.Addresses {
		v := ip.Verdict
		if len(v.OnBackup) > 0 {
			add(ip.Holder, "backup", "only backup servers answer for %s on {subject}", v.OnBackup, "start the regular servers")
		}
		if len(v.Errors) > 0 && !v.NoServer {
			add(ip.Holder, "some errors", "some requests for %s fail on {subject}", v.Errors,
				"check whether the servers are down, overloaded or timing out")
		}
		_, portsChanged := s.findFinding(ip.Holder, PortsChanged)
		if len(v.NeverOpen) > 0 && !portsChanged {
			add(ip.Holder, "never open", "nothing listens at %s on {subject}", v.NeverOpen,
				"add a bind line to haproxy.cfg, or correct ports in buoy.yaml")
		}
		for _, m := range s.Members {
			lacking := v.Lacking[m.RaftID]
			if m.Report.Certificate() == fsm.CertificateExpired { // The member's own warning says why it cannot serve this port.
				lacking = slices.DeleteFunc(slices.Clone(lacking), func(name string) bool { return name == fsm.HTTPSPort })
			}
			if len(lacking) > 0 {
				add(m.ID, "lacks", "{subject} cannot serve %s, which clients use", lacking,
					fmt.Sprintf("compare haproxy.cfg and the state of the servers there with those on %s", ip.Holder))
			}
		}
	}
	return found
}
