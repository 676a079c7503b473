package placement

import (
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
)

// newFailure returns an fsm.Failure that names the given failing backends of a balancer. lowered is true if that balancer has
// also lowered its own priority by soft_weight, because none of its health-checked servers works or its monitor URL returns 503.
func newFailure(backends []fsm.Backend, lowered bool) fsm.Failure {
	observed := slices.ContainsFunc(backends, func(backend fsm.Backend) bool { return backend.Observed })
	return fsm.Failure{Backends: strings.Join(backendNames(backends), ","), Lowered: lowered, Observed: observed}
}

func backendNames(backends []fsm.Backend) []string {
	var names []string
	for _, backend := range backends {
		names = append(names, backend.Name)
	}
	return names
}

func includesBackend(failure fsm.Failure, name string) bool {
	return slices.Contains(failure.Names(), name)
}

// mergeFailures combines two descriptions of what fails on a balancer. The result names the backends of both, has every flag that
// is set in either, and takes its Symptom field from failure.
func mergeFailures(failure fsm.Failure, other fsm.Failure) fsm.Failure {
	names := slices.Concat(failure.Names(), other.Names())
	slices.Sort(names)
	return fsm.Failure{
		Symptom:  failure.Symptom,
		Backends: strings.Join(slices.Compact(names), ","),
		Lowered:  failure.Lowered || other.Lowered,
		Observed: failure.Observed || other.Observed,
		Starved:  failure.Starved || other.Starved,
	}
}

// isFailurePresent reports whether any part of an earlier failure appears in service, a balancer's report on its HAProxy: one of
// the same backends is down, the balancer has again lowered its own priority by soft_weight, or clients again get only 5xx
// errors. It is false if service is nil.
func isFailurePresent(failure fsm.Failure, service *fsm.Service) bool {
	if service == nil {
		return false
	}
	if (failure.Lowered && service.Lowered) || (failure.Starved && service.Starved) {
		return true
	}
	return slices.ContainsFunc(failure.Names(), func(name string) bool {
		backend, _ := service.FindBackend(name)
		return backend.State == fsm.BackendBroken || backend.Failing || (backend.State == fsm.BackendAbsent && service.Stopped)
	})
}

// remainingFailure returns the part of a balancer's earlier failure that may still be present, according to the balancer's
// report. The result contains only the backends that are not known to work again, and whether the balancer still lowers its own
// priority by soft_weight. report.Service must not be nil.
func remainingFailure(failure fsm.Failure, report *fsm.Report) fsm.Failure {
	service := report.Service
	names := slices.DeleteFunc(failure.Names(), func(name string) bool {
		backend, listed := service.FindBackend(name)
		// A report may omit backends that work, so a backend that an up-to-date report does not list has recovered.
		return backend.State == fsm.BackendWorks || (!listed && !service.Overdue)
	})
	return fsm.Failure{Backends: strings.Join(names, ","), Lowered: failure.Lowered && (service.Lowered || report.HasNoServer())}
}
