package view

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// ShownProblems returns the Problems for people: those that no other problem hides.
func (s Status) ShownProblems() []Finding {
	shown := slices.DeleteFunc(slices.Clone(s.Problems), func(f Finding) bool { return slices.ContainsFunc(s.Problems, f.isHiddenBy) })
	PutCauseFirst(shown, func(f Finding) Finding { return f })
	return shown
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
		if f := findingOf(each); f.Code == PortClosed || f.Cause == causeOwnPort {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all[symptom:], func(a, b T) int { return rank(a) - rank(b) })
}

// isHiddenBy reports whether the finding other makes this finding redundant, so that output for people omits this finding.
func (f Finding) isHiddenBy(other Finding) bool {
	switch {
	case f.IsSame(other), f.Cause == causeOwnPort && other.IsUnexplained:
		return false
	case other.Code == NoNetwork, f.repeatsCloudError(other):
		return true
	case f.Code == Unconfirmed && other.Code == Duplicate:
		return f.Address == other.Address
	case f.Cause == causeSilentMachine && other.Code == NoLeader:
		return true
	case !other.IsAboutAll && (other.Member != f.Member || f.Member == ""):
		return false
	case f.Code == FailedCheck && other.Code == NoServer && other.IsAboutAll:
		return f.isAboutStoppedServers()
	case f.Code == FailedCheck: // A finding about the clients is made from the finding about its cause.
		return other.Code != FailedCheck && f.hasSameCause(other.Parts)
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
		return f.hasSameCause(other.Parts)
	case f.Code == Unconfirmed, f.Code == CannotWrite:
		return other.Code == Unheld && other.Cause == CauseNoAddress(other.Address) && f.Cause == other.Cause
	}
	return false
}

// NeedsNoAlert reports whether the fault behind f causes another alert, has had its alert, or is expected
// during a drain.
func (s Status) NeedsNoAlert(f Finding) bool {
	m, _ := s.Member(f.Member)
	if m.State == StateDrained && f.Code == FailedCheck { // If the member still has clients, another finding says what they get.
		return true
	}
	if s.wasAlertedBefore(f) {
		return true
	}
	isSentAsRole := m.State == StateFault && !m.LacksAlerts && slices.Contains([]Code{FailedCheck, Ineligible, HolderDown, Damped}, f.Code)
	isSentAsNoneEligible := f.Code == Unheld && !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Eligible })
	return isSentAsRole || isSentAsNoneEligible || slices.ContainsFunc(slices.Concat(s.Findings, s.Problems), f.sharesFaultWithAlert)
}

// sharesFaultWithAlert reports whether other has a kind of alert of its own, and is most likely the cause or a consequence of f.
func (f Finding) sharesFaultWithAlert(other Finding) bool {
	explainsMember := f.Member == other.Member && other.Code == Unanswered
	explainsAddress := f.Address.IsValid() && f.Address == other.Address && other.Code != AddressMissing
	return other.Code.Meaning().Alert.Kind != "" && other.Code != f.Code && (explainsMember || explainsAddress || other.isHiddenBy(f))
}
