package view

import (
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// slowVoteThreshold is how long the holder of a pair may have a vote before that is a problem. The vote passes within a second.
const slowVoteThreshold = 5 * time.Second

// AdviceOnChangingAddresses is the remedy for probes that are shut out in a cloud in which each move releases a public address.
const AdviceOnChangingAddresses = "the probes come from public addresses that pass to strangers at each move, so name none in a rule: " +
	"they work only at a port of your site that is open to everybody"

// PartnerOf returns the other member of a pair.
func (s Status) PartnerOf(id string) Member {
	for _, m := range s.Members {
		if m.ID != id {
			return m
		}
	}
	return Member{}
}

// findPairHolder returns the member of a pair that has the addresses, or false if neither has them.
func (s Status) findPairHolder() (Member, bool) {
	if !s.Pair || len(s.Addresses) == 0 {
		return Member{}, false
	}
	return s.Member(s.Addresses[0].Holder)
}

// describeVote returns which member of a pair has the vote, and why. It returns "" if the members are no pair.
func (s Status) describeVote() string {
	if !s.Pair {
		return ""
	}
	voters := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return !m.Voter })
	if len(voters) != 1 {
		return "both members vote until one of them has taken over the only vote"
	}
	voter := voters[0]
	holder, isHeld := s.findPairHolder()
	switch {
	case voter.State == StateUnreachable && !s.Electing():
		return voter.ID + " has the vote, and does not answer"
	case !isHeld:
		return voter.ID + " has the vote"
	case holder.ID != voter.ID:
		return fmt.Sprintf("%s has the vote, because %s has the address", voter.ID, holder.ID)
	}
	return fmt.Sprintf("%s has the vote as well as the address, until %s is ready to take the vote", voter.ID, s.PartnerOf(voter.ID).ID)
}

// holderVoteFindings returns a warning if the holder of a pair has had a vote for too long. The standby could then not take
// over from a holder that is lost.
func (s Status) holderVoteFindings() []Finding {
	holder, isHeld := s.findPairHolder()
	if !isHeld || s.HolderVotesFor < slowVoteThreshold {
		return nil
	}
	standby := s.PartnerOf(holder.ID)
	fact := fmt.Sprintf("the pair would not survive the loss of %s, which has the address and a vote", holder.ID)
	return []Finding{NewFinding(HolderVotes, fact).Advise("find the cause on %s: %s", standby.ID, remedy.Doctor).About(standby.ID)}
}

// blindPairFindings returns a warning if the standby of a pair has found that it could not tell whether a silent holder serves.
func (s Status) blindPairFindings() []Finding {
	holder, isHeld := s.findPairHolder()
	standby := s.PartnerOf(holder.ID)
	rehearsal := standby.Report.Rehearsal
	if !isHeld || rehearsal == nil || rehearsal.Holder != holder.RaftID {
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
		todo = fmt.Sprintf("let %s connect to the ports of your site on %s, in the firewalls and the bind lines", from, holder.ID)
	case fsm.RehearsalRejected:
		cause, risk = "gets no answer from HAProxy on "+holder.ID, "a holder that has lost its servers keeps the address"
		todo = fmt.Sprintf("admit %s in haproxy.cfg on %s", from, holder.ID)
	case fsm.RehearsalNoAnswer:
		cause, risk = "knows no request that a server answers", "a holder that has lost its servers keeps the address"
		todo = "set host to the name of your site in the check of HAProxy, in buoy.yaml on both members"
	default:
		return nil
	}
	if o := standby.Report.Outside; o != nil && o.PublicReplaced && rehearsal.FindBlindness() != fsm.RehearsalNoAnswer {
		todo = AdviceOnChangingAddresses
	}
	f := NewFinding(PairBlind, fmt.Sprintf("the standby %s %s", standby.ID, cause)).AddSentence("If the members lose contact, %s", risk)
	return []Finding{f.Advise("%s", todo).About(standby.ID)}
}

// areElectionsHarmless reports whether the members are a pair whose holder serves. Each restart of the standby passes the vote
// there and back, and that moves nothing.
func (s Status) areElectionsHarmless() bool {
	holder, isHeld := s.findPairHolder()
	return isHeld && !holder.ClientsFail
}

// MayServe reports whether m is a holder that does not answer this node, while nothing shows that its clients fail.
func (m Member) MayServe() bool { return m.Comparison != nil && !m.Comparison.HolderFails }

// explainLostPartner adapts f, which says that the member m of a pair does not answer, to what is known about its clients.
func (s Status) explainLostPartner(f Finding, m Member) Finding {
	partner := s.PartnerOf(m.ID)
	switch {
	case m.MayServe() && m.Comparison.HolderServes:
		return f.AddSentence("It still serves its clients").WithAdvice(adviceRepairNetwork)
	case m.MayServe():
		f = f.AddSentence("buoy cannot tell whether it still serves its clients").Advise("try the site from outside")
		f.IsUncertain = true
		if partner.Eligible {
			return f.WithAdvice(f.Advice().Append(". If it is down, move the address: %s", remedy.Commandf("sudo buoy transfer %s", partner.ID)))
		}
		return f
	case !s.Holds(m):
		f = f.AddSentence("No member could take over from %s", partner.ID)
	}
	if m.Off && !m.Voter {
		return f
	}
	return f.Advise("start the machine, and buoy on it. If it is gone for good, invite a new one on %s: %s", partner.ID, commandInvite)
}

// isOwnHoldUnconfirmed reports whether the log names this node, a member of a pair without a leader, as the holder, and the
// cloud does not confirm that. The standby may have taken the address.
func (s Status) isOwnHoldUnconfirmed() bool {
	holder, isHeld := s.findPairHolder()
	return isHeld && holder.ID == s.Self && s.Raft.Leader == "" && !s.HoldsAlone && !s.wasMovedByHand(s.Addresses[0])
}

// FindLostVoter returns the standby of a pair if that has the only vote and does not answer this node, the holder. No machine can
// join until the standby returns, or is given up. It needs only what is sent as JSON.
func (s Status) FindLostVoter() (Member, bool) {
	standby := s.PartnerOf(s.Self)
	blamesStandby := func(f Finding) bool { return f.Code == NoLeader && f.Member == standby.ID }
	return standby, s.Pair && !s.Holds(standby) && slices.ContainsFunc(s.Problems, blamesStandby)
}
