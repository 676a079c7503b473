package diagnosis

import (
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// slowVoteThreshold is how long the holder of a pair may have a vote before that is a problem. The vote passes within a
// second.
const slowVoteThreshold = 5 * time.Second

// AdviceOnChangingAddresses is the remedy for probes that are shut out in a cloud in which each move releases a public
// address.
const AdviceOnChangingAddresses = "the probes come from public addresses that pass to strangers at each move, " +
	"so name none in a rule: they work only at a port of your site that is open to everybody"

// findPairHolder returns the member of a pair that has the addresses, or false if neither has them.
func (s *Facts) findPairHolder() (view.Member, bool) {
	if !s.Pair || len(s.Addresses) == 0 {
		return view.Member{}, false
	}
	return s.Member(s.Addresses[0].Holder)
}

// holderVoteFindings returns a warning if the holder of a pair has had a vote for too long. The standby could then not
// take over from a holder that is lost.
func (s *Facts) holderVoteFindings() []view.Finding {
	holder, isHeld := s.findPairHolder()
	if !isHeld || s.HolderVotesFor < slowVoteThreshold {
		return nil
	}
	standby := s.PartnerOf(holder.ID)
	fact := fmt.Sprintf("the pair would not survive the loss of %s, which has the address and a vote", holder.ID)
	f := view.NewFinding(view.HolderVotes, fact).Advise("find the cause on %s: %s", standby.ID, remedy.Doctor)
	return []view.Finding{f.About(standby.ID)}
}

// blindPairFindings returns a warning if the standby of a pair has found that it could not tell whether a silent holder
// serves.
func (s *Facts) blindPairFindings() []view.Finding {
	holder, isHeld := s.findPairHolder()
	standby := s.PartnerOf(holder.ID)
	report := s.OfMember(standby.ID).Report
	rehearsal := report.Rehearsal
	if !isHeld || rehearsal == nil || rehearsal.Holder != s.OfMember(holder.ID).RaftID {
		return nil
	}
	from := standby.ID
	if len(standby.PublicAddresses) > 0 {
		from = standby.PublicAddresses[0].String()
	}
	var cause, risk, todo string
	switch rehearsal.FindBlindness() {
	case fsm.RehearsalUnreached:
		cause, risk = "does not reach "+holder.ID+" from outside", "it may take the address from a holder that serves"
		const format = "let %s connect to the ports of your site on %s, in the firewalls and the bind lines"
		todo = fmt.Sprintf(format, from, holder.ID)
	case fsm.RehearsalRejected:
		cause = "gets no answer from HAProxy on " + holder.ID
		risk = "a holder that has lost its servers keeps the address"
		todo = fmt.Sprintf("admit %s in haproxy.cfg on %s", from, holder.ID)
	case fsm.RehearsalNoAnswer:
		cause, risk = "knows no request that a server answers", "a holder that has lost its servers keeps the address"
		todo = "set host to the name of your site in the check of HAProxy, in buoy.yaml on both members"
	default:
		return nil
	}
	if o := report.Outside; o != nil && o.PublicReplaced && rehearsal.FindBlindness() != fsm.RehearsalNoAnswer {
		todo = AdviceOnChangingAddresses
	}
	f := view.NewFinding(view.PairBlind, fmt.Sprintf("the standby %s %s", standby.ID, cause)).
		AddSentence("If the members lose contact, %s", risk)
	return []view.Finding{f.Advise("%s", todo).About(standby.ID)}
}

// areElectionsHarmless reports whether the members are a pair whose holder serves. Each restart of the standby passes
// the vote there and back, and that moves nothing.
func (s *Facts) areElectionsHarmless() bool {
	holder, isHeld := s.findPairHolder()
	return isHeld && !holder.ClientsFail
}

// mayServe reports whether m is a holder that does not answer this node, while nothing shows that its clients fail.
func (m MemberFacts) mayServe() bool { return m.Comparison != nil && !m.Comparison.HolderFails }

// nameHoldersThatMayServe returns the value of view.Diagnosis.MayServe.
func (s *Facts) nameHoldersThatMayServe() (names []string) {
	for _, m := range s.Members {
		if s.OfMember(m.ID).mayServe() {
			names = append(names, m.ID)
		}
	}
	return names
}

// explainSilentHolder adapts f, which says that the holder of a pair does not answer, to what is known about its
// clients. The holder may still serve them.
func (s *Facts) explainSilentHolder(f view.Finding, holder view.Member) view.Finding {
	if s.OfMember(holder.ID).Comparison.HolderServes {
		return f.AddSentence("It still serves its clients").WithAdvice(adviceRepairNetwork)
	}
	f = f.AddSentence("buoy cannot tell whether it still serves its clients").Advise("try the site from outside")
	f.IsUncertain = true
	return f
}

// adviseOnLostPartner is adviseOnLostMember for the member m of a pair.
func adviseOnLostPartner(status view.Status, f view.Finding, m view.Member) view.Finding {
	partner := status.PartnerOf(m.ID)
	if !status.Holds(m) {
		f = f.AddSentence("No member could take over from %s", partner.ID)
	}
	if m.Off && !m.Voter {
		return f
	}
	const advice = "start the machine, and buoy on it. If it is gone for good, invite a new one on %s: %s"
	return f.Advise(advice, partner.ID, view.CommandInvite)
}

// isOwnHoldUnconfirmed reports whether the log names this node, a member of a pair without a leader, as the holder, and
// the cloud does not confirm that. The standby may have taken the address.
func (s *Facts) isOwnHoldUnconfirmed() bool {
	holder, isHeld := s.findPairHolder()
	return isHeld && holder.ID == s.Self && s.Raft.Leader == "" && !s.HoldsAlone && !s.wasMovedByHand(s.Addresses[0])
}

// hasOnlyLostStandby reports whether this node is the holder of a pair, as the cloud confirms, and nothing shows that
// its standby still runs, or has only got a new address.
func (s *Facts) hasOnlyLostStandby() bool {
	own, _ := s.Own()
	standby := s.PartnerOf(s.Self)
	isStandbyLost := standby.State == view.StateUnreachable && !s.OfMember(standby.ID).Refuses
	return s.Pair && s.HoldsAlone && isStandbyLost && own.Address == s.Node.Address
}
