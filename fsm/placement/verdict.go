package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Verdict describes how well the holder of one address serves its clients, and whether a standby would serve them better. The
// status output and the alerts are based on it.
type Verdict struct {
	// Holder is the ID of the member at which the clients arrive. It is "" if no member holds the address, or if the holder has
	// not reported yet.
	Holder string

	// Dead is true if the holder's HAProxy has exited or hangs.
	Dead bool
	// NoServer is true if all servers behind the holder are down.
	NoServer bool
	// Stopped is true if the holder's HAProxy is running, but no longer finds a backend for any request.
	Stopped bool
	// Starved is true if the holder's clients get only 5xx errors, and good responses from the servers have stopped.
	Starved bool
	// Failing lists the backends and ports that have worked before, and on which every request now fails.
	Failing []fsm.Backend

	// Errors names the backends on which some requests fail. This is only a warning.
	Errors []string
	// OnBackup names the backends whose clients are served by backup servers. This is only a warning.
	OnBackup []string
	// NeverOpen names the client ports that are closed on the holder, and on which no balancer is known to have ever listened.
	// This is only a warning.
	NeverOpen []string
	// Stalls is how long a hang of the holder's balancer must last to cause a failover. It is set while the failover waits to see
	// whether a hang ends. It is also set for ten minutes after a hang on a holder that got the address because the previous
	// holder hung too. Otherwise it is 0.
	Stalls time.Duration
	// Hang is the health check that is timing out while the failover waits to see whether the holder's hang ends. Otherwise it is
	// nil.
	Hang *fsm.Check
	// Lacking names the backends in use that work on the holder but not on a standby, and that a failover to that standby would
	// therefore lose. It is keyed by the standby's ID. If no backend is missing on a standby but its clients got only 5xx errors
	// when it last held an address, the list contains the phrase "the site's home page" instead.
	Lacking map[string][]string

	// NoTarget is true if no other member can take the address, so that `buoy transfer` would be refused.
	NoTarget bool
	// FailingTargets names the members that are known to fail most of the clients that the holder serves. The status advises no
	// transfer to them.
	FailingTargets []string
	// Rank is the priority with which the holder competes for the address: its effective priority, lowered by its soft_weight if
	// a standby would serve clients better.
	Rank int
	// Alternative is the name of the best standby that could serve requests which fail on the holder, or "" if there is none.
	Alternative string
	// Reason explains why the address does or does not move to the standby named in Alternative.
	Reason fsm.Reason
	// Outranks is false if the standby named in Alternative, which could serve requests that fail on the holder, does not get the
	// address because its priority is too low.
	Outranks bool
}

// ClientsGetErrors reports whether the holder is failing clients outright: its HAProxy is dead, or all requests fail, overall or
// on some backend or port. Warnings, such as occasional errors, do not count.
func (v Verdict) ClientsGetErrors() bool {
	return v.Dead || v.NoServer || v.Stopped || v.Starved || len(v.Failing) > 0
}

// buildVerdicts returns, for each address, a Verdict on how well its clients are served. It evaluates standbys with the same
// function as the placement does, so that the status explains the decision that is actually made.
func (p *placer) buildVerdicts() []Verdict {
	verdicts := make([]Verdict, len(p.Addresses))
	for i, addr := range p.Addresses {
		if addr.Moving { // Until the move is complete, clients still arrive at the previous holder.
			addr.Holder = addr.From
		}
		verdicts[i] = p.buildVerdict(addr)
	}
	return verdicts
}

// JudgeAt returns the Verdict for the address with this index if it were on the member id. The status needs that when
// only the members' hints say where the address is.
func (d Decision) JudgeAt(index int, id string) Verdict {
	addr := d.Addresses[index]
	addr.Holder, addr.Moving, addr.Ordered = id, false, ""
	return newPlacer(d.View, d.now).buildVerdict(addr)
}

// buildVerdict returns how well addr.Holder serves the clients of addr.
func (p *placer) buildVerdict(addr Address) (verdict Verdict) {
	holder, known := p.findMember(addr.Holder)
	if !known || holder.Report == nil {
		return verdict
	}
	verdict.Holder = addr.Holder
	verdict.Rank = holder.effectivePriority()
	isStandby := func(other Candidate) bool { return isEligible(other) && other.Member.ID != addr.Holder }
	standbys := p.rankMembers(addr, isStandby)
	verdict.Lacking = p.listLacking(holder, standbys)
	if !holder.Reachable { // The last report of a member that no longer answers the leader is out of date.
		return verdict
	}
	verdict.NoServer = holder.hasLostAllServers()
	p.addServiceFaults(&verdict, holder)
	p.addHangs(&verdict, addr, holder)
	targets := slices.DeleteFunc(standbys, func(other rankedTarget) bool { return !p.isTarget(addr, other.Candidate) })
	verdict.NoTarget = len(targets) == 0
	for _, target := range targets {
		if len(target.concerns.preventing(plannedMove)) > 0 && p.servesSomeClients(addr, holder) {
			verdict.FailingTargets = append(verdict.FailingTargets, target.displayName())
		}
	}
	if isEligible(holder) {
		p.addAlternative(&verdict, addr, holder, targets)
	}
	return verdict
}

// addServiceFaults fills in the errors and warnings of verdict from the holder's report on its HAProxy and backends.
func (p *placer) addServiceFaults(verdict *Verdict, holder Candidate) {
	service := holder.reportedService()
	if service == nil {
		return
	}
	verdict.Dead = service.Dead
	if service.Dead || service.Overdue {
		return
	}
	verdict.Stopped, verdict.Starved = service.Stopped, p.servesOnlyErrors(holder)
	found := remember(p.backendFaults, service, func() Verdict { return p.listBackendFaults(service) })
	verdict.Failing, verdict.NeverOpen = found.Failing, found.NeverOpen
	verdict.OnBackup, verdict.Errors = found.OnBackup, found.Errors
}

// listBackendFaults returns a Verdict that has only the lists of the backends in service that have a fault.
func (p *placer) listBackendFaults(service *fsm.Service) (verdict Verdict) {
	for _, backend := range service.Backends {
		usage, _ := p.Demand.Find(backend.Name)
		hasWorked := backend.Proven || usage.Size > 0 || (backend.Port && p.worksAtAnyMember(backend.Name))
		switch {
		case backend.Failing && hasWorked && backend.State != fsm.BackendShut:
			verdict.Failing = append(verdict.Failing, backend)
		case backend.Failing && backend.Port:
			verdict.NeverOpen = append(verdict.NeverOpen, backend.Name)
		case backend.Backup && backend.Missed:
			verdict.OnBackup = append(verdict.OnBackup, backend.Name)
		case backend.Errors:
			verdict.Errors = append(verdict.Errors, backend.Name)
		}
	}
	return verdict
}

// addHangs fills in the fields of verdict that describe a current or recent hang of the holder's balancer. Once a hang has lasted
// for two seconds (the shortest hold-down time for hangs), the verdict reports HAProxy as dead, even if the failover is still
// being delayed.
func (p *placer) addHangs(verdict *Verdict, addr Address, holder Candidate) {
	if holder.hangWait != nil {
		verdict.Stalls, verdict.Hang = holder.hangWait.why.Delay, holder.hungCheck
		verdict.Dead = p.now.Sub(holder.hungAt) >= timesBySymptom[fsm.SymptomHang].holdDown
		return
	}
	record := p.currentSymptomRecord(addr, holder, fsm.SymptomHang)
	endedRecently := record.Member == "" && record.Age(p.now) < recentSymptomWindow
	endedAfterLastMove := record.Age(p.now) < p.now.Sub(addr.LastMove.At)
	if endedRecently && endedAfterLastMove {
		verdict.Stalls = holdDownAfterRecurrence(record)
	}
}

// worksAtAnyMember reports whether any member has reported the named backend or port as working.
func (p *placer) worksAtAnyMember(name string) bool {
	return slices.ContainsFunc(p.Members, func(candidate Candidate) bool {
		backend, _ := cmp.Or(candidate.reportedService(), &fsm.Service{}).FindBackend(name)
		return backend.State == fsm.BackendWorks
	})
}

// listLacking returns the value of Verdict.Lacking for these standbys of holder.
func (p *placer) listLacking(holder Candidate, standbys []rankedTarget) map[string][]string {
	lacking := map[string][]string{}
	for _, standby := range standbys {
		if lost := standby.concerns.find(lacksBackends).lost; len(lost) > 0 {
			lacking[standby.Member.ID] = lost
		} else if standby.concerns.has(onlyErrors) && !p.servesOnlyErrors(holder) {
			lacking[standby.Member.ID] = []string{fsm.HomePage}
		}
	}
	return lacking
}

// addAlternative looks among targets for a standby that could serve requests which fail on the holder. It records that standby in
// verdict, with the reason why addr does or does not move there. A standby that is better overall is preferred to a standby that
// fixes some backends but loses others.
func (p *placer) addAlternative(verdict *Verdict, addr Address, holder Candidate, targets []rankedTarget) {
	i := slices.IndexFunc(targets, func(target rankedTarget) bool { return p.compareService(holder, target.Candidate).isStandbyBetter() })
	if i >= 0 && holder.allowsMoveForBackends() {
		verdict.Rank = holder.withSoftWeight().effectivePriority()
	}
	if i < 0 {
		i = slices.IndexFunc(targets, func(target rankedTarget) bool {
			hasServers := !target.concerns.has(servesNothing, noServerYet)
			restoresBackend := len(p.compareService(holder, target.Candidate).restored) > 0
			return restoresBackend || (verdict.NoServer && hasServers) || p.answersMoreOwnRequests(holder, target.Candidate)
		})
	}
	if i >= 0 {
		result := p.evaluateTakeover(addr, holder, targets[i])
		verdict.Alternative, verdict.Reason, verdict.Outranks = targets[i].displayName(), result.why, result.outranks
	}
}
