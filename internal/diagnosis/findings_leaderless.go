package diagnosis

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// leaderlessFindings returns what is wrong while this node has no leader.
func (s *Facts) leaderlessFindings() []view.Finding {
	if s.Others != nil {
		return []view.Finding{s.isolatedNodeFinding()}
	}
	return slices.Concat(s.leaderlessClientFindings(), []view.Finding{s.noLeaderFinding()}, s.silenceFindings())
}

// leaderlessClientFindings returns why the clients of a holder that answers this node fail. That can be repaired
// without a leader.
func (s *Facts) leaderlessClientFindings() (found []view.Finding) {
	if s.MayLackAddress() || s.isOwnHoldUnconfirmed() {
		return nil
	}
	for _, ip := range s.Addresses {
		holder, isMember := s.Member(ip.Holder)
		f, clientsFail := s.clientsFinding(ip, holder)
		if clientsFail && isMember && holder.State != view.StateUnreachable && !ip.IsReached {
			f.IsUncertain = f.IsUncertain || s.mayHaveMissedRepair(ip, holder)
			found = append(found, f)
		}
	}
	return found
}

// mayHaveMissedRepair reports whether this node, which has no leader, knows only from its log that holder has ip, or
// that holder fails. The log may be old: a node with a stalled disk does not even notice the next leader.
func (s *Facts) mayHaveMissedRepair(ip view.Address, holder view.Member) bool {
	showsFaultOfHAProxy := func(c view.Check) bool { return !c.OK && c.Cause != "" }
	isFaultFresh := holder.ID == s.Self || slices.ContainsFunc(holder.Checks, showsFaultOfHAProxy)
	hasNobodyQuorum := len(s.NameVotersMissingForQuorum()) > 0 && !s.mayOthersHaveLeader()
	isHolderKnown := ip.Kept || s.hasConfirmedHolder() || hasNobodyQuorum
	return !isFaultFresh || !isHolderKnown
}

// listMissingVoters returns the voters that do not answer this node.
func (s *Facts) listMissingVoters() []view.Member {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m view.Member) bool {
		return !m.Voter || m.State != view.StateUnreachable
	})
}

// NameVotersMissingForQuorum returns the names of the voters that do not answer this node, or nil if the others are a
// quorum.
func (s *Facts) NameVotersMissingForQuorum() (names []string) {
	if s.CountAnsweringVoters() >= s.Raft.Quorum {
		return nil
	}
	for _, m := range s.listMissingVoters() {
		names = append(names, m.ID)
	}
	return names
}

// mayOthersHaveLeader reports whether the members that do not answer this node could have a quorum of their own. A
// member whose daemon is known to have stopped does not count.
func (s *Facts) mayOthersHaveLeader() bool {
	hasStopped := func(m view.Member) bool { return s.OfMember(m.ID).Silence == "" }
	mayRun := slices.DeleteFunc(s.listMissingVoters(), hasStopped)
	return len(mayRun) >= s.Raft.Quorum
}

// SilenceOfMachine is the MemberFacts.Silence of a member whose machine cannot be reached at all.
const SilenceOfMachine = "the machine is down, or the network or a firewall drops the packets"

// silenceFindings returns why each missing voter does not answer, unless only its daemon has stopped.
func (s *Facts) silenceFindings() (found []view.Finding) {
	for _, m := range s.listMissingVoters() {
		silence := s.OfMember(m.ID).Silence
		if silence == "" {
			continue
		}
		fact := fmt.Sprintf("%s cannot connect to %s at %s", s.Self, m.ID, m.Address)
		f := view.NewFinding(view.Unanswered, fact).WithOutput(silence).About(m.ID)
		if silence == SilenceOfMachine {
			f = f.Because(view.CauseSilentMachine)
		}
		found = append(found, f.Advise("if buoy is running, find the cause there: %s", remedy.Doctor))
	}
	if len(found) > 0 && s.OpenPort.Text != "" && s.FirewallIsNew {
		fact := fmt.Sprintf("the firewall on %s may keep the other members from its port %s", s.Self, s.ownPort())
		f := view.NewFinding(view.Unanswered, fact).Because(view.CauseOwnPort).WithAdvice(s.OpenPort).About(s.Self)
		found = slices.Insert(found, 0, f)
	}
	return found
}

// noLeaderFinding returns why there is no leader, what that means for the addresses, and what to do about it.
func (s *Facts) noLeaderFinding() view.Finding {
	servesInstead := func(h view.LostHolder) bool { return h.HasTakenOver && h.Accepts }
	if i := slices.IndexFunc(s.LostHolders, servesInstead); i >= 0 {
		h := s.LostHolders[i]
		holder, _ := s.Member(h.Member)
		return view.NewFinding(view.NoLeader, s.Self+" has lost contact with its cluster").
			AddSentence("%s has taken over %s", h.Member, h.IP).
			WithAdvice(adviceRepairNetwork).About(h.Member).WithDetails(s.OfMember(holder.ID).Silence)
	}
	if standby := s.PartnerOf(s.Self); s.hasOnlyLostStandby() {
		return s.UnansweredFinding(standby.ID).WithCode(view.NoLeader).WithDetails(s.OfMember(standby.ID).Silence)
	}
	f := view.NewFinding(view.NoLeader, "no leader has been elected yet").WithSearchAdvice(adviceSeeLog)
	if missing := s.NameVotersMissingForQuorum(); len(missing) > 0 {
		verb := "do"
		if len(missing) == 1 {
			verb = "does"
		}
		const format = "%s has no leader: %s %s not answer, so there is no quorum"
		fact := fmt.Sprintf(format, s.Self, view.JoinNames(missing, "and"), verb)
		f = view.NewFinding(view.NoLeader, fact).WithAdvice(s.adviseOnNoLeader(missing))
	}
	return s.addLeaderlessOutlook(f)
}

// seemsIsolated reports whether this node has no leader because it is cut off from members that are running.
func (s *Facts) seemsIsolated() bool {
	holderServes := slices.ContainsFunc(s.LostHolders, func(h view.LostHolder) bool { return h.Accepts })
	if own, _ := s.Own(); own.Role == fsm.RoleWitness { // An address that does not answer may have lost its holder.
		isUnreached := func(ip view.Address) bool { return !ip.IsReached }
		holderServes = holderServes && !slices.ContainsFunc(s.Addresses, isUnreached)
	}
	return s.Others != nil || s.hasNoNetwork() || (holderServes && !s.reachesAnyMachine())
}

// reachesAnyMachine reports whether the machine of another member answers this node, if only with a refusal.
func (s *Facts) reachesAnyMachine() bool {
	return slices.ContainsFunc(s.Members, func(m view.Member) bool {
		facts := s.OfMember(m.ID)
		return m.ID != s.Self && (facts.Silence == "" || facts.Refuses)
	})
}

// addLeaderlessOutlook returns f with what the lack of a leader means for the addresses. It is degraded unless each
// address is at a member that seems to serve.
func (s *Facts) addLeaderlessOutlook(f view.Finding) view.Finding {
	switch {
	case s.MayLackAddress():
		return f.AddSentence("%s", s.describeUnkeptAddresses()).WithHealth(view.HealthDegraded)
	case s.OnOwnNetwork():
		f = f.AddSentence("%s", s.describeKeptAddresses())
	case s.isOwnHoldUnconfirmed():
		return f.AddSentence("The cloud does not confirm that %s still has the address", s.Self).
			WithHealth(view.HealthDegraded)
	case !slices.ContainsFunc(s.Members, s.Holds):
		f.Health = view.HealthDegraded
	}
	for _, ip := range s.Addresses {
		holder, _ := s.Member(ip.Holder)
		if !ip.IsReached && (holder.ClientsFail || s.OfAddress(ip.IP).Verdict.ClientsGetErrors()) {
			f = f.WithHealth(view.HealthDegraded).At(ip.IP)
		}
	}
	f = addSentences(f, s.describeMovesByHand()...)
	if s.seemsIsolated() {
		return f.AddSentence("The holder still accepts connections from outside")
	}
	return f.AddSentence("Without a leader, buoy cannot move the address")
}

// describeUnkeptAddresses returns what this node knows about the addresses that no machine is known to keep.
func (s *Facts) describeUnkeptAddresses() string {
	which := "the address"
	if unkept := s.ListUnkeptAddresses(); len(unkept) < len(s.Addresses) {
		which = nameAddresses(unkept, "or")
	}
	if s.mayOtherHaveAddress() {
		return fmt.Sprintf("%s does not have %s, and cannot tell whether one of the others has it", s.Self, which)
	}
	return "Without a leader, no machine has " + which
}

// describeKeptAddresses returns which member has the addresses, all of which are kept.
func (s *Facts) describeKeptAddresses() string {
	if i := slices.IndexFunc(s.Addresses, s.IsManual); i >= 0 {
		return "The address was added by hand on " + s.Addresses[i].Holder
	}
	// During a pause, the address may be keepalived's.
	if holder, isKept := s.findKeepingMember(); isKept && s.Paused == nil {
		return holder.ID + " keeps the address, but would lose it if buoy restarted there"
	}
	if s.Addresses[0].IsReached {
		return "Another machine has the address"
	}
	return s.Addresses[0].Holder + " still has the address"
}

// findKeepingMember returns a member with keep_without_majority that has an address, and answers this node.
func (s *Facts) findKeepingMember() (view.Member, bool) {
	for _, ip := range s.Addresses {
		if holder, _ := s.Member(ip.Holder); ip.Kept && holder.KeepsAddresses && holder.State != view.StateUnreachable {
			return holder, true
		}
	}
	return view.Member{}, false
}

// isolatedNodeFinding returns the problem that the other members have a leader, and this node does not.
func (s *Facts) isolatedNodeFinding() view.Finding {
	o := s.Others
	fact := fmt.Sprintf("%s is isolated from its cluster, which %s leads", s.Self, o.Raft.Leader)
	f := view.NewFinding(view.NoLeader, fact).About(s.Self).
		AddSentence("%s", o.Headline()).WithSearchAdvice(adviceSeeLog)
	leader, _ := s.Member(o.Raft.Leader)
	selfThere, _ := o.Member(s.Self)
	isLeadersView := o.Raft.State == "Leader" // Only the leader knows who answers.
	silence := s.OfMember(leader.ID).Silence
	suspectsFirewall := silence != "" && s.FirewallIsNew && s.OpenPort.Text != ""
	switch {
	case isLeadersView && selfThere.State == view.StateUnreachable, suspectsFirewall:
		f = f.AddSentence("The others cannot reach this machine on port %s (%s)", s.ownPort(), selfThere.Address).
			WithAdvice(s.adviseOnOwnPort())
	case isLeadersView && selfThere.Address != "" && selfThere.Address != s.Node.Address:
		f = f.AddSentence("%s also runs at %s, with a copy of this data directory", s.Self, selfThere.Address).
			Advise("stop buoy on one of the two, move its data directory away, and let it join as a new node")
	case silence != "":
		f = f.AddSentence("%s cannot connect to %s: %s", s.Self, leader.ID, silence).
			Advise("let this machine connect to %s", leader.Address)
	}
	if o.Health == view.HealthDegraded {
		f.Health = view.HealthDegraded
	}
	return f
}

// ListLeaderlessFaults returns the faults of members that belong into the history of a node without a leader, which has
// asked the other members and the cloud for the facts in s. An isolated node knows nothing about the others.
func (s *Facts) ListLeaderlessFaults() (faults []view.Finding) {
	missing := s.listMissingVoters()
	if s.seemsIsolated() || slices.ContainsFunc(missing, func(m view.Member) bool { return s.OfMember(m.ID).Refuses }) {
		f := view.NewFinding(view.NoLeader, s.Self+" has lost contact with its cluster")
		return []view.Finding{f.Because("isolated").About(s.Self)}
	}
	for _, m := range missing {
		f := view.NewFinding(view.NoLeader, m.ID+" does not answer, and "+s.Self+" has no leader")
		faults = append(faults, f.About(m.ID))
	}
	return faults
}
