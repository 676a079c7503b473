package view

import (
	"net/netip"
	"slices"
)

// This file has the forms in which the alerts get a bad Outcome.

// OutageCause identifies a problem for which clients are not served, or may not be. It leaves out the member, so that
// it stays the same if the problem follows the address.
type OutageCause struct {
	Code    Code       `json:"code"`
	Cause   Cause      `json:"cause,omitempty"`
	Address netip.Addr `json:"address,omitzero"` // zero if all addresses are concerned
	// IsCertain says that clients are not served, or get errors.
	IsCertain bool `json:"certain,omitempty"`
	// MayStand says that this is a doubt with which a site can work for days, such as an expired certificate behind a
	// CDN. Any other doubt means that buoy has lost sight of the clients.
	MayStand bool `json:"may_stand,omitempty"`
}

// OutageProblem is a problem for which the verdict says that clients are not served, or may not be.
type OutageProblem struct {
	OutageCause
	Finding Finding
}

// Includes reports whether all clients that other concerns are among those that c concerns.
func (c OutageCause) Includes(other OutageCause) bool {
	return c.Address == other.Address || !c.Address.IsValid()
}

// newOutageProblem returns the problem for the finding f. ip is the address that f is about, or else nil. isCertain
// says that clients are known to fail because of f.
func (s Status) newOutageProblem(f Finding, ip *Address, isCertain bool) OutageProblem {
	cause := OutageCause{Code: f.Code, Cause: f.Cause, Address: f.Address}
	if f.Code == NoLeader || f.Code == NoNetwork { // The members notice the same fault in different ways.
		cause = OutageCause{Code: NoLeader}
	}
	if f.Cause == CauseFormerMember { // The removal of a lost holder changes nothing for its clients.
		cause = OutageCause{Code: HolderDown, Address: f.Address}
	}
	if len(s.Addresses) == 1 {
		cause.Address = s.Addresses[0].IP
	}
	cause.IsCertain, cause.MayStand = isCertain, !isCertain && s.mayDoubtStand(f, ip)
	return OutageProblem{cause, f}
}

// dropRedundantDoubts removes each doubt about clients that are known to fail because of another of the problems.
func dropRedundantDoubts(problems []OutageProblem) []OutageProblem {
	failsAt, failsOn := map[netip.Addr]bool{}, map[string]bool{}
	for _, problem := range problems {
		if problem.IsCertain {
			failsAt[problem.Address], failsOn[problem.Finding.Member] = true, true
		}
	}
	return slices.DeleteFunc(problems, func(doubt OutageProblem) bool {
		isHoldersCheck := doubt.Code == FailedCheck && failsOn[doubt.Finding.Member]
		return !doubt.IsCertain && (failsAt[doubt.Address] || failsAt[netip.Addr{}] || isHoldersCheck)
	})
}

// mayDoubtStand reports whether the doubt f is about a machine that is known to have the address and to run. ip is that
// address, or nil.
func (s Status) mayDoubtStand(f Finding, ip *Address) bool {
	switch member, _ := s.Member(f.Member); f.Code {
	case Certificate, FailedCheck, Duplicate:
		return true
	case HolderDown, NoServer:
		return member.State != StateUnreachable && ip != nil && ip.Moving == nil && !ip.IsOnlyLastSeen()
	case Unheld:
		return f.Cause != CauseFormerMember && ip != nil && ip.Instance != "" && ip.Holder == ""
	default:
		return false
	}
}

// AddressLoss is what a node without a leader can tell people about the addresses.
type AddressLoss struct {
	Kind LossKind
	// Addresses are those concerned. It is empty if this node knows none.
	Addresses []netip.Addr
}

// LossKind says how much is known of an AddressLoss.
type LossKind int

// The values of LossKind.
const (
	LossNone     LossKind = iota // a machine has each address, or the others have a leader
	LossPossible                 // another member had the addresses, and may have dropped them
	LossGivenUp                  // this node has dropped the addresses, and the others may have taken them
	LossCertain                  // no machine has the addresses
)
