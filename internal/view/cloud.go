package view

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file has the findings about errors of the cloud. One cause, such as a revoked token, gives each member and each address an
// error of its own. The findings describe only the cause, so that people see it once. Their Details keep the whole error.

// ErrorCause is why a member cannot write or a request fails, as the member that has the error describes it.
type ErrorCause struct {
	Key  Cause // empty if the member has named no cause
	Text string
}

// The keys of an ErrorCause that have a meaning here. All others are only compared.
const (
	CauseDataDirectory Cause = "data directory" // the member cannot write to its data directory
	CauseOtherError    Cause = "other error"    // only the Text tells such errors apart
)

// CauseNoAddress returns the key for the error that the cloud does not know ip.
func CauseNoAddress(ip netip.Addr) Cause { return Cause("no address " + ip.String()) }

// findClaimCause returns why m cannot write. A member that waits for its public address names no cause, and a
// stored report may lack it. The text is then the whole fault.
func (m Member) findClaimCause() ErrorCause {
	return ErrorCause{Cause(m.Report.ClaimCauseKey), cmp.Or(m.Report.ClaimCause, m.Report.ClaimFact())}
}

// withError returns f with the cause of an error.
func (f Finding) withError(cause ErrorCause) Finding {
	f = f.Because(cause.Key)
	switch cause.Key {
	case "":
		f.ListStatement = nil // The text may be worded for one member.
		return f.WithOutput(cause.Text)
	case CauseOtherError:
		return f.WithOutput(cause.Text)
	default:
		return f.continueStatement(": " + cause.Text)
	}
}

// cannotWriteFindings returns the warning that m cannot write to the cloud, and says so if no other member can either.
func (s Status) cannotWriteFindings(m Member) []Finding {
	if m.Report.ClaimFault == "" || !m.Eligible {
		return nil
	}
	if m.AwaitsAddress {
		return s.awaitedAddressFindings(m)
	}
	canWrite := func(other Member) bool {
		return other.Role == fsm.RoleBalancer && other.State != StateUnreachable && other.Report.ClaimFault == ""
	}
	// Only a leader knows about the others. On an own network, no member can act for another.
	canNone := s.Raft.Leader != "" && !s.OnOwnNetwork() && !slices.ContainsFunc(s.Members, canWrite)
	format := "{subject} cannot write to the cloud"
	if s.OnOwnNetwork() {
		format = "{subject} cannot take the address"
	}
	f := NewSharedFinding(CannotWrite, m.ID, format).withError(m.findClaimCause())
	differs := func(other Member) bool {
		hasSameCause := NewFinding(CannotWrite, "").withError(other.findClaimCause()).hasSameCause(f.Parts)
		return other.Eligible && (other.Report.ClaimRemedy != m.Report.ClaimRemedy || !hasSameCause)
	}
	isAboutAll := canNone && m.ID == s.Raft.Leader && !slices.ContainsFunc(s.Members, differs)
	remedyFormat := "on {subject}, %s"
	if isAboutAll && len(s.Members) > 1 {
		f = NewFinding(CannotWrite, "buoy cannot write to the cloud").About(m.ID).withError(m.findClaimCause())
		remedyFormat = "on each balancer, %s"
	}
	f.IsAboutAll, f.Details = isAboutAll, m.Report.ClaimFact()
	switch {
	case canNone:
		f = f.AddSentence("No balancer can write, so the address cannot move")
	case s.Pair && m.Voter && !s.OnOwnNetwork():
		f = f.AddSentence("%s could not take over if %s were lost", m.ID, s.PartnerOf(m.ID).ID)
	}
	if m.Report.ClaimRemedy == "" {
		return []Finding{f.withSearchAdvice(adviceRunDoctor)}
	}
	return []Finding{f.adviseOnSubject(remedyFormat, m.claimAdvice())}
}

// claimAdvice returns the remedy that m reports for its claim fault.
func (m Member) claimAdvice() remedy.Advice {
	advice := remedy.Advice{Text: m.Report.ClaimRemedy}
	if m.Report.ClaimCommand != "" {
		advice.Commands = []string{m.Report.ClaimCommand}
	}
	return advice
}

// unconfirmedFinding returns the warning that the leader's requests about addr fail.
func (s Status) unconfirmedFinding(addr Address) Finding {
	f := NewSharedFinding(Unconfirmed, addr.IP.String(), "buoy cannot confirm where {subject} [points|point]")
	f.Member = "" // The subject is the address.
	return f.withError(addr.ErrorCause).WithDetails(addr.Error).
		Advise("if that lasts, find the cause on %s: %s", cmp.Or(s.Raft.Leader, s.Self), remedy.Doctor)
}
