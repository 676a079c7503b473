package diagnosis

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// memberFindings returns the warnings about each member: its checks, its daemon, its silence, and settings that differ.
func (s *Facts) memberFindings() (found []view.Finding) {
	for _, m := range s.Members {
		isKeptHere := func(ip view.Address) bool { return ip.Holder == m.ID && ip.IsOnStoppedHolder() }
		switch {
		case m.Off && !m.Voter && !s.Pair && !slices.ContainsFunc(s.Addresses, isKeptHere):
			continue // The majority does not need this member.
		case s.isSilenceExplained(m.ID): // No further finding is needed.
		case m.State != view.StateUnreachable:
			// The cause comes first.
			found = slices.Concat(found, s.checkFindings(m), s.daemonAndBridgeFindings(m), s.cannotWriteFindings(m))
		case s.Raft.Leader != "": // Only a leader knows who does not answer.
			found = append(found, s.UnansweredFinding(m.ID))
		}
		found = append(found, s.differenceFindings(m)...)
	}
	return found
}

// daemonAndBridgeFindings returns the warnings about the daemon and the bridge of a member that answers. It does not
// say why a member is in FAULT, because the findings about its checks do.
func (s *Facts) daemonAndBridgeFindings(m view.Member) (found []view.Finding) {
	facts := s.OfMember(m.ID)
	add := func(f view.Finding) { found = append(found, f.About(m.ID)) }
	if m.CatchingUp {
		add(view.NewSharedFinding(view.CatchingUp, m.ID, "{subject} [is|are] still catching up with the cluster").
			Advise("wait for that before you stop another member"))
	}
	if m.Reason != "" && m.Drain == nil && m.State != view.StateWitness && facts.Report.Health != fsm.HealthFault {
		add(s.adviseOnIneligible(m))
	}
	if s.isBridged(m) {
		add(s.findCauseOfFault(m).WithCode(view.Bridged).AddSentence("%s", describeBridge(m)))
	}
	if facts.Damped {
		add(s.dampedFinding(m))
	}
	return found
}

// adviseOnIneligible returns the Reason of m as a finding with a remedy.
func (s *Facts) adviseOnIneligible(m view.Member) view.Finding {
	f, facts := s.ineligibleFinding(m).About(m.ID), s.OfMember(m.ID)
	if facts.ReasonCode == fsm.ReasonClaimFault && facts.Report.ClaimRemedy != "" {
		return f.AdviseOnSubject("on {subject}, %s", facts.claimAdvice())
	}
	return f.Advise("if that lasts, find the cause there: %s", remedy.Doctor)
}

// ineligibleFormats has the reasons that several members may have at a time, worded for a list of members.
var ineligibleFormats = map[fsm.Code]string{
	fsm.ReasonNotVoter:      "{subject} [does|do] not vote yet",
	fsm.ReasonLagging:       "{subject} [has|have] not caught up with the cluster yet",
	fsm.ReasonNoReport:      "{subject} [has|have] not reported [its|their] health yet",
	fsm.ReasonHealthUnknown: "the first checks of {subject} are still running",
	fsm.ReasonStopping:      "buoy is shutting down on {subject}",
	fsm.ReasonStopped:       "buoy is not running on {subject}",
}

// ineligibleFinding returns the Reason of m as a finding.
func (s *Facts) ineligibleFinding(m view.Member) view.Finding {
	facts := s.OfMember(m.ID)
	format, isShared := ineligibleFormats[facts.ReasonCode]
	switch cause := facts.findClaimCause(); {
	case isShared:
		return view.NewSharedFinding(view.Ineligible, m.ID, format).Because(view.Cause(facts.ReasonCode))
	case facts.ReasonCode != fsm.ReasonClaimFault:
		return view.NewFinding(view.Ineligible, m.Reason).Because(view.Cause(facts.ReasonCode))
	case cause.Key == view.CauseDataDirectory:
		const cannotWrite = "{subject} cannot take the address: " +
			"[it|they] cannot write to [its data directory|their data directories]"
		return view.NewSharedFinding(view.Ineligible, m.ID, cannotWrite).Because(cause.Key).WithOutput(cause.Text)
	default:
		return view.NewSharedFinding(view.Ineligible, m.ID, "{subject} cannot take the address").
			WithError(cause).WithDetails(facts.Report.ClaimFact())
	}
}

// dampedFinding returns the warning that m is damped. Once m has recovered, it names the transfer that ends the
// damping: to the member for which an address is waiting, and otherwise to the holder.
func (s *Facts) dampedFinding(m view.Member) view.Finding {
	const format = "{subject} [has|have] failed repeatedly in the last ten minutes, so buoy avoids [it|them] until %s"
	f := view.NewSharedFinding(view.Damped, m.ID, format, s.describeEndOfDamping()).Advise("this needs no action")
	if i := slices.IndexFunc(s.Addresses, view.Address.IsWaitingForDamped); i >= 0 {
		ip := s.Addresses[i]
		if ip.Wait.IsBlocked {
			return f
		}
		f = f.Advise("the address returns to %s at %s", ip.Wait.Member, ip.Wait.Until.Local().Format(time.TimeOnly))
		return s.offerTransfer(f, ip, ip.Wait.Member)
	}
	if m.Eligible && len(s.Addresses) > 0 && isAtRest(s.Addresses[0]) {
		transfer := s.FormatTransferCommand(s.Addresses[0], s.Addresses[0].Holder)
		return f.Advise("to end that now, without a move: %s", transfer)
	}
	return f
}

// offerTransfer returns f with the command that moves ip to target now. It returns f unchanged if that command would be
// refused, or would cost most of the clients that are served.
func (s *Facts) offerTransfer(f view.Finding, ip view.Address, target string) view.Finding {
	verdict := s.OfAddress(ip.IP).Verdict
	if verdict.NoTarget || slices.Contains(verdict.FailingTargets, target) {
		return f
	}
	return f.WithAdvice(f.Advice().Append(". To move the address now: %s", s.FormatTransferCommand(ip, target)))
}

// describeEndOfDamping returns when no member is damped any more. All damped members get the same time, so that their
// findings are shown as one.
func (s *Facts) describeEndOfDamping() string {
	var ends []time.Time
	for _, m := range s.Members {
		if facts := s.OfMember(m.ID); facts.Damped {
			ends = append(ends, facts.DampedUntil)
		}
	}
	last := view.FormatTimeOfDay(s.Time, slices.MaxFunc(ends, time.Time.Compare))
	if len(ends) > 1 {
		return last + " at the latest"
	}
	return last
}

// isAtRest reports whether the address is at its holder, and is neither moving nor waiting to move.
func isAtRest(ip view.Address) bool {
	return ip.State == view.AddressClaimed && ip.Moving == nil && (ip.Wait == nil || ip.Wait.Until == nil)
}

// differenceFindings returns a warning if m differs from the other members in settings that must agree. The digest
// covers the timers too, so it tells of further differences only once the timers are equal.
func (s *Facts) differenceFindings(m view.Member) []view.Finding {
	const format = "buoy.yaml on {subject} differs from that on %s in settings that must agree"
	model, timing := s.findTimingModel()
	switch {
	case m.Timing != "" && m.Timing != timing:
		const advice = "set %q in buoy.yaml on {subject}, and restart buoy there"
		f := view.NewSharedFinding(view.Differs, m.ID, format, model)
		return []view.Finding{f.AdviseOnSubject(advice, view.FormatTimingLine(timing))}
	case m.Role == s.Node.Role && m.Timing == s.Node.Timing && m.ConfigDigest != s.Node.ConfigDigest:
		const advice = "make them agree, and restart buoy where the file has changed. To see which settings differ: %s"
		return []view.Finding{view.NewSharedFinding(view.Differs, m.ID, format, s.Self).Advise(advice, remedy.Doctor)}
	}
	return nil
}

// findTimingModel returns the timers that all members should have, and the name of a member that has them.
func (s *Facts) findTimingModel() (name, timing string) {
	if !slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.Timing != s.Node.Timing }) {
		return s.Self, s.Node.Timing // This is the usual case, and each step of the loop asks.
	}
	var timings []string
	for _, m := range s.Members {
		timings = append(timings, m.Timing)
	}
	timing = view.ChooseTiming(timings)
	if i := slices.Index(timings, timing); i >= 0 {
		name = s.Members[i].ID
	}
	return name, timing
}
