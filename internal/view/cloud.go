package view

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file has the findings about errors of the cloud. One cause, such as a revoked token, gives each member and each address an
// error of its own. The findings describe only the cause, so that people see it once. Their Details keep the whole error.

var (
	// errorContext matches the parts of a provider's error that say what buoy was doing, that differ from one request to the next,
	// or that are about further addresses.
	errorContext = regexp.MustCompile(`^(self-test for|claim|verify) \S+: (look up the holder: )?| self-test for .*` +
		`| \(request [^)]*\)|\S+:\d+->|(Get|Post) "http[^"]*": |dial tcp \S+:443: `)
	// explainedAnswer matches the text of a cloudhttp.APIError that has a reason in buoy's words, and perhaps a remedy.
	explainedAnswer = regexp.MustCompile(`(the API answers \d+)(?: [\w.]+)?(?: "(?:[^"\\]|\\.)*")?: ([^;]+).*`)
)

// describeCloudError returns the cause in the text of a provider's error. It quotes the cloud's answer only if buoy cannot explain
// it. It works on text because that is what the other members send.
func describeCloudError(text string) string {
	text = errorContext.ReplaceAllString(text, "")
	if m := explainedAnswer.FindStringSubmatch(text); m != nil {
		return fmt.Sprintf("%s (%s)", m[2], m[1])
	}
	return strings.ReplaceAll(text, "context deadline exceeded", "no answer in time")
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
	who, where := m.ID, m.ID
	cause := describeCloudError(m.Report.ClaimFact())
	differs := func(other Member) bool {
		return other.Eligible && (other.Report.ClaimRemedy != m.Report.ClaimRemedy || describeCloudError(other.Report.ClaimFact()) != cause)
	}
	isAboutAll := canNone && m.ID == s.Raft.Leader && !slices.ContainsFunc(s.Members, differs)
	if isAboutAll && len(s.Members) > 1 {
		who, where = "buoy", "each balancer"
	}
	fact := who + " cannot write to the cloud"
	if s.OnOwnNetwork() {
		fact = who + " cannot take the address"
	}
	f := NewFinding(CannotWrite, fact+": "+cause).About(m.ID).WithDetails(m.Report.ClaimFact())
	f.IsAboutAll = isAboutAll
	switch {
	case canNone:
		f = f.addSentence("No balancer can write, so the address cannot move")
	case s.Pair && m.Voter && !s.OnOwnNetwork():
		f = f.addSentence("%s could not take over if %s were lost", m.ID, s.PartnerOf(m.ID).ID)
	}
	advice := adviceRunDoctor
	if m.Report.ClaimRemedy != "" {
		advice = remedy.Advise("on %s, %s", where, m.Report.ClaimRemedy)
	}
	if m.Report.ClaimCommand != "" {
		advice.Commands = []string{m.Report.ClaimCommand}
	}
	return []Finding{f.WithAdvice(advice)}
}

// unconfirmedFinding returns the warning that the leader's requests about addr fail.
func (s Status) unconfirmedFinding(addr Address) Finding {
	fact := fmt.Sprintf("buoy cannot confirm where %s points: %s", addr.IP, describeCloudError(addr.Error))
	return NewFinding(Unconfirmed, fact).WithDetails(addr.Error).
		Advise("if that lasts, find the cause on %s: %s", cmp.Or(s.Raft.Leader, s.Self), remedy.Doctor)
}

// missingAtCloud is part of the finding about an address that was deleted.
const missingAtCloud = "does not exist at the cloud"

// repeatsCloudError reports whether f is about an error of the cloud whose cause the finding other already names. The leader
// calls it for each pair of findings at each step, so it uses no regular expression.
func (f Finding) repeatsCloudError(other Finding) bool {
	if f.Code != Unconfirmed && f.Code != CannotWrite {
		return false
	}
	if other.Code == Unheld && strings.Contains(other.Text, missingAtCloud) {
		// Each provider says that an unknown address may belong to another account.
		isSameAddress := f.Address == other.Address || strings.Contains(f.Details, other.Address.String()+":")
		return isSameAddress && strings.Contains(f.Text, "belongs to another")
	}
	if f.Code != Unconfirmed || other.Code != CannotWrite {
		return false
	}
	_, cause, _ := strings.Cut(f.Fact(), " points: ")
	return strings.Contains(other.Text, ": "+cause)
}
