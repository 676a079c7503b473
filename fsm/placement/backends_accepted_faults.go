package placement

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// acceptedFaultsTimeout applies when an operator moves an address to a member with known faults, such as a failed backend. The
// Raft log notes those faults (fsm.Excuse), so that they do not move the address away again. The note is written before the move,
// and this is how long it is kept while the member holds no address.
const acceptedFaultsTimeout = time.Minute

// ExcuseFor returns the Raft command that records which backends and ports are already down on the member id, and whether that
// member has lowered its priority. The leader commits the command before an operator's transfer to the member. The operator has
// accepted these faults, so they must not move the address away again.
//
// ExcuseFor returns nil if no fault is known yet: the operator cannot have accepted a fault that the status did not show.
func (d Decision) ExcuseFor(id string) []fsm.Command {
	candidate, _ := d.findMember(id)
	service := candidate.reportedService()
	if service == nil {
		return nil
	}
	isUnknown := func(backend fsm.Backend) bool { return backend.State == fsm.BackendUnknown }
	faulty := slices.DeleteFunc(slices.Clone(service.Backends), func(backend fsm.Backend) bool {
		return backend.State == fsm.BackendWorks || isUnknown(backend)
	})
	isAboutToLower := candidate.Report.HasNoServer() && len(faulty) > 0 && !slices.ContainsFunc(service.Backends, isUnknown)
	failure := newFailure(faulty, service.Lowered || isAboutToLower)
	if failure == (fsm.Failure{}) {
		return nil
	}
	return []fsm.Command{{Excuse: &fsm.Excuse{Member: id, Failure: failure, At: d.now.UTC()}}}
}

// Excused returns the names of the backends and ports that were already down when an operator transferred an address to this
// member, and that the member still cannot serve. Their failure does not cause a move.
func (c Candidate) Excused() []string {
	if c.reportedService() == nil {
		return nil
	}
	return slices.DeleteFunc(c.Excuse.Failure.Names(), func(name string) bool {
		backend, _ := c.reportedService().FindBackend(name)
		return backend.State == fsm.BackendWorks || (backend.State == fsm.BackendUnknown && !c.Report.HasNoServer())
	})
}

// remainingAcceptedFaults returns the faults, such as failed backends, that candidate already had when an operator moved an
// address to it, and from which it has not yet recovered. Such faults do not move the address away. The result is empty if
// candidate holds no address and the operator's request is older than acceptedFaultsTimeout, unless moves are paused.
func (p *placer) remainingAcceptedFaults(candidate Candidate) fsm.Failure {
	switch {
	case !p.holdsAny(candidate) && !p.Paused && candidate.Excuse.Age(p.now) >= acceptedFaultsTimeout:
		return fsm.Failure{}
	case candidate.reportedService() == nil:
		// The member has not reported its backends, for example because its daemon is starting. That is not a recovery, so keep
		// tolerating the faults that it had when an operator moved an address to it.
		return candidate.Excuse.Failure
	}
	return remainingFailure(candidate.Excuse.Failure, candidate.Report)
}
