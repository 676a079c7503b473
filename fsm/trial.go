package fsm

import (
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// trialTime is how long a move is on trial: if its Failure appears at the new holder by then, it follows the address.
	trialTime = time.Minute
	// failedTrialTime is how long such a failure moves nothing.
	failedTrialTime = 10 * time.Minute
)

// Failure is what clients miss at a balancer. Failures compare with ==.
type Failure struct {
	// Backends are the names of backends and ports, with commas between them.
	Backends string `json:"backends,omitempty"`
	// Lowered is as in Service, and Observed as in Backend.
	Lowered  bool `json:"lowered,omitempty"`
	Observed bool `json:"observed,omitempty"`
}

// failureOf returns the Failure of these backends.
func failureOf(backends []Backend, lowered bool) Failure {
	observed := slices.ContainsFunc(backends, func(b Backend) bool { return b.Observed })
	return Failure{Backends: strings.Join(namesOf(backends), ","), Lowered: lowered, Observed: observed}
}

func namesOf(backends []Backend) []string {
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

func (f Failure) has(name string) bool { return slices.Contains(f.Names(), name) }

// with returns a Failure that includes both.
func (f Failure) with(other Failure) Failure {
	names := slices.Concat(f.Names(), other.Names())
	slices.Sort(names)
	return Failure{
		Backends: strings.Join(slices.Compact(names), ","),
		Lowered:  f.Lowered || other.Lowered,
		Observed: f.Observed || other.Observed,
	}
}

// includes reports whether other adds nothing to f.
func (f Failure) includes(other Failure) bool {
	return (f.Lowered || !other.Lowered) && !slices.ContainsFunc(other.Names(), func(name string) bool { return !f.has(name) })
}

// appearsAt reports whether a balancer with the Service s has this failure.
func (f Failure) appearsAt(s *Service) bool {
	return f.Lowered && s.Lowered || slices.ContainsFunc(f.Names(), func(name string) bool {
		b, _ := s.backend(name)
		return b.State == BackendBroken || b.Failing || b.State == BackendAbsent && s.Stopped
	})
}

// remainingAt returns the part of f that a balancer with the report r has not certainly recovered from.
func (f Failure) remainingAt(r *Report) Failure {
	s := r.Service
	names := slices.DeleteFunc(f.Names(), func(name string) bool {
		b, listed := s.backend(name)
		return b.State == BackendWorks || !listed && !s.Overdue // a balancer need not list a backend that works
	})
	return Failure{Backends: strings.Join(names, ","), Lowered: f.Lowered && (s.Lowered || r.noServer())}
}

// FailedTrial records that a Failure has followed the address to its new holder, so that it is not the holder's fault.
type FailedTrial struct {
	Failure Failure   `json:"failure"`
	At      time.Time `json:"at"`
	Receipt
}

// Current returns the Failure for as long as it moves nothing, and then the zero one.
func (t FailedTrial) Current(now time.Time) Failure {
	if t.age(t.At, now) >= failedTrialTime {
		return Failure{}
	}
	return t.Failure
}

// Trial returns the Failure that has moved ip to its holder, for as long as that move is on trial; else the zero one.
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
