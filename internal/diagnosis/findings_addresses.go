package diagnosis

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// addressProblems returns what is wrong with the addresses while there is a leader.
func (s *Facts) addressProblems() []view.Finding {
	found := []view.Finding{}
	if leader, _ := s.Member(s.Raft.Leader); leader.State == view.StateWitness {
		found = append(found, view.NewFinding(view.Unheld, "no balancer is eligible, so no member manages the address").
			WithAdvice(adviceRepairAnyBalancer).About(leader.ID))
	}
	for _, ip := range s.Addresses {
		holder, isMember := s.Member(ip.Holder)
		failure, clientsFail := s.clientsFinding(ip, holder)
		switch {
		case s.IsDuplicate(ip): // Nobody knows which machine's faults concern the clients.
		case !isMember:
			found = append(found, s.unheldFinding(ip))
		case ip.State == view.AddressLost:
			lost := view.NewFinding(view.Unheld, ip.String()).Because(view.CauseNoAddress(ip.IP)).At(ip.IP)
			lost.Topic = view.TopicOutside // The history has this outage.
			const advice = "reserve another one, write it into floating_ips on all members, " +
				"then restart one daemon after the other. " +
				"If the address does exist, give the members access to its account"
			found = append(found, lost.Advise(advice))
		case clientsFail:
			found = append(found, failure)
		case ip.Moving != nil && s.Time.Sub(ip.Moving.Since) > view.SlowMoveThreshold:
			fact := fmt.Sprintf("%s should have moved to %s at %s, but is still on %s",
				ip.IP, ip.Moving.To, view.FormatTimeOfDay(s.Time, ip.Moving.Since), holder.ID)
			f := view.NewFinding(view.SlowMove, fact).Advise("read the log on %s: %s", s.Raft.Leader, commandLog)
			found = append(found, f.At(ip.IP))
		case !isOnItsWay(ip) && holder.State == view.StateDrained && s.Next == nil:
			fact := fmt.Sprintf("%s is on %s, which is drained, and no other member can take it", ip.IP, holder.ID)
			f := view.NewFinding(view.NoSpare, fact).Because(view.CauseHolderDrained, ip.IP).About(holder.ID)
			found = append(found, f.Advise("repair another balancer before you stop this one"))
		}
	}
	return found
}

// isOnItsWay reports whether ip is moving to another member. Only an established leader sets Moving, but the Succession
// follows the log, so that each member has it.
func isOnItsWay(ip view.Address) bool {
	return ip.Moving != nil || (ip.Succession != nil && ip.Succession.From != "" && ip.Succession.From != ip.Holder)
}

// unheldFinding returns the problem that no member has ip.
func (s *Facts) unheldFinding(ip view.Address) view.Finding {
	f := view.NewFinding(view.Unheld, fmt.Sprintf("%s is held by %s", ip.IP, ip.HolderText())).At(ip.IP)
	f.IsUncertain = ip.Instance != "" || ip.VerifiedAt == nil // A machine outside the cluster may serve the clients.
	f.IsUncertain = f.IsUncertain || s.OfAddress(ip.IP).MayHaveMoved
	if s.OfAddress(ip.IP).FormerMember != "" {
		f = f.Because(view.CauseFormerMember)
	}
	if !slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Eligible }) {
		return f.WithAdvice(adviceRepairAnyBalancer)
	}
	return f
}

// addressFindings returns the warnings about addresses that cannot be verified, or that something else keeps moving
// away.
func (s *Facts) addressFindings() (found []view.Finding) {
	drifts := s.listRecentDrifts()
	for _, a := range s.Addresses {
		add := func(f view.Finding) { found = append(found, f.At(a.IP)) }
		facts := s.OfAddress(a.IP)
		if facts.Error != "" && !s.lacksCarrier(a) { // The lost carrier has a finding of its own.
			add(s.unconfirmedFinding(a))
		}
		if facts.Unverifiable {
			fact := fmt.Sprintf("buoy cannot check that %s is where buoy moved it", a.IP)
			add(view.NewFinding(view.Unverifiable, fact).
				Advise("set provider.command.holder to a program that prints the holder"))
		}
		if f, isContested := s.contestedFinding(a, drifts[a.IP]); isContested {
			add(f)
		}
	}
	return found
}

// departedAddressFindings returns a problem for each address that its last holder no longer has, and that may be on a
// balancer whose metadata is not known. An operator may have moved the address to a machine that has died since.
func (s *Facts) departedAddressFindings() (found []view.Finding) {
	for _, ip := range s.Addresses {
		if !ip.IsOnlyLastSeen() || ip.IsReached || len(ip.SeenOn) > 0 || !slices.Contains(ip.NotOn, ip.Holder) {
			continue
		}
		var unknown []string
		for _, m := range s.Members {
			if m.Role == fsm.RoleBalancer && !slices.Contains(ip.NotOn, m.ID) {
				unknown = append(unknown, m.ID)
			}
		}
		if len(unknown) > 0 {
			const format = "%s has left %s, according to the metadata there, and may be on %s"
			fact := fmt.Sprintf(format, ip.IP, ip.Holder, view.JoinNames(unknown, "or"))
			f := view.NewFinding(view.Unheld, fact).Because(causeDeparted)
			f.IsUncertain = true
			const advice = "look in the cloud's console. If the address is not on a working balancer, point it at one"
			found = append(found, f.At(ip.IP).Advise(advice))
		}
	}
	return found
}

// causeDeparted is the view.Cause of the departedAddressFindings.
const causeDeparted view.Cause = "departed"

// duplicateFindings returns a problem for each address that several machines have. Clients go to whichever machine the
// router has heard last, and a failover does not take the address from a machine on which buoy has not added it.
func (s *Facts) duplicateFindings() (found []view.Finding) {
	for _, ip := range s.Addresses {
		if !s.IsDuplicate(ip) {
			continue
		}
		fact := fmt.Sprintf("%s at once, so its clients may arrive at either", s.DescribePlace(ip))
		f := view.NewFinding(view.Duplicate, fact).Because("several machines", ip.IP).At(ip.IP)
		f.IsUncertain = true
		found = append(found, f.WithAdvice(s.adviseOnDuplicate(ip)))
	}
	return found
}

// adviseOnDuplicate returns how to take ip from all machines but one. That one is the leader, unless it has a fault.
func (s *Facts) adviseOnDuplicate(ip view.Address) remedy.Advice {
	where := "all but one of them"
	if leader, _ := s.Member(s.Raft.Leader); slices.Contains(ip.SeenOn, leader.ID) {
		where = s.DescribeMachines(ip, leader.ID)
		hasFault := leader.State == view.StateFault || leader.ClientsFail || leader.PublicFault != ""
		if hasFault && !slices.Contains(leader.Manual, ip.IP) {
			const format = "%s has a fault, so repair that first. " +
				"If only %s can serve the clients, take the address from %s meanwhile, by stopping buoy there: %s"
			return remedy.Advise(format, leader.ID, where, leader.ID, remedy.Command("sudo systemctl stop buoy"))
		}
	}
	const format = "remove it on %s, and from the network configuration there: %s. " +
		"If keepalived or another cluster has added it, stop that instead"
	return remedy.Advise(format, where, remedy.Commandf("sudo ip address flush to %s", ip.IP))
}

// A second cluster is suspected after minRivalMoves within rivalWindow. Two clusters that both wait their longest need
// about three minutes to move an address there and back.
const (
	minRivalMoves = 2
	rivalWindow   = 7 * time.Minute
)

// contestedFinding returns the warning that something else keeps moving a away, or false if nothing does.
// drifts are the recent moves that have claimed a back.
func (s *Facts) contestedFinding(a view.Address, drifts []*fsm.Transition) (view.Finding, bool) {
	if rival, found := s.findRival(a, drifts); found {
		fact := fmt.Sprintf("a second cluster may be running: %s keeps being moved to %s", a.IP, rival)
		const advice = "repair the network between the machines, and the cluster that was recovered last remains. " +
			"Until then, stop buoy on all machines of one side: %s"
		return view.NewFinding(view.Contested, fact).Advise(advice, remedy.Command("sudo systemctl stop buoy")), true
	}
	facts := s.OfAddress(a.IP)
	if facts.ExternalChanges == 0 {
		return view.Finding{}, false
	}
	fact := fmt.Sprintf("something else keeps moving %s away, such as a person, a script or a second cluster", a.IP)
	times := view.FormatCount(facts.ExternalChanges, "time")
	f := view.NewFinding(view.Contested, fact).
		AddSentence("buoy has claimed it back %s, and now waits longer each time", times)
	if !facts.ClaimAfter.IsZero() {
		f = f.AddSentence("This time it waits until %s", facts.ClaimAfter.Local().Format(time.TimeOnly))
	}
	return f.Advise("find it and stop it"), true
}

// listRecentDrifts returns the moves within rivalWindow that have claimed an address back, by address.
func (s *Facts) listRecentDrifts() map[netip.Addr][]*fsm.Transition {
	drifts := map[netip.Addr][]*fsm.Transition{}
	for i := range s.History {
		if t := &s.History[i]; t.Code == fsm.MoveDrift && t.Age(s.Time) <= rivalWindow {
			drifts[t.IP] = append(drifts[t.IP], t)
		}
	}
	return drifts
}

// findRival describes the former or unreachable member that competes for a. It uses the history, so that an election
// does not end the warning.
func (s *Facts) findRival(a view.Address, drifts []*fsm.Transition) (rival string, found bool) {
	if s.Raft.Leader == "" {
		return "", false
	}
	// On an own network, both machines keep the address, so no move is completed.
	if facts := s.OfAddress(a.IP); s.OnOwnNetwork() && facts.Error != "" && a.VerifiedAt != nil {
		rival = s.describeRival(a.Holder, facts.FormerMember)
		return rival, rival != ""
	}
	moves := 0
	for _, t := range drifts {
		hasJoinedAgain := slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Instance == t.From })
		if from := s.describeRival(t.From, t.FormerMember); from != "" && !hasJoinedAgain {
			rival = from
			moves++
		}
	}
	return rival, moves >= minRivalMoves
}

// describeRival describes a machine by its name as a member, or as a former member. It returns "" for a stranger, and
// for a member that answers.
func (s *Facts) describeRival(name, formerName string) string {
	if formerName != "" {
		return formerName + ", a former member"
	}
	if m, _ := s.Member(name); m.State == view.StateUnreachable {
		return name + ", which does not answer"
	}
	return ""
}
