package view

import (
	"fmt"
	"slices"
	"strings"
)

// leaderless returns what is wrong while this node has no leader.
func (s Status) leaderless() []Finding {
	if s.Others != nil {
		return []Finding{s.leftOut()}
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
	until, remedy := "until the members elect one", seeLog
	n := s.Raft.Quorum - s.answering()
	if n == 1 {
		until, remedy = "until another member is back", startBuoyOn(strings.Join(missing, " or "))
	} else if n > 1 {
		until, remedy = fmt.Sprintf("until %d more members are back", n), startBuoyOn(strings.Join(missing, ", "))
	}
	if n > 0 && len(silent) > 0 {
		remedy += " or, if it is running there, fix the problem below"
	}
	places, health := s.staying()
	if own, _ := s.Own(); own.Address != s.Node.Address && s.answering() == 1 {
		remedy += " or, if those machines have new addresses like this one, write these into peers in buoy.yaml here, and restart buoy"
	} else {
		remedy += s.recovery()
	}
	f := Warning(NoLeader, fmt.Sprintf("no leader: %s %s", places, until), remedy)
	f.Health = health
	if len(silent) > 0 && s.OpenPortRemedy != "" {
		firewall := Warning(Unanswered, fmt.Sprintf("the firewall on %s may keep the other members from its port %s", s.Self, s.ownPort()), s.OpenPortRemedy)
		silent = append([]Finding{firewall.About(s.Self)}, silent...)
	}
	return append([]Finding{f}, silent...)
}

func startBuoyOn(members string) string {
	return fmt.Sprintf(`start buoy on %s with "sudo systemctl start buoy"`, members)
}

// seeLog is the remedy where only the log knows more.
const seeLog = `see why with "journalctl -u buoy"`

// staying returns where the addresses stay without a leader, and how bad that is.
func (s Status) staying() (places string, h Health) {
	if s.OnOwnNetwork() { // A leader that loses its majority removes the address from its machine.
		return "no machine has the address, and clients get no answer,", HealthDegraded
	}
	h = HealthWarning
	var all []string
	for _, ip := range s.Addresses {
		holder, isMember := s.Member(ip.Holder)
		if !isMember {
			continue
		}
		does := "serves its clients"
		if holder.ClientsFail {
			h, does = HealthDegraded, "does not answer"
			if holder.State != StateUnreachable {
				does = "does not serve"
			}
		}
		if ip.Verdict.Red() && !holder.ClientsFail {
			h, does = HealthDegraded, describeErrors(ip.Verdict)
		}
		all = append(all, fmt.Sprintf("%s stays on %s, which %s,", ip.IP, holder.ID, does))
	}
	if len(all) == 0 {
		return "the address stays where it is", HealthDegraded
	}
	return strings.Join(all, " "), h
}

// recovery returns how to go on if the missing members are lost for good; "" if enough members answer or are known to run.
func (s Status) recovery() string {
	runs := func(m Member) bool { return m.Refuses }
	if s.RecoverCommands == "" || s.answering() >= s.Raft.Quorum || slices.ContainsFunc(s.Members, runs) {
		return ""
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

// leftOut returns the problem that the other members have a leader, and this node does not.
func (s Status) leftOut() Finding {
	o := s.Others
	fact := fmt.Sprintf("%s is cut off from its cluster, which %s leads", s.Self, o.Raft.Leader)
	for _, ip := range o.Addresses {
		fact += ", and " + o.DescribePlace(ip)
	}
	leader, _ := s.Member(o.Raft.Leader)
	there, _ := o.Member(s.Self)
	remedy := seeLog
	switch known := o.Raft.State == "Leader"; { // only the leader knows who answers
	case known && there.State == StateUnreachable:
		fact += fmt.Sprintf(", but %s: %s gets no answer from %s", s.unreachedHere(), o.Raft.Leader, there.Address)
		remedy = s.openOwnPort()
	case known && there.Address != "" && there.Address != s.Node.Address:
		fact += fmt.Sprintf(". %s also runs at %s, with a copy of this data directory", s.Self, there.Address)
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
		if s.missesSelf(f) {
			problems[i] = Warning(f.Code, s.unreachedHere(), s.openOwnPort()).About(s.Self)
		}
	}
	s.setProblems(problems)
}

// IsUnreached reports whether another member gets no answer from this node.
func (s Status) IsUnreached() bool { return slices.ContainsFunc(s.Problems, s.missesSelf) }

func (s Status) missesSelf(f Finding) bool {
	return f.Member == s.Self && (f.Code == Unanswered || f.Code == PortClosed)
}

// UnreachedLeader returns a finding for the leader if this node follows it, and could not ask it for its view. The leader opens
// its own connections, so it does not notice that its port is closed, and the next leader would take it for lost.
func (s Status) UnreachedLeader() []Finding {
	leader, known := s.Leader()
	if !known || !slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.Code == OwnView }) {
		return nil
	}
	fact := fmt.Sprintf("%s cannot reach %s at %s", s.Self, leader.ID, leader.Address)
	return []Finding{Warning(PortClosed, fact, `open that port in the firewall there, as "buoy status" there says`).About(leader.ID)}
}

// unreachedHere returns the fact that the members' port of this node is closed to the others.
func (s Status) unreachedHere() string {
	return "the others cannot reach this machine on port " + s.ownPort()
}

// openOwnPort returns what to do if the others cannot reach this node.
func (s Status) openOwnPort() string {
	if s.OpenPortRemedy != "" {
		return s.OpenPortRemedy
	}
	return fmt.Sprintf(`open this port in the firewalls of this machine and of its network, such as with "sudo ufw allow %s/tcp", or correct node.advertise`, s.ownPort())
}

// ownPort returns the port at which the other members reach this node.
func (s Status) ownPort() string {
	return s.Node.Address[strings.LastIndexByte(s.Node.Address, ':')+1:]
}
