package placement

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file handles backends in TCP mode whose servers have no check (fsm.Backend.Unchecked). buoy must not connect to
// such a server, so a standby cannot show that it reaches the server. Only a move can, as a trial.

// listUncheckedFailures returns the unchecked backends in use on which all connections fail on the holder, although
// they have worked there. If the failure has followed an address, they need only have worked on a former holder.
func (p *placer) listUncheckedFailures(holder Candidate) (failing []fsm.Backend) {
	service := holder.reportedService()
	if service == nil || service.Dead {
		return nil
	}
	for _, backend := range p.backendsInUse(service) {
		if !backend.FailsUnchecked() {
			continue
		}
		hasFailedBefore := func(failed fsm.FailedMember) bool { return includesBackend(failed.Failure, backend.Name) }
		if backend.Proven || slices.ContainsFunc(p.failedMembers, hasFailedBefore) {
			failing = append(failing, backend)
		}
	}
	return failing
}

// listBackendsToTry returns the unchecked backends for which a trial move from holder to standby is worthwhile. The
// result is empty while another backend serves clients on the holder, or if the standby lacks too much of the rest.
func (p *placer) listBackendsToTry(holder, standby Candidate) []fsm.Backend {
	failing, service := p.listUncheckedFailures(holder), standby.reportedService()
	if len(failing) == 0 || !holder.reportedService().FailsOnlyUnchecked() || service == nil {
		return nil
	}
	failure := newFailure(failing, false)
	toTry := slices.DeleteFunc(failing, func(backend fsm.Backend) bool {
		atStandby, _ := service.FindBackend(backend.Name)
		if !p.holdsAny(standby) {
			atStandby.Failing = false // Those were the errors of its last trial, and the server may be back.
		}
		return !canServe(service, atStandby, backend)
	})
	isFailing := func(backend fsm.Backend) bool { return includesBackend(failure, backend.Name) }
	missing := slices.DeleteFunc(slices.Clone(p.compareService(holder, standby).missing), isFailing)
	if 2*totalSize(missing) >= totalSize(toTry) {
		return nil
	}
	return toTry
}

// listFailedMembers returns the members that have lost an address because their unchecked backends failed, and that
// have not served these backends since. The result is the next value of fsm.Demand.Failed.
func (p *placer) listFailedMembers() (all []fsm.FailedMember) {
	for _, candidate := range p.Members {
		failed, _ := findFailedMember(p.Demand.Failed, candidate)
		for _, addr := range p.Addresses {
			move := addr.Trials[fsm.SymptomBackends]
			hasJustLeft := addr.LastMove.Failure.Unchecked && move.From == candidate.displayName() && !move.FromHasLeft
			if hasJustLeft && !p.holdsAny(candidate) && move.At.After(failed.At) {
				failed = fsm.FailedMember{Member: candidate.Member.ID, Failure: move.Failure, At: move.At}
			}
		}
		if failed.Member != "" && !p.hasServedAgain(candidate, failed.Failure) {
			all = append(all, failed)
		}
	}
	slices.SortFunc(all, func(first, second fsm.FailedMember) int { return cmp.Compare(first.Member, second.Member) })
	return all
}

// hasServedAgain reports whether candidate has shown that one of the unchecked backends in failure works: by serving
// it as a holder, or by a check that has been added since. For a holder, a backend that has been retired counts too.
func (p *placer) hasServedAgain(candidate Candidate, failure fsm.Failure) bool {
	service := candidate.reportedService()
	if service == nil || !candidate.Reachable || service.Dead || service.Overdue {
		return false
	}
	return slices.ContainsFunc(failure.Names(), func(name string) bool {
		backend, listed := service.FindBackend(name)
		hasPassedCheck := backend.State == fsm.BackendWorks && !backend.Unchecked && backend.Proven && !backend.Failing
		isRetired := !listed || backend.State == fsm.BackendAbsent
		return hasPassedCheck || (p.holdsAny(candidate) && (backend.Serving || isRetired))
	})
}

// findFailedMember returns the entry for candidate in all.
func findFailedMember(all []fsm.FailedMember, candidate Candidate) (failed fsm.FailedMember, found bool) {
	for _, failed := range all {
		if failed.Member == candidate.Member.ID {
			return failed, true
		}
	}
	return fsm.FailedMember{}, false
}

// isSameFailedMember reports whether both entries record the same move.
func isSameFailedMember(first, second fsm.FailedMember) bool {
	return first.Member == second.Member && first.At.Equal(second.At)
}
