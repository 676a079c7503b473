package view

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// explanation holds the texts that tell people about one cause for which a check of HAProxy fails or warns.
type explanation struct {
	short  string // a few words for the table of members
	fact   string // a format in which %s is the member's name
	advice remedy.Advice
	repair Repair
}

var (
	adviceStartHAProxy   = remedy.Advise("start it there with %s", remedy.Command("sudo systemctl start haproxy"))
	adviceRestartHAProxy = remedy.Advise("restart it there with %s", remedy.Command("sudo systemctl restart haproxy"))
	adviceRunDoctor      = remedy.Advise("%s there says how to repair it", remedy.Doctor)
	adviceStartServers   = remedy.Advise("start the servers behind it")
)

// explanations holds an explanation for each cause whose check output is a chain of raw errors, or is too short for a
// newcomer.
var explanations = map[string]explanation{
	fsm.CauseGone:       {"not running", "HAProxy is not running on %s", adviceStartHAProxy, RepairStartHAProxy},
	fsm.CauseHung:       {"no answer", "HAProxy on %s hangs", adviceRestartHAProxy.Append(", or raise timeout in its check if it only pauses"), RepairRestartHAProxy},
	fsm.CauseStopping:   {"stopping", "HAProxy on %s is stopping, and takes no new clients", adviceRestartHAProxy, RepairRestartHAProxy},
	fsm.CauseDataPath:   {"monitor URL fails", "HAProxy runs on %s, but the monitor URL of buoy.yaml does not answer as it should", adviceRunDoctor, ""},
	fsm.CauseNoBackends: {"no backends", "HAProxy on %s has no working server", adviceStartServers, ""},
	fsm.CauseNoChecked:  {"no backends", "none of the servers that HAProxy on %s checks is up", adviceStartServers, ""},
	fsm.CauseMonitorFail: {
		"monitor fail", "the monitor URL of HAProxy on %s answers 503, although servers are up",
		remedy.Advise("see which servers the line `monitor fail` of haproxy.cfg asks for, and start them"), "",
	},
	fsm.CauseOnlyErrors: {
		"only errors", "all recent requests to HAProxy on %s have failed, but one visitor may have sent them",
		remedy.Advise("try the site, and see in HAProxy's log which requests fail"), "",
	},
	fsm.CauseSocket:     {"stats socket", "HAProxy on %s serves, but buoy cannot use its stats socket, and so may misjudge a hang", adviceRunDoctor, ""},
	fsm.CauseMonitorURL: {"monitor URL", "HAProxy on %s serves, but no longer has its monitor-uri", remedy.Advise("run %s there", remedy.Setup), RepairHAProxyLines},
}

// DescribeCheck returns the Finding about a check of member that fails or warns. If the cause has an explanation, the fact
// is that explanation. Otherwise the fact quotes the check's output, which an operator's own program may have written.
func DescribeCheck(member string, c fsm.Check) Finding {
	if e, explained := explanations[c.Cause]; explained {
		return NewFinding(FailedCheck, fmt.Sprintf(e.fact, member)).WithAdvice(e.advice).About(member).WithRepair(e.repair).WithDetails(c.Output)
	}
	f := NewFinding(FailedCheck, describeCheckOutput(member, c)).About(member)
	if c.Cause == fsm.CauseSaturated {
		return f.Advise("raise that limit in haproxy.cfg if these are clients, not an attack")
	}
	return f.WithAdvice(adviceRunDoctor)
}

// describeCheckOutput returns the state of a check with its output.
func describeCheckOutput(member string, c fsm.Check) string {
	if c.OK {
		return fmt.Sprintf("%s: check %s passes, but: %s", member, c.Name, c.Output)
	}
	return fmt.Sprintf("%s: check %s fails: %s", member, c.Name, c.Output)
}

// needsAttention reports whether c fails, or passes with a warning.
func needsAttention(c fsm.Check) bool { return (c.Known && !c.OK) || (c.OK && c.Warn) }

// checkFindings returns the warnings about the checks of m. It skips a check if another finding has its cause in
// haproxy.cfg.
func (s Status) checkFindings(m Member) (found []Finding) {
	for _, c := range m.Report.Checks {
		if needsAttention(c) && !s.isCheckExplainedByConfig(m, c) {
			found = append(found, DescribeCheck(m.ID, c))
		}
	}
	return found
}

// isCheckExplainedByConfig reports whether a finding about haproxy.cfg says why the check c of m fails.
func (s Status) isCheckExplainedByConfig(m Member, c fsm.Check) bool {
	_, portsChanged := s.findFinding(m.ID, PortsChanged)
	_, linesLost := s.findFinding(m.ID, HAProxyLines)
	aboutLines := c.Cause == fsm.CauseSocket || c.Cause == fsm.CauseMonitorURL || c.Cause == fsm.CauseDataPath
	return aboutLines && (portsChanged || linesLost)
}

// findFinding returns the first finding about member that has this code.
func (s Status) findFinding(member string, code Code) (Finding, bool) {
	i := slices.IndexFunc(s.Findings, func(f Finding) bool { return f.Member == member && f.Code == code })
	if i < 0 {
		return Finding{}, false
	}
	return s.Findings[i], true
}

// findCauseOfFault returns the finding that says in plain words why the balancer of m serves no clients. The result is false
// if the cause is not known.
func (s Status) findCauseOfFault(m Member) (Finding, bool) {
	i := slices.IndexFunc(m.Report.Checks, func(c fsm.Check) bool { return c.Known && !c.OK && c.Fault })
	if i < 0 || m.State == StateUnreachable {
		return Finding{}, false
	}
	failed := m.Report.Checks[i]
	if !s.isCheckExplainedByConfig(m, failed) {
		_, explained := explanations[failed.Cause]
		return DescribeCheck(m.ID, failed), explained
	}
	if cause, found := s.findFinding(m.ID, PortsChanged); found {
		return cause, true
	}
	return s.findFinding(m.ID, HAProxyLines)
}

// DescribeCause returns in the words of the status which fault of member, whose report is r, has moved an address. failure is what
// its clients have missed. The result is "" if no check says more than the reason of the move.
func DescribeCause(member string, r fsm.Report, failure fsm.Failure) string {
	const afterOwnChecks = "HAProxy's own checks came before the times of this move"
	i := slices.IndexFunc(r.Checks, func(c fsm.Check) bool { return c.Known && !c.OK && c.Fault })
	if i < 0 {
		i = slices.IndexFunc(r.Checks, needsAttention)
	}
	hasLostServers := failure.Symptom == fsm.SymptomBackends && failure != fsm.Failure{} && !failure.Starved
	switch {
	case i >= 0 && (hasLostServers || r.Checks[i].AllServersDown):
		return shorten(DescribeCheck(member, r.Checks[i]).Fact()) + ", and " + afterOwnChecks
	case i >= 0:
		return shorten(DescribeCheck(member, r.Checks[i]).Fact())
	case hasLostServers:
		return afterOwnChecks
	}
	return ""
}
