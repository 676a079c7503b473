package view

import (
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// causeOwnPort is the Cause of the findings that the other members do not reach the port of this node.
const causeOwnPort Cause = "own port"

// ExplainOwnSilence rewords the leader's findings that this node does not answer. This node runs and is in contact with the
// leader, so the packets of the others do not arrive here. own is the view of this node.
func (s *Status) ExplainOwnSilence(own Status) {
	s.Node, s.OpenPort = own.Node, own.OpenPort
	problems := slices.Clone(s.Problems)
	for i, f := range problems {
		if s.isAboutOwnSilence(f) {
			problems[i] = NewFinding(f.Code, "the others cannot reach this machine on port "+s.ownPort()).Because(causeOwnPort).
				WithAdvice(s.adviseOnOwnPort()).About(s.Self)
		}
	}
	s.setProblems(problems)
}

// IsUnreached reports whether another member gets no answer from this node.
func (s Status) IsUnreached() bool { return slices.ContainsFunc(s.Problems, s.isAboutOwnSilence) }

// isAboutOwnSilence reports whether f says that another member gets no answer from this node.
func (s Status) isAboutOwnSilence(f Finding) bool {
	return f.Member == s.Self && (f.Code == Unanswered || f.Code == PortClosed)
}

// ClosedPortFinding returns the warning that the member called from cannot open a new connection to target, which is up.
func ClosedPortFinding(from string, target Member) Finding {
	port := portOf(target.Address)
	return NewSharedFinding(PortClosed, target.ID, "%s cannot open a new connection to {subject} on port %s, which a failover needs", from, port).
		adviseOnSubject("allow this port between all members, in the firewalls of both machines and of the network. With ufw, on {subject}: %s",
			remedy.Commandf("sudo ufw allow %s/tcp", port))
}

// FailedHandshakeFinding is ClosedPortFinding for a target that accepts the connection, but whose TLS handshake fails with err.
func FailedHandshakeFinding(from string, target Member, err error) Finding {
	const format = "%s cannot complete a TLS handshake with {subject} on port %s, which a failover needs"
	return NewSharedFinding(HandshakeFails, target.ID, format, from, portOf(target.Address)).WithDetails(err.Error()).
		Advise("compare the secrets, certificates and clocks of both. Run on %s: %s", from, remedy.Doctor)
}

// adviseOnOwnPort returns what to do if the others cannot reach this node.
func (s Status) adviseOnOwnPort() remedy.Advice {
	if s.OpenPort.Text != "" {
		return s.OpenPort
	}
	return remedy.Advise("correct node.advertise, or open this port in the firewalls of this machine and of its network. With ufw: %s",
		remedy.Commandf("sudo ufw allow %s/tcp", s.ownPort()))
}

// ownPort returns the port at which the other members reach this node.
func (s Status) ownPort() string { return portOf(s.Node.Address) }

// portOf returns the port of an address of the form host:port.
func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
