package view

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file relates alerts to the findings that cause them. It needs only what is sent as JSON, so a former leader can ask the new one.

// FindingAlertDelay is how long a finding that has no alert of its own kind must last before it is sent.
const FindingAlertDelay = 5 * time.Minute

// NameAlert returns the kind and the subject of the alert that f causes within seconds. The kind is empty if there is no such alert.
func (f Finding) NameAlert() (kind fsm.EventKind, subject string) {
	kind, subject = f.Code.Meaning().Alert.Kind, f.Member
	if f.Address.IsValid() && f.Code != AddressMissing { // Several members may lack one address.
		subject = f.Address.String()
	}
	if f.IsRedCertificate() { // The alert about the certificate may be days old.
		kind = fsm.EventClientsGetErrors
	}
	return kind, subject
}

// AlertAddress returns the fsm.Event.Address of f. Missing clients have an alert for each address, because the warning
// about an address that nobody uses any more never ends.
func (f Finding) AlertAddress() netip.Addr {
	if f.Code == ClientsMissing {
		return f.Address
	}
	return netip.Addr{}
}

// FindAlertCause returns the worst finding behind the problem that e is about, or false if s has none.
func (s Status) FindAlertCause(e fsm.Event) (Finding, bool) {
	for _, f := range slices.Concat(s.ShownProblems(), s.Problems, s.Findings) {
		kind, subject := f.NameAlert()
		isSameFinding := e.Kind == fsm.EventFinding && string(f.Code) == e.Finding && f.Member == e.Subject &&
			f.AlertAddress() == e.Address
		if isSameFinding || (kind == e.Kind && subject == e.Subject) {
			return f, true
		}
	}
	return Finding{}, false
}

// MayHideProblem reports whether the problem that e is about may last although the leader's status s has no finding for it. Most
// findings about a member disappear without a repair while that member or its HAProxy is down.
func (s Status) MayHideProblem(e fsm.Event) bool {
	m, _ := s.Member(e.Subject)
	switch {
	case e.Kind == fsm.EventFinding && e.Finding == string(NoSpare) && s.Next == nil:
		return true // The drained standby is off, for example.
	case e.Kind == fsm.EventFinding && e.Finding == string(ClientsMissing):
		return s.hasMissingClients(e.Address) // Only a client ends this problem, at whichever holder.
	case e.Kind == fsm.EventFinding:
		return m.CannotServe()
	case e.Kind == fsm.EventUnreachable:
		return m.State == StateUnreachable
	case e.Kind == fsm.EventCertificate && m.ClientsFail:
		return true // A red finding stands in for the warning.
	}
	return m.State == StateUnreachable || m.State == StateFault || (m.State == StateDrained && m.ClientsFail)
}

// IsLeadersView reports whether s shows what a leader knows.
func (s Status) IsLeadersView() bool {
	return s.Raft.Leader != "" && !slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.Code == OwnView })
}
