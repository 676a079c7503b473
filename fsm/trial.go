package fsm

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// trialTime is how long a move is on trial. If the Failure that caused the move appears at the new holder within this
	// time, the Failure has followed the address.
	trialTime = time.Minute
	// failedTrialTime is how long a Failure that has followed the address causes no further move.
	failedTrialTime = 10 * time.Minute
)

// Failure is what clients miss at a balancer. Failures compare with ==.
type Failure struct {
	// Backends are the names of backends and ports, with commas between them.
	Backends string `json:"backends,omitempty"`
	// Lowered says that the balancer has lowered its own priority, as in Service. Observed says that HAProxy has taken out a
	// server of one of the Backends because of the clients' requests, as in Backend.
	Lowered  bool `json:"lowered,omitempty"`
	Observed bool `json:"observed,omitempty"`
}

// newFailure returns the Failure of these backends.
func newFailure(backends []Backend, lowered bool) Failure {
	observed := slices.ContainsFunc(backends, func(b Backend) bool { return b.Observed })
	return Failure{Backends: strings.Join(backendNames(backends), ","), Lowered: lowered, Observed: observed}
}

func backendNames(backends []Backend) []string {
	var names []string
	for _, b := range backends {
		names = append(names, b.Name)
	}
	return names
}

// Names returns the names in Backends.
func (f Failure) Names() []string {
	return strings.FieldsFunc(f.Backends, func(r rune) bool { return r == ',' })
}

func (f Failure) hasBackend(name string) bool { return slices.Contains(f.Names(), name) }

// mergedWith returns a Failure that includes both f and other.
func (f Failure) mergedWith(other Failure) Failure {
	names := slices.Concat(f.Names(), other.Names())
	slices.Sort(names)
	return Failure{
		Backends: strings.Join(slices.Compact(names), ","),
		Lowered:  f.Lowered || other.Lowered,
		Observed: f.Observed || other.Observed,
	}
}

// includesFailure reports whether f has all backends of other, and is Lowered if other is.
func (f Failure) includesFailure(other Failure) bool {
	if other.Lowered && !f.Lowered {
		return false
	}
	return !slices.ContainsFunc(other.Names(), func(name string) bool { return !f.hasBackend(name) })
}

// appearsAt reports whether a balancer with the Service s has this failure.
func (f Failure) appearsAt(s *Service) bool {
	return f.Lowered && s.Lowered || slices.ContainsFunc(f.Names(), func(name string) bool {
		b, _ := s.findBackend(name)
		return b.State == BackendBroken || b.Failing || b.State == BackendAbsent && s.Stopped
	})
}

// remainingAt returns the part of f that a balancer with the report r has not certainly recovered from.
func (f Failure) remainingAt(r *Report) Failure {
	s := r.Service
	names := slices.DeleteFunc(f.Names(), func(name string) bool {
		b, listed := s.findBackend(name)
		return b.State == BackendWorks || !listed && !s.Overdue // A balancer need not list a backend that works.
	})
	return Failure{Backends: strings.Join(names, ","), Lowered: f.Lowered && (s.Lowered || r.hasNoServer())}
}

// FailedTrial records that a Failure has followed the address to its new holder, so that it is not the holder's fault.
type FailedTrial struct {
	Failure Failure   `json:"failure"`
	At      time.Time `json:"at"`
	Receipt
}

// Current returns the Failure during the failedTrialTime in which it causes no move. After that it returns an empty Failure.
func (t FailedTrial) Current(now time.Time) Failure {
	if t.age(t.At, now) >= failedTrialTime {
		return Failure{}
	}
	return t.Failure
}

// Trial returns the Failure that has moved ip to its holder, while that move is on trial. Otherwise it returns an empty
// Failure.
func (s State) Trial(ip netip.Addr, now time.Time) Failure {
	for _, t := range slices.Backward(s.Transitions) {
		if t.IP != ip || t.Code == MoveDrift {
			continue
		}
		if t.Age(now) < trialTime {
			return t.Failure
		}
		break
	}
	return Failure{}
}
