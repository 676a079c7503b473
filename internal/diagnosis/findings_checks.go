package diagnosis

import (
	"cmp"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// explanation holds what people are told about one cause for which a check of HAProxy fails or warns. Package fsm has
// the sentence.
type explanation struct {
	advice remedy.Advice
	repair view.Repair
	topic  view.Topic
}

var (
	adviceStartMonitored = remedy.Advise("start the servers that the monitor fail rule in haproxy.cfg requires")
	adviceFindErrors     = remedy.Advise("try the site, and look for the failed requests in HAProxy's log")
)

// explanations holds an explanation for each cause that has a sentence of its own.
var explanations = map[string]explanation{
	fsm.CauseGone:        {adviceStartHAProxy, view.RepairStartHAProxy, view.TopicBalancer},
	fsm.CauseHung:        {adviceRestartHAProxy, view.RepairRestartHAProxy, view.TopicBalancer},
	fsm.CauseStopping:    {adviceRestartHAProxy, view.RepairRestartHAProxy, view.TopicBalancer},
	fsm.CauseDataPath:    {adviceRunDoctor, "", view.TopicBalancer},
	fsm.CauseNoBackends:  {adviceStartServers, "", view.TopicServers},
	fsm.CauseNoChecked:   {adviceStartServers, "", view.TopicServers},
	fsm.CauseMonitorFail: {adviceStartMonitored, "", view.TopicServers},
	fsm.CauseOnlyErrors:  {adviceFindErrors, "", view.TopicServers},
	fsm.CauseSocket:      {adviceRunDoctor, "", ""},
	fsm.CauseMonitorURL:  {remedy.Advise("restore it there: %s", remedy.Setup), view.RepairHAProxyLines, ""},
}

// DescribeCheck returns the finding about a check of member that fails or warns. Unless the cause has an explanation,
// the fact quotes the check's output, which an operator's own program may have written.
func DescribeCheck(member string, c fsm.Check) view.Finding {
	var f view.Finding
	e, isExplained := explanations[c.Cause]
	switch {
	case isExplained:
		f = view.NewSharedFinding(view.FailedCheck, member, c.Describe(view.Subject)).
			Because(view.Cause(c.Cause)).WithRepair(e.repair).WithDetails(c.Output)
	case c.OK:
		f = view.NewSharedFinding(view.FailedCheck, member, "the check %s passes with a warning on {subject}", c.Name).
			Because("warns").WithOutput(c.Output)
	default:
		f = view.NewSharedFinding(view.FailedCheck, member, "the check %s fails on {subject}", c.Name).
			Because("fails").WithOutput(c.Output)
	}
	f.Topic = cmp.Or(e.topic, view.Topic("check "+c.Name))
	f.IsUncertain = c.Cause == fsm.CauseNoBackends || c.Cause == fsm.CauseOnlyErrors
	if c.Cause == fsm.CauseNoBackends && len(c.Missing) > 0 {
		f = f.ContinueStatement(" for "+fsm.ListBackends(c.Missing)).Because(f.Cause, c.Missing)
	}
	switch {
	case isExplained:
		return f.WithAdvice(e.advice)
	case c.Cause == fsm.CauseSaturated:
		return f.Advise("raise that limit in haproxy.cfg, unless the traffic is an attack")
	}
	return f.WithAdvice(adviceRunDoctor)
}

// needsAttention reports whether c fails, or passes with a warning.
func needsAttention(c fsm.Check) bool { return (c.Known && !c.OK) || (c.OK && c.Warn) }

// checkFindings returns the warnings about the checks of m. It skips a check if another finding has its cause in
// haproxy.cfg.
func (s *Facts) checkFindings(m view.Member) (found []view.Finding) {
	for _, c := range s.OfMember(m.ID).Report.Checks {
		if needsAttention(c) && !s.isCheckExplainedByConfig(m, c) {
			found = append(found, DescribeCheck(m.ID, c))
		}
	}
	return found
}

// isCheckExplainedByConfig reports whether a finding about haproxy.cfg says why the check c of m fails.
func (s *Facts) isCheckExplainedByConfig(m view.Member, c fsm.Check) bool {
	_, portsChanged := s.findFinding(m.ID, view.PortsChanged)
	_, linesLost := s.findFinding(m.ID, view.HAProxyLines)
	aboutLines := c.Cause == fsm.CauseSocket || c.Cause == fsm.CauseMonitorURL || c.Cause == fsm.CauseDataPath
	return aboutLines && (portsChanged || linesLost)
}

// findCauseOfFault returns the finding that says why the balancer of m serves no clients.
func (s *Facts) findCauseOfFault(m view.Member) view.Finding {
	facts := s.OfMember(m.ID)
	failed := facts.Report.WorstCheck()
	switch {
	case m.State == view.StateUnreachable:
		f := s.UnansweredFinding(m.ID)
		f.Outlook = nil // What the next fault would cost does not matter while clients fail.
		return f.WithAdvice(f.Advice())
	case facts.hang != nil:
		return DescribeCheck(m.ID, *facts.hang)
	case !failed.Fault && explanations[failed.Cause].topic == "": // The bridge notices a fault before the check does.
		cause := view.NewSharedFinding(view.FailedCheck, m.ID, "the balancer is not responding on {subject}").
			Because("not responding").WithAdvice(adviceRunDoctor)
		cause.Topic = view.TopicBalancer
		return cause
	case s.isCheckExplainedByConfig(m, failed):
		cause, found := s.findFinding(m.ID, view.PortsChanged)
		if !found {
			cause, _ = s.findFinding(m.ID, view.HAProxyLines)
		}
		cause.Topic = view.TopicBalancer
		return cause
	}
	return DescribeCheck(m.ID, failed)
}

// stallFindings returns a warning for each holder whose balancer hangs while the address waits, or has recently done
// so. A hang has the same name here as in the findings that follow if it lasts.
func (s *Facts) stallFindings() (found []view.Finding) {
	for _, ip := range s.Addresses {
		verdict := s.OfAddress(ip.IP).Verdict
		if verdict.Stalls == 0 || verdict.Dead {
			continue
		}
		const format = "the balancer on {subject} has hung for longer than its health check allows"
		f := view.NewSharedFinding(view.Stalls, ip.Holder, format).
			AddSentence("The address moves only if a hang lasts %v", verdict.Stalls)
		if holder, _ := s.Member(ip.Holder); s.OfMember(holder.ID).hang != nil {
			f = s.findCauseOfFault(holder).WithCode(view.Stalls).WithRepair("")
			f.IsUncertain = !s.isBridged(holder) // Clients wait, and may still get their answers.
		}
		const advice = "find what blocks it, such as Lua code or a lack of CPU time, " +
			"or raise timeout in its check in buoy.yaml"
		found = append(found, f.At(ip.IP).Advise(advice))
	}
	return found
}

// DescribeCause returns the Cause of a move away from a member whose report is r. That is the reason, followed by the
// output of the failed check if the reason does not explain the failure. It is "" unless a check or a backend has
// failed.
func DescribeCause(why fsm.Reason, r fsm.Report) string {
	if code := why.MoveCode(); code != fsm.ReasonFault && code != fsm.ReasonDegraded {
		return ""
	}
	if failed := r.WorstCheck(); failed.Name == why.Detail && failed.Cause == "" && failed.Output != "" {
		return why.String() + ": " + oneline.Within(failed.Output, view.MaxRecordedText)
	}
	return why.String()
}
