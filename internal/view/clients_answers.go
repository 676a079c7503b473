package view

import (
	"cmp"
	"net/netip"
	"slices"
)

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

// ListOutageProblems returns the problems behind a bad verdict, the worst first.
func (s Diagnosis) ListOutageProblems() (problems []OutageProblem) {
	switch {
	case len(s.Members) == 0: // A node without a cluster has no clients.
		return nil
	case s.Others != nil: // Members that have a leader know more than this node.
		return Diagnosis{Status: *s.Others}.ListOutageProblems()
	}
	var doubts []OutageProblem
	for _, f := range s.listHarmfulFindings() {
		problem := OutageProblem{s.identifyOutageCause(f), f}
		if problem.IsCertain {
			problems = append(problems, problem)
		} else {
			doubts = append(doubts, problem)
		}
	}
	doubts = slices.DeleteFunc(doubts, func(doubt OutageProblem) bool { // A doubt adds nothing to a certainty.
		return slices.ContainsFunc(problems, func(certain OutageProblem) bool {
			isHoldersCheck := doubt.Code == FailedCheck && doubt.Finding.Member == certain.Finding.Member
			return certain.Includes(doubt.OutageCause) || isHoldersCheck
		})
	})
	return append(problems, doubts...)
}

// Includes reports whether all clients that other concerns are among those that c concerns.
func (c OutageCause) Includes(other OutageCause) bool {
	return c.Address == other.Address || !c.Address.IsValid()
}

// listHarmfulFindings returns the Problems that may harm clients, and a finding for a doubt that none of them states.
func (s Status) listHarmfulFindings() []Finding {
	found := slices.DeleteFunc(slices.Clone(s.Problems), func(f Finding) bool { return !f.MayHarmClients() })
	if slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.Code == OwnView }) {
		// A node with a stalled disk does not notice that its leader is gone, so its own view may be wrong for any
		// time.
		return append(found, NewFinding(NoLeader, s.Self+" cannot ask its leader "+s.Raft.Leader))
	}
	if verdict, _ := s.JudgeClients(); verdict == verdictUncertain && len(found) == 0 {
		return append(found, NewFinding(Other, s.Self+" knows of no member that serves them"))
	}
	return found
}

// identifyOutageCause returns the cause for one of the findings of listHarmfulFindings.
func (s Status) identifyOutageCause(f Finding) OutageCause {
	cause := OutageCause{Code: f.Code, Cause: f.Cause, Address: f.Address}
	if f.Code == NoLeader || f.Code == NoNetwork { // The members notice the same fault in different ways.
		cause = OutageCause{Code: NoLeader}
	}
	if len(s.Addresses) == 1 {
		cause.Address = s.Addresses[0].IP
	}
	cause.IsCertain = s.judgeProblem(f) != verdictUncertain
	cause.MayStand = !cause.IsCertain && s.mayDoubtStand(f)
	return cause
}

// mayDoubtStand reports whether the doubt f is about a machine that is known to have the address and to run.
func (s Status) mayDoubtStand(f Finding) bool {
	switch member, _ := s.Member(f.Member); f.Code {
	case Certificate, FailedCheck, Duplicate:
		return true
	case HolderDown, NoServer:
		isThere := func(ip Address) bool { return ip.Moving == nil && !ip.IsOnlyLastSeen() }
		return member.State != StateUnreachable && s.HasAddress(f.Address, isThere)
	case Unheld: // A machine outside the cluster has the address.
		return s.HasAddress(f.Address, func(ip Address) bool { return ip.Instance != "" && ip.Holder == "" })
	default:
		return false
	}
}

// AddressLoss is what a node without a leader can tell people about the addresses.
type AddressLoss struct {
	Kind LossKind
	// Addresses lists the addresses concerned, as part of a sentence.
	Addresses string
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

// JudgeAddressLoss returns what this node knows about the addresses. wasHolder says that it had them when it lost its leader.
func (s Diagnosis) JudgeAddressLoss(wasHolder bool) AddressLoss {
	var givenUp []string
	for _, ip := range s.Addresses {
		if wasHolder && (!ip.Kept || ip.Holder != s.Self) {
			givenUp = append(givenUp, ip.IP.String())
		}
	}
	mayLack := s.Raft.Leader == "" && s.Others == nil && s.MayLackAddress()
	unkept := cmp.Or(JoinNames(s.ListUnkeptAddresses(), "or"), "the address") // A witness may list no address.
	switch {
	case mayLack && !s.MayBeElsewhere:
		return AddressLoss{LossCertain, unkept}
	case len(givenUp) > 0:
		return AddressLoss{LossGivenUp, JoinNames(givenUp, "and")}
	case mayLack:
		return AddressLoss{LossPossible, unkept}
	}
	return AddressLoss{}
}

// IsSettled reports whether `buoy status` exits with 0. Scripts wait for that, so errors of clients count only if a move could end them.
func (s Status) IsSettled() bool {
	return s.countUnsettled(func(ip Address) bool { return ip.ServedBy != "" || ip.Wait != nil }) == 0
}

// CountUnsettled returns how many reasons there are against IsSettled, and adds the errors of clients that no move could end.
func (s Status) CountUnsettled() int { return s.countUnsettled(func(Address) bool { return true }) }

// countUnsettled counts the faults of the addresses. A move in progress counts, even if the move is no problem. The errors of an
// address's clients count if errorsCount says so.
func (s Status) countUnsettled(errorsCount func(Address) bool) int {
	if len(s.Members) == 0 || s.Raft.Leader == "" {
		return 1
	}
	n := 0
	if leader, _ := s.Member(s.Raft.Leader); leader.State == StateWitness {
		n++
	}
	for _, ip := range s.Addresses {
		if !ip.isSettled() || s.IsDuplicate(ip) {
			n++
		}
		getErrors := slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.ConcernsClientErrors() && f.Address == ip.IP })
		holder, _ := s.Member(ip.Holder)
		if holder.CannotServe() || (getErrors && errorsCount(ip)) || ip.CutOff != "" {
			n++
		}
	}
	return n
}
