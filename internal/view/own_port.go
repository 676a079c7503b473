package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// ExplainOwnSilence rewords the leader's findings that this node does not answer. This node runs and is in contact with the
// leader, so the packets of the others do not arrive here. own is the view of this node.
func (s *Status) ExplainOwnSilence(own Status) {
	s.Node, s.OpenPort = own.Node, own.OpenPort
	problems := slices.Clone(s.Problems)
	for i, f := range problems {
		if s.isAboutOwnSilence(f) {
			problems[i] = NewFinding(f.Code, "the others cannot reach this machine on port "+s.ownPort()).WithAdvice(s.adviseOnOwnPort()).About(s.Self)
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

// UnreachedLeader returns a finding about the leader if this node follows it, but could not query it for its view. The
// leader opens its own connections, so it does not notice that its port is closed. The next leader would consider it lost.
func (s Status) UnreachedLeader() []Finding {
	leader, known := s.Leader()
	if !known || !slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.Code == OwnView }) {
		return nil
	}
	fact := fmt.Sprintf("%s cannot reach %s at %s", s.Self, leader.ID, leader.Address)
	return []Finding{NewFinding(PortClosed, fact).Advise("open that port in the firewall there. The status there has the command: %s", remedy.Status).About(leader.ID)}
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
func (s Status) ownPort() string {
	return s.Node.Address[strings.LastIndexByte(s.Node.Address, ':')+1:]
}
