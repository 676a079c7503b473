package hostcheck

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Certificates describes the certificates that clients get from this machine, as far as a scan has seen them.
type Certificates struct {
	// State says whether any of them is valid. It is "" if a finished scan has seen no certificate.
	State fsm.CertificateState
	// Expired is how many different ones have expired.
	Expired int
	// Retired names the file and the site of each one that expired more than retiredAfter ago.
	Retired []string
	// ValidUntil is a time until which at least one of them stays valid. It is zero if none is known to be valid.
	ValidUntil time.Time
	// NextExpiry is when the first of the valid ones expires. It is zero if none is known to be valid.
	NextExpiry time.Time
	// Fault is not nil if a certificate has expired, or will expire soon.
	Fault error
	// Recheck reports whether the Fault may be unchanged, with a single connection. It is nil if no
	// connection can tell.
	Recheck func(context.Context) bool

	// IsUnfinished says that the scan has not reached all names, so that a nil Fault proves nothing.
	IsUnfinished bool
	// Checked is how many of the Names the scan has reached.
	Checked, Names int
	// IsListed says that HAProxy lists its certificates, if only too slowly, so that a higher level would not help.
	IsListed bool
}

// summarize returns what the scan knows after an inspection.
func (s *CertificateScan) summarize(ctx context.Context, plan *scanPlan) Certificates {
	result := Certificates{
		Expired: s.countExpired(), Names: len(plan.sites), Checked: len(plan.sites),
		IsListed:     len(plan.listed) > 0 || plan.isListSlow,
		IsUnfinished: !s.isLapFinished() || (!plan.isComplete && len(plan.endpoints) > 0),
	}
	if endpoints := len(plan.endpoints); endpoints > 0 {
		result.Checked -= (s.countLeft() + endpoints - 1) / endpoints
	}
	s.noteListed(plan, result.Expired)
	result.ValidUntil, result.NextExpiry = s.validUntil, s.nextExpiry
	if result.IsUnfinished && result.ValidUntil.IsZero() && s.last.ValidUntil.After(time.Now()) {
		result.ValidUntil = s.last.ValidUntil // An earlier lap has seen that certificate in the same process.
	}
	result.State = s.chooseState(ctx, plan, result)

	var reported, retired *certificateFault
	for _, fault := range s.sortFaults() {
		switch {
		case fault.isRetired():
			retired, result.Retired = fault, append(result.Retired, fault.title)
		case reported == nil || errors.Is(fault.err, ErrExpired):
			reported = fault
		}
	}
	result.Retired = slices.Compact(slices.Sorted(slices.Values(result.Retired)))
	// Retired sites are reported only if no certificate is valid, and an unfinished lap may still find a valid one.
	mayFindValid := result.State == fsm.CertificateUnchecked && !s.isLapFinished()
	if reported == nil && result.State != fsm.CertificateValid && !mayFindValid {
		reported, result.Fault = retired, s.unreached
	}
	if reported != nil {
		result.Fault = reported.err
		if s.endpoints[reported.at.listener] != nil { // Otherwise its address may lead to another machine.
			result.Recheck = reported.mayLast
		}
	}
	return result
}

// noteListed notes what HAProxy's list says without a handshake. expired is how many expired certificates handshakes
// have shown.
func (s *CertificateScan) noteListed(plan *scanPlan, expired int) {
	if !plan.isComplete {
		return
	}
	s.unreached = nil
	switch leaf := plan.lastExpired; {
	case len(plan.endpoints) == 0:
		// No client gets these certificates.
	case leaf != nil && slices.Contains(plan.config.Ports, httpsPort):
		// HAProxy may listen only at the floating IP, or expect the PROXY protocol.
		s.unreached = checkExpiry(leaf, listCertificateNames(leaf)[0], httpsPort, time.Now())
	case leaf == nil && expired == 0 && plan.firstValid != nil && s.validUntil.IsZero():
		// Beside an expired certificate, a handshake must show that clients really get a valid one: HAProxy may use it
		// only on another port, or towards a server.
		s.noteValid(plan.firstValid)
	}
}

// chooseState returns the state for the other fields of result.
func (s *CertificateScan) chooseState(ctx context.Context, plan *scanPlan, result Certificates) fsm.CertificateState {
	// Without a connection, nothing shows which listed certificates clients get. A fault of an earlier lap does not.
	mayServeValid := plan.firstValid != nil && !s.hasSeenExpired
	switch former := s.last.State; {
	case !result.ValidUntil.IsZero():
		return fsm.CertificateValid
	case result.IsUnfinished && former == fsm.CertificateExpired && mayServeValid:
		return fsm.CertificateDoubtful
	case result.IsUnfinished && (former == fsm.CertificateExpired || former == fsm.CertificateDoubtful):
		return former // Only a valid certificate or a whole lap ends these states.
	case result.IsUnfinished:
		return fsm.CertificateUnchecked
	case result.Expired == 0 && s.unreached == nil:
		return "" // This machine has no certificate that buoy can see.
	case mayServeValid:
		return fsm.CertificateDoubtful
	case plan.hasNoOthers(ctx, result.Expired):
		return fsm.CertificateExpired
	}
	// The expired certificates may belong to retired sites, next to sites whose names buoy does not know.
	return fsm.CertificateDoubtful
}
