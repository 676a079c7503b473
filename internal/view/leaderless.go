package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// leaderlessFindings returns what is wrong while this node has no leader.
func (s Status) leaderlessFindings() []Finding {
	if s.Others != nil {
		return []Finding{s.isolatedNodeFinding()}
	}
	return slices.Concat(s.leaderlessClientFindings(), []Finding{s.noLeaderFinding()}, s.silenceFindings())
}

// leaderlessClientFindings returns why the clients of a holder that answers this node fail. That can be repaired without a leader.
func (s Status) leaderlessClientFindings() (found []Finding) {
	if s.OnOwnNetwork() || s.isOwnHoldUnconfirmed() {
		return nil
	}
	for _, ip := range s.Addresses {
		holder, isMember := s.Member(ip.Holder)
		switch {
		case !isMember || holder.State == StateUnreachable:
		case ip.Verdict.ClientsGetErrors() && (!ip.Verdict.Dead || holder.Reason == ""):
			fact := fmt.Sprintf("%s is on %s, which %s", ip.IP, holder.ID, describeErrors(ip.Verdict))
			found = append(found, NewFinding(NoServer, fact).WithAdvice(adviseOnErrors(ip.Verdict, holder)).About(holder.ID).At(ip.IP))
		case holder.ClientsFail:
			found = append(found, s.holderDownFinding(ip, holder))
		}
	}
	return found
}

// listMissingVoters returns the voters that do not answer this node.
func (s Status) listMissingVoters() []Member {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return !m.Voter || m.State != StateUnreachable })
}

// silenceFindings returns why each missing voter does not answer, unless only its daemon has stopped.
func (s Status) silenceFindings() (found []Finding) {
	for _, m := range s.listMissingVoters() {
		if m.Silence != "" {
			fact := fmt.Sprintf("%s does not answer %s: %s", m.ID, s.Self, m.Silence)
			found = append(found, NewFinding(Unanswered, fact).Advise("if it runs, %s there says why", remedy.Doctor).About(m.ID))
		}
	}
	if len(found) > 0 && s.OpenPort.Text != "" && s.FirewallIsNew {
		fact := fmt.Sprintf("the firewall on %s may keep the other members from its port %s", s.Self, s.ownPort())
		found = slices.Insert(found, 0, NewFinding(Unanswered, fact).WithAdvice(s.OpenPort).About(s.Self))
	}
	return found
}

// noLeaderFinding returns what the lack of a leader means for the clients, and what to do about it.
func (s Status) noLeaderFinding() Finding {
	if h, isTaken := s.findTakeover(); isTaken {
		holder, _ := s.Member(h.Member)
		return NewFinding(NoLeader, fmt.Sprintf("%s has taken over %s; this machine does not reach %[1]s", h.Member, h.IP)).
			WithAdvice(adviceRepairNetwork).About(h.Member).WithDetails(holder.Silence)
	}
	if standby := s.PartnerOf(s.Self); s.hasOnlyLostStandby() {
		return NewFinding(NoLeader, describeLostPartner(standby, s.Self)).
			WithAdvice(adviseOnLostPartner(s.Self)).About(standby.ID).WithDetails(standby.Silence)
	}
	needed := s.Raft.Quorum - s.countAnsweringVoters()
	until := "until the members elect one"
	switch {
	case needed > 0 && s.Pair:
		until = fmt.Sprintf("until %s, which has the vote, is back", s.PartnerOf(s.Self).ID)
	case needed == 1:
		until = "until another member is back"
	case needed > 1:
		until = fmt.Sprintf("until %d more members are back", needed)
	}
	places, health := s.describeLeaderlessAddresses()
	return NewFinding(NoLeader, fmt.Sprintf("no leader: %s %s", places, until)).WithAdvice(s.adviseOnNoLeader(needed)).withHealth(health)
}

// hasOnlyLostStandby reports whether this node is the holder of a pair, as the cloud confirms, and nothing shows that its standby
// still runs, or has only got a new address.
func (s Status) hasOnlyLostStandby() bool {
	own, _ := s.Own()
	standby := s.PartnerOf(s.Self)
	return s.Pair && s.HoldsAlone && standby.State == StateUnreachable && !standby.Refuses && own.Address == s.Node.Address
}

// adviseOnNoLeader returns what to do if a majority needs so many more voters.
func (s Status) adviseOnNoLeader(needed int) remedy.Advice {
	if needed <= 0 {
		return adviceSeeLog
	}
	if slices.ContainsFunc(s.LostHolders, func(h LostHolder) bool { return h.Accepts }) && !s.reachesAnyMachine() {
		return adviceRepairNetwork
	}
	var missing []string
	for _, m := range s.listMissingVoters() {
		missing = append(missing, m.ID)
	}
	separator := ", "
	if needed == 1 {
		separator = " or "
	}
	advice := remedy.Advise("start buoy on %s with %s", strings.Join(missing, separator), commandStartBuoy)
	if len(s.silenceFindings()) > 0 {
		advice = advice.Append(" or, if it is running there, fix the problem below")
	}
	isAlone := s.countAnsweringVoters() == 1
	if s.Pair { // This node may have no vote.
		isAlone = s.PartnerOf(s.Self).State == StateUnreachable
	}
	if own, _ := s.Own(); own.Address != s.Node.Address && isAlone {
		return advice.Append(" or, if those machines have new addresses like this one, write these into peers in buoy.yaml here, and restart buoy")
	}
	return advice.Append("%s%s", s.adviseOnManualMove(), s.adviseOnRecovery())
}

// adviceRepairNetwork is the remedy for a node that is cut off from members that serve.
var adviceRepairNetwork = remedy.Advise("repair the network between the members: %s here says what fails", remedy.Doctor)

// reachesAnyMachine reports whether the machine of another member answers this node, if only with a refusal.
func (s Status) reachesAnyMachine() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.ID != s.Self && (m.Silence == "" || m.Refuses) })
}

// adviceSeeLog is the remedy for a fault whose cause only the daemon's log shows.
var adviceSeeLog = remedy.Advise("see why with %s", commandLog)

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
		place := "stays on"
		if slices.ContainsFunc(s.LostHolders, func(h LostHolder) bool { return h.IP == ip.IP && h.HasTakenOver }) {
			place = "has been taken over by"
		}
		if s.wasMovedByHand(ip) {
			place = "has been moved, and stays on"
		}
		all = append(all, fmt.Sprintf("%s %s %s, which %s,", ip.IP, place, holder.ID, service))
	}
	if len(all) == 0 {
		return "the address stays where it is", HealthDegraded
	}
	return strings.Join(all, " "), h
}

// isolatedNodeFinding returns the problem that the other members have a leader, and this node does not.
func (s Status) isolatedNodeFinding() Finding {
	o := s.Others
	fact := fmt.Sprintf("%s is isolated from its cluster, which %s leads", s.Self, o.Raft.Leader)
	for _, ip := range o.Addresses {
		fact += ", and " + o.DescribePlace(ip)
	}
	leader, _ := s.Member(o.Raft.Leader)
	selfThere, _ := o.Member(s.Self)
	advice := adviceSeeLog
	isLeadersView := o.Raft.State == "Leader" // Only the leader knows who answers.
	switch {
	case isLeadersView && selfThere.State == StateUnreachable:
		fact += fmt.Sprintf(", but %s: %s gets no answer from %s", s.describeOwnPortClosed(), o.Raft.Leader, selfThere.Address)
		advice = s.adviseOnOwnPort()
	case isLeadersView && selfThere.Address != "" && selfThere.Address != s.Node.Address:
		fact += fmt.Sprintf(". %s also runs at %s, with a copy of this data directory", s.Self, selfThere.Address)
		advice = remedy.Advise("stop buoy on one of the two, move its data directory away, and let it join as a new node")
	case leader.Silence != "":
		fact += fmt.Sprintf(". %s does not answer %s: %s", leader.ID, s.Self, leader.Silence)
		advice = remedy.Advise("open that port to this machine")
	}
	f := NewFinding(NoLeader, fact).WithAdvice(advice).About(s.Self)
	if o.Health == HealthDegraded {
		f.Health = HealthDegraded
	}
	return f
}
