package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
)

// AddVerdicts adds what the clients of each address get. The verdicts are in the order of Addresses. Call it before Complete.
func (s *Status) AddVerdicts(verdicts []fsm.Verdict) {
	for i, v := range verdicts {
		if holder, _ := s.Member(s.Addresses[i].Holder); holder.RaftID != v.Holder {
			continue // the cloud has shown the address elsewhere
		}
		s.Addresses[i].Verdict = v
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

// FirstNames returns as many names of backends as the status shows.
func FirstNames(names []string) []string { return names[:min(len(names), fsm.MaxNames)] }

func listNames(names []string) string { return fsm.ListNames(names, len(names)) }

// clientErrors returns the problem that the clients of ip get errors, with what keeps the address at its holder.
func (s Status) clientErrors(ip Address, holder Member) Finding {
	v := ip.Verdict
	fact, remedy := fmt.Sprintf("%s is on %s, which %s", ip.IP, holder.ID, describeErrors(v)), repairErrors(v, holder)
	switch {
	case ip.Moving != nil:
		fact, remedy = fact+", so it is moving to "+ip.Moving.To, ""
	case v.Alternative != "":
		fact, remedy = s.addAlternative(fact, remedy, ip, holder)
	case v.NoServer:
		fact = fmt.Sprintf("%s is on %s, but no balancer has a working server behind it", ip.IP, holder.ID)
	}
	return Degraded(NoServer, fact, remedy).About(holder.ID).At(ip.IP)
}

// describeErrors returns what is wrong with a holder whose Verdict is red, as the end of a sentence about that holder.
func describeErrors(v fsm.Verdict) string {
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
	if len(ports) > 0 {
		faults = append(faults, "does not listen at "+listNames(ports))
	}
	if len(backends) > 0 {
		faults = append(faults, "has no working server for "+listNames(backends))
	}
	return strings.Join(faults, " and ") + ", and its clients get errors"
}

// repairErrors returns what to do on a holder whose Verdict is red.
func repairErrors(v fsm.Verdict, holder Member) string {
	switch {
	case v.Dead:
		return fmt.Sprintf("repair HAProxy on %s: \"sudo buoy doctor\" there says how", holder.ID)
	case v.NoServer:
		return "start these servers"
	case v.Stopped:
		return "correct the use_backend rules and their maps in haproxy.cfg on " + holder.ID
	case v.Failing[0].Port:
		return "correct the bind lines in haproxy.cfg on " + holder.ID + ", or ports in buoy.yaml"
	}
	return "start one"
}

// addAlternative adds to a fact and its remedy that a standby serves what the clients of ip miss, and why the address does not
// move there.
func (s Status) addAlternative(fact, remedy string, ip Address, holder Member) (string, string) {
	v := ip.Verdict
	if v.NoServer {
		fact += ", and " + v.Alternative + " has"
	} else {
		fact += ". " + v.Alternative + " serves them"
	}
	moveNow := s.transfer(ip, v.Alternative) + " moves it now"
	unweighed := v.NoServer && !slices.ContainsFunc(holder.Report.Checks, func(c fsm.Check) bool { return c.AllServersDown && c.Warn })
	switch code := v.Reason.Code; {
	case s.Paused != nil: // there is a warning
		return fact, ""
	case code == fsm.ReasonLacks:
		return fact + ", but " + v.Reason.String(), remedy
	case code == fsm.ReasonExcused, code == fsm.ReasonFailedTrial, code == fsm.ReasonOnTrial:
		return fact + ", but " + v.Reason.String(), remedy + ", or " + moveNow
	case unweighed: // it is about to move
		return fact, ""
	case !v.Outranks:
		setting, advice := explainPriorities(holder, v)
		return fact + ": " + setting, moveNow + ", and " + advice + " does so next time"
	case code == fsm.ReasonDamped, code == fsm.ReasonRefused, code == fsm.ReasonMayNotHelp:
		return fact + ", but " + strings.ReplaceAll(v.Reason.String(), ";", ", and"), moveNow
	}
	return fact, "" // it is about to move
}

// explainPriorities returns which setting keeps an address at its holder although a standby would serve better, and which
// setting would move it.
func explainPriorities(holder Member, v fsm.Verdict) (setting, advice string) {
	if holder.Priority == fsm.OwnerPriority {
		return "priority 255 keeps it there", "a lower priority for " + holder.ID
	}
	check, weight, without := "the check of HAProxy on "+holder.ID, 0, holder.Report.Priority
	if service := holder.Report.Service; service != nil {
		weight = service.SoftWeight
	}
	if i := slices.IndexFunc(holder.Report.Checks, func(c fsm.Check) bool { return c.Warn && (c.AllServersDown || !c.OK) }); i >= 0 {
		lowering := holder.Report.Checks[i] // the holder has lowered its own priority
		check = fmt.Sprintf("the check %s of %s", lowering.Name, holder.ID)
		weight = cmp.Or(weight, lowering.Weight)
		without -= weight
	}
	needed := max(min(v.Reason.Rank-without-1, -1), -fsm.MaxPriority+1)
	return fmt.Sprintf("priority %d and soft_weight %d keep it there, above the %d of %s", without, weight, v.Reason.Rank, v.Alternative),
		fmt.Sprintf("soft_weight: %d in %s", needed, check)
}

// ofBackends returns the warnings about the backends of the holders, and about what the standbys lack.
func (s Status) ofBackends() (found []Finding) {
	add := func(member, fact, remedy string) {
		f := Warning(Backends, fact, remedy).About(member)
		if !slices.Contains(found, f) { // several addresses may have the same holder
			found = append(found, f)
		}
	}
	for _, ip := range s.Addresses {
		v := ip.Verdict
		if len(v.OnBackup) > 0 {
			add(ip.Holder, fmt.Sprintf("%s is on %s, where only backup servers answer for %s", ip.IP, ip.Holder, listNames(v.OnBackup)), "start the others")
		}
		if len(v.Errors) > 0 && !v.NoServer {
			add(ip.Holder, fmt.Sprintf("requests for %s fail on %s", listNames(v.Errors), ip.Holder), "if clients need that, start its servers")
		}
		if _, portsChanged := s.find(ip.Holder, PortsChanged); len(v.NeverOpen) > 0 && !portsChanged {
			add(ip.Holder, fmt.Sprintf("nothing listens at %s on %s", listNames(v.NeverOpen), ip.Holder), "add a bind line to haproxy.cfg, or correct ports in buoy.yaml")
		}
		for _, m := range s.Members {
			if lacking := v.Lacking[m.RaftID]; len(lacking) > 0 {
				add(m.ID, fmt.Sprintf("%s could not serve %s, which clients use on %s", m.ID, listNames(lacking), ip.Holder),
					fmt.Sprintf("compare haproxy.cfg and the state of the servers on %s with those on %s", m.ID, ip.Holder))
			}
		}
	}
	return found
}
