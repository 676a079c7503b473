package view

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file relates alerts to the findings that cause them. It also works on a status from the network, so a former
// leader can ask the new one.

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

// AlertAddress returns the fsm.Event.Address of f. A finding that is about an address and no member is followed for
// each address. So are missing clients, because the warning about an address that nobody uses any more never ends.
func (f Finding) AlertAddress() netip.Addr {
	if f.Member == "" || f.Code == ClientsMissing {
		return f.Address
	}
	return netip.Addr{}
}

// AlertCauses has the findings behind each alert, the worst first. A finding may be there more than once.
type AlertCauses map[alertKey][]*Finding

// alertKey identifies the problem that an alert is about. code and address are set only for fsm.EventFinding.
type alertKey struct {
	kind    fsm.EventKind
	subject string
	code    Code
	address netip.Addr
}

// IndexAlertCauses returns the findings of s by the alert that they cause.
func (s Diagnosis) IndexAlertCauses() AlertCauses {
	causes := AlertCauses{}
	for _, list := range [][]Finding{s.ShownProblems(), s.Problems, s.Findings} {
		for i, f := range list {
			kind, subject := f.NameAlert()
			asFinding := alertKey{fsm.EventFinding, f.Member, f.Code, f.AlertAddress()}
			for _, key := range []alertKey{{kind: kind, subject: subject}, asFinding} {
				causes[key] = append(causes[key], &list[i])
			}
		}
	}
	return causes
}

// Find returns the worst finding behind the problem that e is about, or false if there is none.
func (causes AlertCauses) Find(e fsm.Event) (Finding, bool) {
	if found := causes.list(e); len(found) > 0 {
		return *found[0], true
	}
	return Finding{}, false
}

// ListAddresses returns the floating IPs of the findings behind the problem that e is about. It may repeat some.
func (causes AlertCauses) ListAddresses(e fsm.Event) (addresses []netip.Addr) {
	for _, f := range causes.list(e) {
		if addr := f.concernedAddress(); addr.IsValid() {
			addresses = append(addresses, addr)
		}
	}
	return addresses
}

func (causes AlertCauses) list(e fsm.Event) []*Finding {
	key := alertKey{kind: e.Kind, subject: e.Subject}
	if e.Kind == fsm.EventFinding {
		key.code, key.address = Code(e.Finding), e.Address
	}
	return causes[key]
}

// FindExplanation returns the finding that people see for f: the one that hides f, or else f itself.
func (s Status) FindExplanation(f Finding) Finding {
	for _, other := range s.Problems {
		isAboutOther := other.Address.IsValid() && f.Address.IsValid() && other.Address != f.Address
		if !isAboutOther && f.isHiddenBy(other) {
			return other
		}
	}
	return f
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

// hasMissingClients reports whether the clients of addr are missing, even if no finding says so any more.
func (s Status) hasMissingClients(addr netip.Addr) bool {
	return slices.ContainsFunc(s.Addresses, func(ip Address) bool { return ip.IP == addr && ip.MissingClients != nil })
}

// ListProblemsToAlert returns the ShownProblems, except those whose fault causes another alert, has had its alert,
// or is expected during a drain.
func (s Diagnosis) ListProblemsToAlert() []Finding {
	all := indexFindings(s.Findings, s.Problems)
	wasAlerted := map[netip.Addr]bool{} // People have had the alert about the missing clients of these addresses.
	for _, ip := range s.Addresses {
		if ip.MissingClients != nil && ip.MissingClients.WasAlerted {
			wasAlerted[ip.IP] = true
		}
	}
	return slices.DeleteFunc(s.ShownProblems(), func(f Finding) bool {
		return (f.Code == ClientsMissing && wasAlerted[f.Address]) || s.needsNoAlert(f, all)
	})
}

// needsNoAlert reports whether f causes another alert, or is expected. all has the Findings and the Problems.
func (s Status) needsNoAlert(f Finding, all findingIndex) bool {
	m, _ := s.Member(f.Member)
	if m.State == StateDrained && f.Code == FailedCheck { // If the member still has clients, another finding says what they get.
		return true
	}
	isSentAsRole := m.State == StateFault && !m.LacksAlerts && slices.Contains([]Code{FailedCheck, Ineligible, HolderDown, Damped}, f.Code)
	isSentAsNoneEligible := f.Code == Unheld && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Eligible })
	return isSentAsRole || isSentAsNoneEligible || all.hasRelated(f, f.sharesFaultWithAlert)
}

// sharesFaultWithAlert reports whether other has a kind of alert of its own, and is most likely the cause or a consequence of f.
func (f Finding) sharesFaultWithAlert(other Finding) bool {
	explainsMember := f.Member == other.Member && other.Code == Unanswered
	explainsAddress := f.Address.IsValid() && f.Address == other.Address && other.Code != AddressMissing
	hasOtherAlert := other.Code != f.Code && other.Code.Meaning().Alert.Kind != ""
	return hasOtherAlert && (explainsMember || explainsAddress || other.isHiddenBy(f))
}
