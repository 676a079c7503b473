package diagnosis

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the findings about errors of the cloud. One cause, such as a revoked token, gives each member and each
// address an error of its own. The findings describe only the cause, so that people see it once. Their Details keep the
// whole error.

// cannotWriteFindings returns the warning that m cannot write to the cloud, and says so if no other member can either.
func (s *Facts) cannotWriteFindings(m view.Member) []view.Finding {
	facts := s.OfMember(m.ID)
	if facts.Report.ClaimFault == "" || !m.Eligible {
		return nil
	}
	if m.AwaitsAddress {
		return s.awaitedAddressFindings(m)
	}
	// Only a leader knows about the others. On an own network, no member can act for another.
	canNone := s.Raft.Leader != "" && !s.OnOwnNetwork() && !s.canAnyMemberWrite()
	format := "{subject} cannot write to the cloud"
	if s.OnOwnNetwork() {
		format = "{subject} cannot take the address"
	}
	cause := facts.findClaimCause()
	f := view.NewSharedFinding(view.CannotWrite, m.ID, format).WithError(cause)
	differs := func(other view.Member) bool {
		theirs := s.OfMember(other.ID)
		hasSameCause := view.NewFinding(view.CannotWrite, "").WithError(theirs.findClaimCause()).HasSameCause(f.Parts)
		return other.Eligible && (theirs.Report.ClaimRemedy != facts.Report.ClaimRemedy || !hasSameCause)
	}
	isAboutAll := canNone && m.ID == s.Raft.Leader && !slices.ContainsFunc(s.Members, differs)
	remedyFormat := "on {subject}, %s"
	if isAboutAll && len(s.Members) > 1 {
		f = view.NewFinding(view.CannotWrite, "buoy cannot write to the cloud").About(m.ID).WithError(cause)
		remedyFormat = "on each balancer, %s"
	}
	f.IsAboutAll, f.Details = isAboutAll, facts.Report.ClaimFact()
	switch {
	case canNone:
		f = f.AddSentence("No balancer can write, so the address cannot move")
	case s.Pair && m.Voter && !s.OnOwnNetwork():
		f = f.AddSentence("%s could not take over if %s were lost", m.ID, s.PartnerOf(m.ID).ID)
	}
	if facts.Report.ClaimRemedy == "" {
		return []view.Finding{f.WithSearchAdvice(adviceRunDoctor)}
	}
	return []view.Finding{f.AdviseOnSubject(remedyFormat, facts.claimAdvice())}
}

// findClaimCause returns why m cannot write. A member that waits for its public address names no cause, and a
// stored report may lack it. The text is then the whole fault.
func (m MemberFacts) findClaimCause() view.ErrorCause {
	text := cmp.Or(m.Report.ClaimCause, m.Report.ClaimFact())
	return view.ErrorCause{Key: view.Cause(m.Report.ClaimCauseKey), Text: text}
}

// claimAdvice returns the remedy that m reports for its claim fault.
func (m MemberFacts) claimAdvice() remedy.Advice {
	advice := remedy.Advice{Text: m.Report.ClaimRemedy}
	if m.Report.ClaimCommand != "" {
		advice.Commands = []string{m.Report.ClaimCommand}
	}
	return advice
}

// awaitedAddressFindings returns a warning if m waits for its new public address, and the loss of a holder would leave
// no member that can write to the cloud. At AWS, a former holder has no public address for some minutes. That passes by
// itself, and is no fault as long as another standby could move the address.
func (s *Facts) awaitedAddressFindings(m view.Member) []view.Finding {
	writers := slices.DeleteFunc(slices.Clone(s.Members), func(other view.Member) bool {
		return other.Instance == "" || other.State == view.StateUnreachable ||
			s.OfMember(other.ID).Report.ClaimFault != ""
	})
	if len(writers) > 1 {
		return nil
	}
	const format = "{subject} [waits|wait] for [its new public address|their new public addresses], " +
		"and could not take over from a lost holder until then"
	f := view.NewSharedFinding(view.AwaitsAddress, m.ID, format)
	return []view.Finding{f.Advise("that takes a few minutes, and a VPC endpoint for EC2 avoids it")}
}

// unconfirmedFinding returns the warning that the leader's requests about addr fail.
func (s *Facts) unconfirmedFinding(addr view.Address) view.Finding {
	f := view.NewSharedFinding(view.Unconfirmed, addr.IP.String(), "buoy cannot confirm where {subject} [points|point]")
	f.Member = "" // The subject is the address.
	facts := s.OfAddress(addr.IP)
	return f.WithError(facts.ErrorCause).WithDetails(facts.Error).
		Advise("if that lasts, find the cause on %s: %s", cmp.Or(s.Raft.Leader, s.Self), remedy.Doctor)
}
