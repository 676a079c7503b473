package diagnosis

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file computes the fields of the status that follow from the other facts, for Complete and Diagnose.

// nameInterfaces adds to each address the interface on which its holder has it.
func (s *Facts) nameInterfaces() {
	for _, m := range s.Members {
		interfaces := s.OfMember(m.ID).Report.Interfaces
		if interfaces == nil {
			continue
		}
		for i, ip := range s.Addresses {
			if ip.Holder == m.ID {
				s.Addresses[i].Interface = interfaces.NameOf(ip.IP)
				s.Addresses[i].IsUnprobed = interfaces.IsOnOther(ip.IP)
			}
		}
	}
}

// servesClients reports whether the balancer of m serves clients, as far as is known.
func (s *Facts) servesClients(m view.Member) bool {
	facts := s.OfMember(m.ID)
	if m.State == view.StateUnreachable {
		return facts.ReasonCode == fsm.ReasonStopped || facts.mayServe()
	}
	// A failing check with a weight only lowers the priority, and does not mean that clients get errors.
	fails := func(c fsm.Check) bool { return !c.OK && c.Weight == 0 && c.Output != "" }
	service := facts.Report.Service
	isStopped := service != nil && service.Stopped && !service.Overdue
	isDead := service != nil && service.Dead
	if facts.hasNoServer() || isDead || isStopped {
		return false
	}
	isInService := m.State != view.StateFault && m.State != view.StateDrained
	return isInService || !slices.ContainsFunc(facts.Report.Checks, fails)
}

// hasFailingPort returns the value of view.Member.PortFails for m.
func (s *Facts) hasFailingPort(m view.Member) bool {
	facts := s.OfMember(m.ID)
	if m.State == view.StateUnreachable { // Its last report is out of date.
		return facts.ReasonCode == fsm.ReasonPortsClosed || (facts.Comparison != nil && facts.Comparison.HolderFails)
	}
	service := facts.Report.Service
	isClosed := func(b fsm.Backend) bool { return b.Port && b.Proven && b.Failing && !b.MayBeOpen }
	return service != nil && !service.Overdue && slices.ContainsFunc(service.Backends, isClosed)
}

// hasNoServer reports whether the balancer of m has had no working server at all for some seconds.
func (m MemberFacts) hasNoServer() bool {
	return slices.ContainsFunc(m.Report.Checks, func(c fsm.Check) bool { return c.AllServersDown })
}

// findSuccessor returns the member that would take over first, or nil if there is none. The Reason says why that member
// is first, and what would prevent it from taking over.
func (s *Facts) findSuccessor() *view.Successor {
	if len(s.Successors) == 0 {
		return nil
	}
	first, _ := s.Member(s.Successors[0])
	obstacle := ""
	switch {
	case s.Paused != nil:
		obstacle = ". It does not take over during the pause"
	case s.canNoMemberWrite():
		obstacle = ". It cannot take over while no balancer can write to the cloud"
	case first.ID == s.Raft.Leader:
		// It goes without saying that the successor needs its own daemon.
	case s.Pair && !first.Voter, s.Raft.Tolerates == 0 && !s.Pair:
		obstacle = ". It can take over only while buoy runs on " + s.Raft.Leader
	}
	why, isUsual := s.describeWhyFirst(first)
	brief := fmt.Sprintf("(priority %d)", first.EffectivePriority)
	if !isUsual {
		brief += ", " + why
	}
	reason := fmt.Sprintf("priority %d, %s%s", first.EffectivePriority, why, obstacle)
	return &view.Successor{ID: first.ID, Reason: reason, Brief: brief + obstacle}
}

// describeWhyFirst returns why first comes before the other successors, and whether the priorities explain that.
func (s *Facts) describeWhyFirst(first view.Member) (why string, isUsual bool) {
	rival, hasRival := s.Member(s.Rival)
	switch {
	case !hasRival:
		return "the only other eligible member", true
	case first.EffectivePriority > rival.EffectivePriority:
		return "the highest of the other eligible members", true
	case s.WhyFirst.Code != "":
		return fmt.Sprintf("ahead of %s because %s", rival.ID, s.WhyFirst), false
	}
	return "the same as " + rival.ID, true
}

// describeVote returns which member of a pair has the vote, and why. It returns "" if the members are no pair.
func (s *Facts) describeVote() string {
	if !s.Pair {
		return ""
	}
	voters := slices.DeleteFunc(slices.Clone(s.Members), func(m view.Member) bool { return !m.Voter })
	if len(voters) != 1 {
		return "both members vote until one of them has taken over the only vote"
	}
	voter := voters[0]
	holder, isHeld := s.findPairHolder()
	switch {
	case voter.State == view.StateUnreachable && !s.Electing():
		return voter.ID + " has the vote, and does not answer"
	case !isHeld:
		return voter.ID + " has the vote"
	case holder.ID != voter.ID:
		return fmt.Sprintf("%s has the vote, because %s has the address", voter.ID, holder.ID)
	}
	const format = "%s has the vote as well as the address, until %s is ready to take the vote"
	return fmt.Sprintf(format, voter.ID, s.PartnerOf(voter.ID).ID)
}
