package view

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// ShownProblems returns the Problems for people: those that no other problem hides.
func (s Status) ShownProblems() []Finding {
	problems := indexFindings(s.Problems)
	shown := slices.DeleteFunc(slices.Clone(s.Problems), func(f Finding) bool {
		return problems.hasRelated(f, f.isHiddenBy)
	})
	PutCauseFirst(shown, func(f Finding) Finding { return f })
	return shown
}

// findingIndex has findings by their address. The zero Addr has those that are about no address.
type findingIndex map[netip.Addr][]*Finding

func indexFindings(lists ...[]Finding) findingIndex {
	index := findingIndex{}
	for _, list := range lists {
		for i := range list {
			addr := list[i].concernedAddress()
			index[addr] = append(index[addr], &list[i])
		}
	}
	return index
}

// concernedAddress returns the floating IP that f is about, or the zero Addr. The warning about a drained holder exists
// once for each address, but has that address only in its Args.
func (f Finding) concernedAddress() netip.Addr {
	if f.Cause == CauseHolderDrained && len(f.Args) == 1 {
		addr, _ := netip.ParseAddr(f.Args[0]) // An error leaves the zero Addr, which is related to all findings.
		return addr
	}
	return f.Address
}

// hasRelated reports whether matches accepts one of the findings that may have to do with f. Findings about different
// addresses never do, so a fault of all addresses does not make each look at all the others.
func (index findingIndex) hasRelated(f Finding, matches func(Finding) bool) bool {
	hasMatch := func(list []*Finding) bool {
		return slices.ContainsFunc(list, func(other *Finding) bool { return matches(*other) })
	}
	if addr := f.concernedAddress(); addr.IsValid() {
		return hasMatch(index[netip.Addr{}]) || hasMatch(index[addr])
	}
	for _, list := range index {
		if hasMatch(list) {
			return true
		}
	}
	return false
}

// PutCauseFirst moves the findings about a closed members' port before the first finding about elections that have no known cause.
func PutCauseFirst[T any](all []T, findingOf func(T) Finding) {
	symptom := slices.IndexFunc(all, func(each T) bool {
		f := findingOf(each)
		return f.IsUnexplained && (f.Code == NoLeader || f.Code == ManyElections)
	})
	if symptom < 0 {
		return
	}
	rank := func(each T) int {
		if f := findingOf(each); f.Code == PortClosed || f.Cause == CauseOwnPort {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all[symptom:], func(a, b T) int { return rank(a) - rank(b) })
}

// isHiddenBy reports whether the finding other makes this finding redundant, so that output for people omits this finding.
func (f Finding) isHiddenBy(other Finding) bool {
	switch {
	case f.IsSame(other), f.Cause == CauseOwnPort && other.IsUnexplained:
		return false
	case other.Code == NoNetwork, f.repeatsCloudError(other):
		return true
	case f.Code == Unconfirmed && other.Code == Duplicate:
		return f.Address == other.Address
	case f.Cause == CauseSilentMachine && other.Code == NoLeader:
		return true
	case !other.IsAboutAll && (other.Member != f.Member || f.Member == ""):
		return false
	case f.Code == FailedCheck && other.Code == NoServer && other.IsAboutAll:
		return f.isAboutStoppedServers()
	case f.Code == FailedCheck: // A finding about the clients is made from the finding about its cause.
		return other.Code != FailedCheck && f.HasSameCause(other.Parts)
	case f.Code == CannotWrite && other.Code == PubliclyUnreachable:
		return f.IsUnexplained
	case f.Code == Backends:
		return other.Code == FailedCheck && other.isAboutStoppedServers()
	}
	return slices.Contains(f.Code.Meaning().HiddenBy, other.Code)
}

// isAboutStoppedServers reports whether f says that a check has found all servers down.
func (f Finding) isAboutStoppedServers() bool {
	return f.Cause == fsm.CauseNoBackends || f.Cause == fsm.CauseNoChecked
}

// repeatsCloudError reports whether f is about an error of the cloud whose cause the finding other already names.
func (f Finding) repeatsCloudError(other Finding) bool {
	switch {
	case f.Code == Unconfirmed && other.Code == CannotWrite:
		return f.HasSameCause(other.Parts)
	case f.Code == Unconfirmed, f.Code == CannotWrite:
		return other.Code == Unheld && other.Cause == CauseNoAddress(other.Address) && f.Cause == other.Cause
	}
	return false
}
