package view

import (
	"slices"
	"strings"
)

// At AWS, a former holder has no public address for some minutes. That passes by itself, and is no fault as long as another standby
// could move the address.

// DescribeAwaitedAddress returns the fact that m waits for its new public address.
func (m Member) DescribeAwaitedAddress() string { return m.ID + " waits for its new public address" }

// Note returns what people should know although it is no finding, or "".
func (s Status) Note() string {
	var notes []string
	for _, m := range s.Members {
		isFinding := slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.Code == AwaitsAddress && f.Member == m.ID })
		if m.AwaitsAddress && m.State != StateUnreachable && !isFinding {
			notes = append(notes, m.DescribeAwaitedAddress()+", which takes a few minutes")
		}
	}
	return strings.Join(notes, "; ")
}

// awaitedAddressFindings returns a warning if m waits for its new public address, and the loss of a holder would leave no member that
// can write to the cloud.
func (s Status) awaitedAddressFindings(m Member) []Finding {
	writers := slices.DeleteFunc(slices.Clone(s.Members), func(other Member) bool {
		return other.Instance == "" || other.State == StateUnreachable || other.Report.ClaimFault != ""
	})
	if len(writers) > 1 {
		return nil
	}
	f := NewSharedFinding(AwaitsAddress, m.ID,
		"{subject} [waits|wait] for [its new public address|their new public addresses], and could not take over from a lost holder until then")
	return []Finding{f.Advise("that takes a few minutes, and a VPC endpoint for EC2 avoids it")}
}
