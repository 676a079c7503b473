package diagnosis

import (
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the findings about members that do not answer or cannot connect to each other, this node included.

// UnansweredFinding returns what to do about a member that does not answer, and what its absence means.
func (s *Facts) UnansweredFinding(member string) view.Finding {
	m, _ := s.Member(member)
	facts := s.OfMember(member)
	f := newSilentMemberFinding(member, m.Off)
	// Nothing shows that the balancer of a stopped member was repaired after the stop.
	f.IsUncertain = m.Off && facts.Report.WorstCheck().Fault
	if m.Voter {
		f = s.addCostOfAbsence(f)
	}
	if s.Pair && facts.mayServe() {
		return s.explainSilentHolder(f, m)
	}
	return adviseOnLostMember(s.Status, f, m)
}

// DescribeSilentMember is UnansweredFinding for a command, which has only the status. It leaves out what needs Facts.
func DescribeSilentMember(status view.Status, member string) view.Finding {
	m, _ := status.Member(member)
	return adviseOnLostMember(status, newSilentMemberFinding(member, m.Off), m)
}

// causeStopped is the view.Cause of the finding about a member that was shut down cleanly.
const causeStopped view.Cause = "stopped"

// newSilentMemberFinding returns the warning that member does not answer. isOff says that it was shut down cleanly.
func newSilentMemberFinding(member string, isOff bool) view.Finding {
	if isOff {
		return view.NewSharedFinding(view.Unanswered, member, "buoy has been stopped on {subject}").
			Because(causeStopped).Advise("boot the machine if it is off, or start buoy there: %s", commandStartBuoy)
	}
	const advice = "check that the machine is up, and reachable on the private network. If so, start buoy there: %s"
	return view.NewSharedFinding(view.Unanswered, member, "{subject} [does|do] not answer").
		Advise(advice, commandStartBuoy)
}

// adviseOnLostMember returns f, which says that m does not answer, with what to do if m does not return.
func adviseOnLostMember(status view.Status, f view.Finding, m view.Member) view.Finding {
	switch {
	case status.Pair:
		return adviseOnLostPartner(status, f, m)
	case m.Off:
		return f
	}
	return f.AdviseRemoval()
}

// These causes explain why a member that runs takes no part in the cluster.
const (
	causeOtherSecret      view.Cause = "other secret"
	causeRecoveredWitness view.Cause = "recovered witness"
)

// OtherSecretFinding returns what to do about a member that runs, and that no member trusts.
func OtherSecretFinding(member string) view.Finding {
	const format = "{subject} [runs|run], but [has|have] another secret or tls.ca_file"
	const advice = "copy that file from a working member, then restart buoy there: %s"
	return view.NewSharedFinding(view.Unanswered, member, format).Because(causeOtherSecret).
		Advise(advice, remedy.Command("sudo systemctl restart buoy"))
}

// RecoveredWitnessFinding returns what to do about a witness on which `buoy recover` has run by mistake.
func RecoveredWitnessFinding(member string) view.Finding {
	fact := "buoy recover was run on " + member + " although its cluster was working, so it no longer votes"
	const advice = "stop buoy there, move the data directory away, start buoy, " +
		"and join with the address of another member: %s"
	return view.NewFinding(view.CopiedData, fact).Because(causeRecoveredWitness).
		Advise(advice, remedy.Command("buoy join --replace ADDR")).About(member)
}

// isSilenceExplained reports whether one of the Findings already says why a member that runs takes no part in the
// cluster.
func (s *Facts) isSilenceExplained(member string) bool {
	return slices.ContainsFunc(s.Findings, func(f view.Finding) bool {
		return f.Member == member && (f.Cause == causeOtherSecret || f.Cause == causeRecoveredWitness)
	})
}

// ClosedPortFinding returns the warning that the member called from cannot open a new connection to target, which is
// up.
func ClosedPortFinding(from string, target view.Member) view.Finding {
	const format = "%s cannot open a new connection to {subject} on port %s, which a failover needs"
	const advice = "allow this port between all members, in the firewalls of both machines and of the network. " +
		"With ufw, on {subject}: %s"
	port := portOf(target.Address)
	return view.NewSharedFinding(view.PortClosed, target.ID, format, from, port).
		AdviseOnSubject(advice, remedy.Commandf("sudo ufw allow %s/tcp", port))
}

// FailedHandshakeFinding is ClosedPortFinding for a target that accepts the connection, but whose TLS handshake fails
// with err.
func FailedHandshakeFinding(from string, target view.Member, err error) view.Finding {
	const format = "%s cannot complete a TLS handshake with {subject} on port %s, which a failover needs"
	port := portOf(target.Address)
	return view.NewSharedFinding(view.HandshakeFails, target.ID, format, from, port).WithDetails(err.Error()).
		Advise("compare the secrets, certificates and clocks of both. Run on %s: %s", from, remedy.Doctor)
}

// IsUnreached reports whether another member gets no answer from the node of status.
func IsUnreached(status view.Status) bool {
	return slices.ContainsFunc(status.Problems, func(f view.Finding) bool { return isAboutSilenceOf(status.Self, f) })
}

// isAboutSilenceOf reports whether f says that another member gets no answer from member.
func isAboutSilenceOf(member string, f view.Finding) bool {
	return f.Member == member && (f.Code == view.Unanswered || f.Code == view.PortClosed)
}

// ExplainOwnSilence rewords the findings in the leader's status that this node does not answer. This node runs and is
// in contact with the leader, so the packets of the others do not arrive here.
func (s *Facts) ExplainOwnSilence(status *view.Status) {
	problems := slices.Clone(status.Problems)
	for i, f := range problems {
		if isAboutSilenceOf(status.Self, f) {
			fact := "the others cannot reach this machine on port " + s.ownPort()
			explained := view.NewFinding(f.Code, fact).Because(view.CauseOwnPort)
			problems[i] = explained.WithAdvice(s.adviseOnOwnPort()).About(status.Self)
		}
	}
	setProblems(status, problems)
}

// adviseOnOwnPort returns what to do if the others cannot reach this node.
func (s *Facts) adviseOnOwnPort() remedy.Advice {
	if s.OpenPort.Text != "" {
		return s.OpenPort
	}
	const format = "correct node.advertise, or open this port in the firewalls of this machine and of its network. " +
		"With ufw: %s"
	return remedy.Advise(format, remedy.Commandf("sudo ufw allow %s/tcp", s.ownPort()))
}

// ownPort returns the port at which the other members reach this node.
func (s *Facts) ownPort() string { return portOf(s.Node.Address) }

// portOf returns the port of an address of the form host:port.
func portOf(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }

// hasNoNetwork reports whether this node reaches neither another member nor the cloud.
func (s *Facts) hasNoNetwork() bool {
	if !s.FailsNetworkTest {
		return false
	}
	if s.Leads() { // It is the member of a pair that has the vote.
		partner := s.OfMember(s.PartnerOf(s.Self).ID)
		isReachedFromOutside := partner.mayServe() && partner.Comparison.HolderServes
		return partner.ReasonCode == fsm.ReasonUnreachable && !isReachedFromOutside
	}
	return !s.reachesAnyMachine()
}

// addNoNetwork returns found, and the finding that this node has no network. Its remedy replaces all advice about the
// other members, which are probably well.
func (s *Facts) addNoNetwork(found []view.Finding) []view.Finding {
	advice := remedy.Advise("check its links, routes and firewall: %s", remedy.Command("ip address"))
	for i, f := range found {
		if f.Member != s.Self || f.Code == view.NoServer {
			found[i] = f.WithAdvice(advice)
		}
	}
	fact := s.Self + " has no network: it reaches neither another member nor the cloud"
	if s.OnOwnNetwork() {
		fact = s.Self + " has no network: all its links are down"
	}
	return append(found, view.NewFinding(view.NoNetwork, fact).WithAdvice(advice).About(s.Self))
}
