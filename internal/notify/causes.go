package notify

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file finds in the status what is behind the event of an alert.

// faultCodes are the codes of the findings that may say why a member is in FAULT.
var faultCodes = []view.Code{
	view.FailedCheck, view.Ineligible, view.HolderDown, view.NoServer, view.Bridged,
	view.HAProxyLines, view.PortsChanged,
}

// addFacts adds to a, which is the beginning of a problem, what status says about that problem.
func (a *alert) addFacts(status *look) {
	e := a.event
	a.statement = e.Reason
	cause, isFound := status.causes().Find(e)
	switch {
	case isLeaderless(e):
		a.loss = status.JudgeAddressLoss(e.From == status.Self)
		a.addresses, a.causes = a.loss.Addresses, findLeaderlessCause(status)
		if a.loss.Kind != view.LossNone {
			a.severity = view.SeverityCritical
			a.problems = slices.DeleteFunc(status.ListOutageProblems(), func(problem view.OutageProblem) bool {
				return problem.Code != view.NoLeader
			})
		}
	case e.Kind == fsm.EventRole:
		a.causes = findFirst(status, func(f view.Finding) bool {
			return f.Member == status.Self && slices.Contains(faultCodes, f.Code)
		})
		if a.causes == nil {
			a.causes = findLeaderlessCause(status)
		}
	case isFound && status.IsLeadersView():
		a.statement, a.event.Reason, a.causes = cause.Statement, cause.Fact(), []view.Finding{cause}
		a.addresses = status.sortAddresses(append(a.addresses, status.causes().ListAddresses(e)...))
	case e.Kind == fsm.EventUnreachable: // This node is the last member of a pair.
		a.causes = findLeaderlessCause(status)
	}
	if isAboutClients(e.Kind) {
		a.problems = listProblemsBehind(e, status)
	}
}

// listProblemsBehind returns the problems behind the verdict that cause e, for whose kind isAboutClients holds.
func listProblemsBehind(e fsm.Event, status *look) []view.OutageProblem {
	problems := status.listProblemsAt([]netip.Addr{newAlertKey(e).address})
	return slices.DeleteFunc(problems, func(problem view.OutageProblem) bool {
		kind, subject := problem.Finding.NameAlert()
		return kind != e.Kind || subject != e.Subject
	})
}

// findLeaderlessCause returns the finding that says why this node has no leader, if there is one.
func findLeaderlessCause(status *look) []view.Finding {
	return findFirst(status, func(f view.Finding) bool { return f.Code == view.NoLeader || f.Code == view.NoNetwork })
}

// findFirst returns a list with the worst finding that matches, or nil.
func findFirst(status *look, matches func(view.Finding) bool) []view.Finding {
	if i := slices.IndexFunc(status.Problems, matches); i >= 0 {
		return []view.Finding{status.Problems[i]}
	}
	return nil
}
