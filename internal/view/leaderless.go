package view

import (
	"fmt"
	"slices"
	"strings"
)

// leaderlessFindings returns what is wrong while this node has no leader.
func (s Status) leaderlessFindings() []Finding {
	if s.Others != nil {
		return []Finding{s.isolatedNodeFinding()}
	}
	var missing []string
	var silent []Finding
	for _, m := range s.Members {
		if !m.Voter || m.State != StateUnreachable {
			continue
		}
		missing = append(missing, m.ID)
		if m.Silence != "" {
			fact := fmt.Sprintf("%s does not answer %s: %s", m.ID, s.Self, m.Silence)
			silent = append(silent, Warning(Unanswered, fact, `if it runs, "sudo buoy doctor" there says why`).About(m.ID))
		}
	}
	until := "until the members elect one"
	remedy := remedySeeLog
	needed := s.Raft.Quorum - s.countAnsweringVoters()
	if needed == 1 {
		until = "until another member is back"
		remedy = remedyToStartBuoy(strings.Join(missing, " or "))
	} else if needed > 1 {
		until = fmt.Sprintf("until %d more members are back", needed)
		remedy = remedyToStartBuoy(strings.Join(missing, ", "))
	}
	if s.Pair && needed > 0 {
		until = fmt.Sprintf("until %s, which has the vote, is back", s.PartnerOf(s.Self).ID)
	}
	if needed > 0 && len(silent) > 0 {
		remedy += " or, if it is running there, fix the problem below"
	}
	places, health := s.describeLeaderlessAddresses()
	own, _ := s.Own()
	isAlone := s.countAnsweringVoters() == 1
	if s.Pair { // This node may have no vote.
		isAlone = s.PartnerOf(s.Self).State == StateUnreachable
	}
	if own.Address != s.Node.Address && isAlone {
		remedy += " or, if those machines have new addresses like this one, write these into peers in buoy.yaml here, and restart buoy"
	} else {
		remedy += s.describeRecovery()
	}
	f := Warning(NoLeader, fmt.Sprintf("no leader: %s %s", places, until), remedy)
	f.Health = health
	if len(silent) > 0 && s.OpenPortRemedy != "" {
		fact := fmt.Sprintf("the firewall on %s may keep the other members from its port %s", s.Self, s.ownPort())
		firewall := Warning(Unanswered, fact, s.OpenPortRemedy)
		silent = append([]Finding{firewall.About(s.Self)}, silent...)
	}
	return append([]Finding{f}, silent...)
}

func remedyToStartBuoy(members string) string {
	return fmt.Sprintf(`start buoy on %s with "sudo systemctl start buoy"`, members)
}

// remedySeeLog is the remedy for a fault whose cause only the daemon's log shows.
const remedySeeLog = `see why with "journalctl -u buoy"`

// describeLeaderlessAddresses returns where each address stays while there is no leader, and how bad that is for the
// clients.
func (s Status) describeLeaderlessAddresses() (places string, h Health) {
	if s.OnOwnNetwork() { // A leader that loses its majority removes the address from its machine.
		return "no machine has the address, and clients get no answer,", HealthDegraded
	}
	if s.isOwnHoldUnconfirmed() {
		return fmt.Sprintf("the cloud does not confirm that %s still has the address, and %s cannot claim it", s.Self, s.Self), HealthDegraded
	}
	h = HealthWarning
	var all []string
	for _, ip := range s.Addresses {
		holder, isMember := s.Member(ip.Holder)
		if !isMember {
			continue
		}
		service := "serves its clients"
		if holder.MayServe() { // Without a leader, only probes tell, and they send no request.
			service = "may still serve its clients"
			if holder.Comparison.HolderServes {
				service = "still accepts its clients' connections"
			}
		}
		if holder.ClientsFail {
			h = HealthDegraded
			service = "does not answer"
			if holder.State != StateUnreachable {
				service = "does not serve"
			}
		}
		if ip.Verdict.ClientsGetErrors() && !holder.ClientsFail {
			h = HealthDegraded
			service = describeErrors(ip.Verdict)
		}
		all = append(all, fmt.Sprintf("%s stays on %s, which %s,", ip.IP, holder.ID, service))
	}
	if len(all) == 0 {
		return "the address stays where it is", HealthDegraded
	}
	return strings.Join(all, " "), h
}

// describeRecovery returns the part of a remedy that says how to recover if the missing members are lost for good. It
// returns "" if enough members answer, or if a missing member is known to run.
func (s Status) describeRecovery() string {
	runs := func(m Member) bool { return m.Refuses }
	if s.RecoverCommands == "" || s.countAnsweringVoters() >= s.Raft.Quorum || slices.ContainsFunc(s.Members, runs) {
		return ""
	}
	if s.Pair {
		return fmt.Sprintf(" or, if %s is gone for good, not just cut off:\n%s", s.PartnerOf(s.Self).ID, s.RecoverCommands)
	}
	var survivors []string
	for _, m := range s.Members {
		if m.ID != s.Self && m.State != StateUnreachable {
			survivors = append(survivors, m.ID)
		}
	}
	first := ""
	if len(survivors) > 0 {
		first = " stop buoy on " + strings.Join(survivors, " and ") + ", and type here"
	}
	return " or, if they are gone for good, not just cut off:" + first + "\n" + s.RecoverCommands
}

// isolatedNodeFinding returns the problem that the other members have a leader, and this node does not.
func (s Status) isolatedNodeFinding() Finding {
	o := s.Others
	fact := fmt.Sprintf("%s is cut off from its cluster, which %s leads", s.Self, o.Raft.Leader)
	for _, ip := range o.Addresses {
		fact += ", and " + o.DescribePlace(ip)
	}
	leader, _ := s.Member(o.Raft.Leader)
	selfThere, _ := o.Member(s.Self)
	remedy := remedySeeLog
	isLeadersView := o.Raft.State == "Leader" // Only the leader knows who answers.
	switch {
	case isLeadersView && selfThere.State == StateUnreachable:
		fact += fmt.Sprintf(", but %s: %s gets no answer from %s", s.describeOwnPortClosed(), o.Raft.Leader, selfThere.Address)
		remedy = s.remedyForOwnPort()
	case isLeadersView && selfThere.Address != "" && selfThere.Address != s.Node.Address:
		fact += fmt.Sprintf(". %s also runs at %s, with a copy of this data directory", s.Self, selfThere.Address)
		remedy = "stop buoy on one of the two, move its data directory away, and let it join as a new node"
	case leader.Silence != "":
		fact += fmt.Sprintf(". %s does not answer %s: %s", leader.ID, s.Self, leader.Silence)
		remedy = "open that port to this machine"
	}
	f := Warning(NoLeader, fact, remedy).About(s.Self)
	if o.Health == HealthDegraded {
		f.Health = HealthDegraded
	}
	return f
}

// ExplainOwnSilence rewords the leader's findings that this node does not answer. This node runs and is in contact with the
// leader, so the packets of the others do not arrive here. own is the view of this node.
func (s *Status) ExplainOwnSilence(own Status) {
	s.Node, s.OpenPortRemedy = own.Node, own.OpenPortRemedy
	problems := slices.Clone(s.Problems)
	for i, f := range problems {
		if s.isAboutOwnSilence(f) {
			problems[i] = Warning(f.Code, s.describeOwnPortClosed(), s.remedyForOwnPort()).About(s.Self)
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
	return []Finding{Warning(PortClosed, fact, `open that port in the firewall there, as "buoy status" there says`).About(leader.ID)}
}

// describeOwnPortClosed returns the fact that the members' port of this node is closed to the others.
func (s Status) describeOwnPortClosed() string {
	return "the others cannot reach this machine on port " + s.ownPort()
}

// remedyForOwnPort returns what to do if the others cannot reach this node.
func (s Status) remedyForOwnPort() string {
	if s.OpenPortRemedy != "" {
		return s.OpenPortRemedy
	}
	return fmt.Sprintf(`open this port in the firewalls of this machine and of its network, `+
		`such as with "sudo ufw allow %s/tcp", or correct node.advertise`, s.ownPort())
}

// ownPort returns the port at which the other members reach this node.
func (s Status) ownPort() string {
	return s.Node.Address[strings.LastIndexByte(s.Node.Address, ':')+1:]
}
