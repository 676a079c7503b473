package view

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// explanation is how people are told about one cause of a check of HAProxy.
type explanation struct {
	short  string // for the table of members
	fact   string // %s is the member
	remedy string
	repair Repair
}

const (
	restartHAProxy = `restart it there with "sudo systemctl restart haproxy"`
	askDoctor      = `"sudo buoy doctor" there says how to repair it`
)

// explanations has the causes whose output is a chain of raw errors, or is too short for a newcomer.
var explanations = map[string]explanation{
	fsm.CauseGone:       {"not running", "HAProxy is not running on %s", `start it there with "sudo systemctl start haproxy"`, RepairStartHAProxy},
	fsm.CauseHung:       {"no answer", "HAProxy on %s hangs", restartHAProxy, RepairRestartHAProxy},
	fsm.CauseStopping:   {"stopping", "HAProxy on %s is stopping, and takes no new clients", restartHAProxy, RepairRestartHAProxy},
	fsm.CauseDataPath:   {"monitor URL fails", "HAProxy runs on %s, but the monitor URL of buoy.yaml does not answer as it should", askDoctor, ""},
	fsm.CauseNoBackends: {"no backends", "HAProxy on %s has no working server", "start the servers behind it", ""},
	fsm.CauseNoChecked:  {"no backends", "none of the servers that HAProxy on %s checks is up", "start the servers behind it", ""},
	fsm.CauseMonitorFail: {
		"monitor fail", "the monitor URL of HAProxy on %s answers 503, although servers are up",
		"see which servers the line `monitor fail` of haproxy.cfg asks for, and start them", "",
	},
	fsm.CauseSocket:     {"stats socket", "HAProxy on %s serves, but buoy cannot use its stats socket, and so may misjudge a hang", askDoctor, ""},
	fsm.CauseMonitorURL: {"monitor URL", "HAProxy on %s serves, but no longer has its monitor-uri", `run "sudo buoy setup" there`, RepairHAProxyLines},
}

// DescribeCheck returns the Finding about a check of member that fails or warns. The fact is the cause in plain words where
// the check knows the cause. Otherwise it has the check's output, which an operator's own program may have written.
func DescribeCheck(member string, c fsm.Check) Finding {
	if e, explained := explanations[c.Cause]; explained {
		return Warning(FailedCheck, fmt.Sprintf(e.fact, member), e.remedy).About(member).WithRepair(e.repair).WithDetails(c.Output)
	}
	fact, remedy := describeOutput(member, c), askDoctor
	if c.Cause == fsm.CauseSaturated {
		remedy = "raise that limit in haproxy.cfg if these are clients, not an attack"
	}
	return Warning(FailedCheck, fact, remedy).About(member)
}

// describeOutput returns the state of a check with its output.
func describeOutput(member string, c fsm.Check) string {
	if c.OK {
		return fmt.Sprintf("%s: check %s passes, but: %s", member, c.Name, c.Output)
	}
	return fmt.Sprintf("%s: check %s fails: %s", member, c.Name, c.Output)
}

// needsAttention reports whether c fails, or passes with a warning.
func needsAttention(c fsm.Check) bool { return c.Known && !c.OK || c.OK && c.Warn }

// ofChecks returns the warnings about the checks of m, except where its daemon has found the cause in haproxy.cfg.
func (s Status) ofChecks(m Member) (found []Finding) {
	for _, c := range m.Report.Checks {
		if needsAttention(c) && !s.explainsCheck(m, c) {
			found = append(found, DescribeCheck(m.ID, c))
		}
	}
	return found
}

// explainsCheck reports whether a finding about haproxy.cfg says why the check c of m fails.
func (s Status) explainsCheck(m Member, c fsm.Check) bool {
	_, portsChanged := s.find(m.ID, PortsChanged)
	_, linesLost := s.find(m.ID, HAProxyLines)
	aboutLines := c.Cause == fsm.CauseSocket || c.Cause == fsm.CauseMonitorURL || c.Cause == fsm.CauseDataPath
	return aboutLines && (portsChanged || linesLost)
}

// find returns the first finding about member that has this code.
func (s Status) find(member string, code Code) (Finding, bool) {
	i := slices.IndexFunc(s.Findings, func(f Finding) bool { return f.Member == member && f.Code == code })
	if i < 0 {
		return Finding{}, false
	}
	return s.Findings[i], true
}

// causeOfFault returns the finding that says in plain words why the balancer of m serves nobody.
func (s Status) causeOfFault(m Member) (Finding, bool) {
	i := slices.IndexFunc(m.Report.Checks, func(c fsm.Check) bool { return c.Known && !c.OK && c.Fault })
	if i < 0 || m.State == StateUnreachable {
		return Finding{}, false
	}
	failed := m.Report.Checks[i]
	if !s.explainsCheck(m, failed) {
		_, explained := explanations[failed.Cause]
		return DescribeCheck(m.ID, failed), explained
	}
	if cause, found := s.find(m.ID, PortsChanged); found {
		return cause, true
	}
	return s.find(m.ID, HAProxyLines)
}
