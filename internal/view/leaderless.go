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
			silent = append(silent, Warning(fmt.Sprintf("%s does not answer %s: %s", m.ID, s.Self, m.Silence), "").About(Unanswered, m.ID))
		}
	}
	until, remedy := "until the members elect one", "see journalctl -u buoy"
	n := s.Raft.Quorum - s.answering()
	if n == 1 {
		until, remedy = "until another member is back", "start buoy on "+strings.Join(missing, " or ")
	} else if n > 1 {
		until, remedy = fmt.Sprintf("until %d more members are back", n), "start buoy on "+strings.Join(missing, ", ")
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
	f := Warning(fmt.Sprintf("no leader: %s %s", places, until), remedy)
	f.Health = health
	return append([]Finding{f}, silent...)
}

// staying returns where the addresses stay without a leader, and how bad that is.
func (s Status) staying() (places string, h Health) {
	h = HealthWarning
	var all []string
	for _, ip := range s.Addresses {
		holder, isMember := s.Member(ip.Holder)
		if !isMember {
			continue
		}
		does := "serves its clients"
		if holder.Unserved {
			h, does = HealthDegraded, "does not answer"
			if holder.State != StateUnreachable {
				does = "does not serve"
			}
		}
		if ip.Verdict.Red() && !holder.Unserved {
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
	if s.Recover == "" || s.answering() >= s.Raft.Quorum || slices.ContainsFunc(s.Members, runs) {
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
	return " or, if they are gone for good, not just cut off:" + first + "\n" + s.Recover
}

// leftOut returns the problem that the other members have a leader, and this node does not.
func (s Status) leftOut() Finding {
	o := s.Others
	fact := fmt.Sprintf("%s is cut off from its cluster, which %s leads", s.Self, o.Raft.Leader)
	for _, ip := range o.Addresses {
		fact += ", and " + o.Place(ip)
	}
	leader, _ := s.Member(o.Raft.Leader)
	there, _ := o.Member(s.Self)
	remedy := "see journalctl -u buoy"
	switch known := o.Raft.State == "Leader"; { // only the leader knows who answers
	case known && there.State == StateUnreachable:
		fact += fmt.Sprintf(". %s gets no answer from %s at %s", o.Raft.Leader, s.Self, there.Address)
		remedy = "open this port to the other members: a firewall drops their packets, or node.advertise is wrong"
	case known && there.Address != "" && there.Address != s.Node.Address:
		fact += fmt.Sprintf(". %s also runs at %s, with a copy of this data directory", s.Self, there.Address)
		remedy = "stop buoy on one of the two, move its data directory away, and let it join as a new node"
	case leader.Silence != "":
		fact += fmt.Sprintf(". %s does not answer %s: %s", leader.ID, s.Self, leader.Silence)
		remedy = "open that port to this machine"
	}
	f := Warning(fact, remedy)
	if o.Health == HealthDegraded {
		f.Health = HealthDegraded
	}
	return f
}
