package view

import (
	"fmt"
	"slices"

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
	if s.MayLackAddress() || s.isOwnHoldUnconfirmed() {
		return nil
	}
	for _, ip := range s.Addresses {
		holder, isMember := s.Member(ip.Holder)
		if f, clientsFail := s.clientsFinding(ip, holder); clientsFail && isMember && holder.State != StateUnreachable {
			f.IsUncertain = f.IsUncertain || s.mayHaveMissedRepair(ip, holder)
			found = append(found, f)
		}
	}
	return found
}

// mayHaveMissedRepair reports whether this node, which has no leader, knows only from its log that holder has ip, or
// that holder fails. The log may be old: a node with a stalled disk does not even notice the next leader.
func (s Status) mayHaveMissedRepair(ip Address, holder Member) bool {
	showsFaultOfHAProxy := func(c Check) bool { return !c.OK && c.Cause != "" }
	isFaultFresh := holder.ID == s.Self || slices.ContainsFunc(holder.Checks, showsFaultOfHAProxy)
	hasNobodyQuorum := len(s.NameVotersMissingForQuorum()) > 0 && !s.MayOthersHaveLeader()
	isHolderKnown := ip.Kept || s.hasConfirmedHolder() || hasNobodyQuorum
	return !isFaultFresh || !isHolderKnown
}

// hasConfirmedHolder reports whether this node has learned who has the addresses since it lost its leader. Otherwise
// another member may have taken them.
func (s Status) hasConfirmedHolder() bool { return s.HoldsAlone || len(s.LostHolders) > 0 }

// listMissingVoters returns the voters that do not answer this node.
func (s Status) listMissingVoters() []Member {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return !m.Voter || m.State != StateUnreachable })
}

// NameVotersMissingForQuorum returns the names of the voters that do not answer this node, or nil if the others are a quorum.
func (s Status) NameVotersMissingForQuorum() (names []string) {
	if s.countAnsweringVoters() >= s.Raft.Quorum {
		return nil
	}
	for _, m := range s.listMissingVoters() {
		names = append(names, m.ID)
	}
	return names
}

// MayOthersHaveLeader reports whether the members that do not answer this node could have a quorum of their own. A member whose
// daemon is known to have stopped does not count.
func (s Status) MayOthersHaveLeader() bool {
	mayRun := slices.DeleteFunc(s.listMissingVoters(), func(m Member) bool { return m.Silence == "" })
	return len(mayRun) >= s.Raft.Quorum
}

// SilenceOfMachine is the Silence of a member whose machine cannot be reached at all.
const SilenceOfMachine = "the machine is down, or the network or a firewall drops the packets"

// causeSilentMachine is the Cause of the finding about such a member.
const causeSilentMachine Cause = "silent machine"

// silenceFindings returns why each missing voter does not answer, unless only its daemon has stopped.
func (s Status) silenceFindings() (found []Finding) {
	for _, m := range s.listMissingVoters() {
		if m.Silence == "" {
			continue
		}
		f := NewFinding(Unanswered, fmt.Sprintf("%s cannot connect to %s at %s", s.Self, m.ID, m.Address)).WithOutput(m.Silence).About(m.ID)
		if m.Silence == SilenceOfMachine {
			f = f.Because(causeSilentMachine)
		}
		found = append(found, f.Advise("if buoy is running, find the cause there: %s", remedy.Doctor))
	}
	if len(found) > 0 && s.OpenPort.Text != "" && s.FirewallIsNew {
		fact := fmt.Sprintf("the firewall on %s may keep the other members from its port %s", s.Self, s.ownPort())
		found = slices.Insert(found, 0, NewFinding(Unanswered, fact).Because(causeOwnPort).WithAdvice(s.OpenPort).About(s.Self))
	}
	return found
}

// noLeaderFinding returns why there is no leader, what that means for the addresses, and what to do about it.
func (s Status) noLeaderFinding() Finding {
	if i := slices.IndexFunc(s.LostHolders, func(h LostHolder) bool { return h.HasTakenOver && h.Accepts }); i >= 0 {
		h := s.LostHolders[i]
		holder, _ := s.Member(h.Member)
		return NewFinding(NoLeader, s.Self+" has lost contact with its cluster").AddSentence("%s has taken over %s", h.Member, h.IP).
			WithAdvice(adviceRepairNetwork).About(h.Member).WithDetails(holder.Silence)
	}
	if standby := s.PartnerOf(s.Self); s.hasOnlyLostStandby() {
		return s.UnansweredFinding(standby.ID).withCode(NoLeader).WithDetails(standby.Silence)
	}
	f := NewFinding(NoLeader, "no leader has been elected yet").withSearchAdvice(adviceSeeLog)
	if missing := s.NameVotersMissingForQuorum(); len(missing) > 0 {
		verb := "do"
		if len(missing) == 1 {
			verb = "does"
		}
		fact := fmt.Sprintf("%s has no leader: %s %s not answer, so there is no quorum", s.Self, joinNames(missing, "and"), verb)
		f = NewFinding(NoLeader, fact).WithAdvice(s.adviseOnNoLeader(missing))
	}
	return s.addLeaderlessOutlook(f)
}

// hasOnlyLostStandby reports whether this node is the holder of a pair, as the cloud confirms, and nothing shows that its standby
// still runs, or has only got a new address.
func (s Status) hasOnlyLostStandby() bool {
	own, _ := s.Own()
	standby := s.PartnerOf(s.Self)
	return s.Pair && s.HoldsAlone && standby.State == StateUnreachable && !standby.Refuses && own.Address == s.Node.Address
}

// adviseOnNoLeader returns what to do if there is no quorum without the missing voters.
func (s Status) adviseOnNoLeader(missing []string) remedy.Advice {
	if s.seemsIsolated() {
		return adviceRepairNetwork
	}
	which := joinNames(missing, "and")
	if needed := s.Raft.Quorum - s.countAnsweringVoters(); needed == 1 {
		which = joinNames(missing, "or")
	}
	advice := remedy.Advise("bring back %s. If the machine is up, and no firewall blocks it, start buoy there: %s", which, commandStartBuoy)
	isAlone := s.countAnsweringVoters() == 1
	if s.Pair { // This node may have no vote.
		isAlone = s.PartnerOf(s.Self).State == StateUnreachable
	}
	if own, _ := s.Own(); own.Address != s.Node.Address && isAlone {
		return advice.Append(". If the others have new addresses like this machine, write them into peers in buoy.yaml here, and restart buoy")
	}
	return advice.Append("%s%s", s.adviseOnManualMove(), s.adviseOnRecovery())
}

// adviceRepairNetwork is the remedy for a node that is cut off from members that serve.
var adviceRepairNetwork = remedy.Advise("repair the network between the members. To see what fails: %s", remedy.Doctor)

// seemsIsolated reports whether this node has no leader because it is cut off from members that are running.
func (s Status) seemsIsolated() bool {
	holderServes := slices.ContainsFunc(s.LostHolders, func(h LostHolder) bool { return h.Accepts })
	return s.Others != nil || s.hasNoNetwork() || (holderServes && !s.reachesAnyMachine())
}

// reachesAnyMachine reports whether the machine of another member answers this node, if only with a refusal.
func (s Status) reachesAnyMachine() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.ID != s.Self && (m.Silence == "" || m.Refuses) })
}

// adviceSeeLog is the remedy for a fault whose cause only the daemon's log shows.
var adviceSeeLog = remedy.Advise("read the log: %s", commandLog)

// addLeaderlessOutlook returns f with what the lack of a leader means for the addresses. It is degraded unless each address is at a
// member that seems to serve.
func (s Status) addLeaderlessOutlook(f Finding) Finding {
	switch {
	case s.MayLackAddress():
		return f.AddSentence("%s", s.describeUnkeptAddresses()).withHealth(HealthDegraded)
	case s.OnOwnNetwork():
		f = f.AddSentence("%s", s.describeKeptAddresses())
	case s.isOwnHoldUnconfirmed():
		return f.AddSentence("The cloud does not confirm that %s still has the address", s.Self).withHealth(HealthDegraded)
	case !slices.ContainsFunc(s.Members, s.Holds):
		f.Health = HealthDegraded
	}
	for _, ip := range s.Addresses {
		if holder, _ := s.Member(ip.Holder); holder.ClientsFail || ip.Verdict.ClientsGetErrors() {
			f = f.withHealth(HealthDegraded).At(ip.IP)
		}
		if s.wasMovedByHand(ip) && !s.isManual(ip) {
			f = f.AddSentence("%s has been moved to %s", ip.IP, ip.Holder)
		}
	}
	if s.seemsIsolated() {
		return f.AddSentence("The holder still accepts connections from outside")
	}
	return f.AddSentence("Without a leader, buoy cannot move the address")
}

// isolatedNodeFinding returns the problem that the other members have a leader, and this node does not.
func (s Status) isolatedNodeFinding() Finding {
	o := s.Others
	f := NewFinding(NoLeader, fmt.Sprintf("%s is isolated from its cluster, which %s leads", s.Self, o.Raft.Leader)).About(s.Self).
		AddSentence("%s", o.Headline()).withSearchAdvice(adviceSeeLog)
	leader, _ := s.Member(o.Raft.Leader)
	selfThere, _ := o.Member(s.Self)
	isLeadersView := o.Raft.State == "Leader" // Only the leader knows who answers.
	switch {
	case isLeadersView && selfThere.State == StateUnreachable, leader.Silence != "" && s.FirewallIsNew && s.OpenPort.Text != "":
		f = f.AddSentence("The others cannot reach this machine on port %s (%s)", s.ownPort(), selfThere.Address).WithAdvice(s.adviseOnOwnPort())
	case isLeadersView && selfThere.Address != "" && selfThere.Address != s.Node.Address:
		f = f.AddSentence("%s also runs at %s, with a copy of this data directory", s.Self, selfThere.Address).
			Advise("stop buoy on one of the two, move its data directory away, and let it join as a new node")
	case leader.Silence != "":
		f = f.AddSentence("%s cannot connect to %s: %s", s.Self, leader.ID, leader.Silence).Advise("let this machine connect to %s", leader.Address)
	}
	if o.Health == HealthDegraded {
		f.Health = HealthDegraded
	}
	return f
}
