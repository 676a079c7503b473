package placement

import (
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
)

// newFailure returns the Failure of these backends.
func newFailure(backends []fsm.Backend, lowered bool) fsm.Failure {
	observed := slices.ContainsFunc(backends, func(b fsm.Backend) bool { return b.Observed })
	return fsm.Failure{Backends: strings.Join(backendNames(backends), ","), Lowered: lowered, Observed: observed}
}

func backendNames(backends []fsm.Backend) []string {
	var names []string
	for _, b := range backends {
		names = append(names, b.Name)
	}
	return names
}

func hasBackend(f fsm.Failure, name string) bool { return slices.Contains(f.Names(), name) }

// mergedWith returns a Failure that includes both f and other.
func mergedWith(f fsm.Failure, other fsm.Failure) fsm.Failure {
	names := slices.Concat(f.Names(), other.Names())
	slices.Sort(names)
	return fsm.Failure{
		Symptom:  f.Symptom,
		Backends: strings.Join(slices.Compact(names), ","),
		Lowered:  f.Lowered || other.Lowered,
		Observed: f.Observed || other.Observed,
		Starved:  f.Starved || other.Starved,
	}
}

// appearsAt reports whether a balancer with the Service s has this failure.
func appearsAt(f fsm.Failure, s *fsm.Service) bool {
	if s == nil {
		return false
	}
	return (f.Lowered && s.Lowered) || (f.Starved && s.Starved) || slices.ContainsFunc(f.Names(), func(name string) bool {
		b, _ := s.FindBackend(name)
		return b.State == fsm.BackendBroken || b.Failing || (b.State == fsm.BackendAbsent && s.Stopped)
	})
}

// remainingAt returns the part of f that a balancer with the report r has not certainly recovered from.
func remainingAt(f fsm.Failure, r *fsm.Report) fsm.Failure {
	s := r.Service
	names := slices.DeleteFunc(f.Names(), func(name string) bool {
		b, listed := s.FindBackend(name)
		return b.State == fsm.BackendWorks || (!listed && !s.Overdue) // A balancer need not list a backend that works.
	})
	return fsm.Failure{Backends: strings.Join(names, ","), Lowered: f.Lowered && (s.Lowered || r.HasNoServer())}
}
