package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

const (
	// firstChecksTimeout is how long a new leader waits for members whose first health checks are still running.
	// Without the wait, a starting cluster would give the address to the first healthy member, and then move it to the
	// preferred member.
	firstChecksTimeout = time.Second
	// stopDelay is how long the address stays on a holder whose daemon is shutting down. The operator may be stopping
	// all members, and a move would then be pointless. The holder's balancer keeps serving until the daemon has exited.
	stopDelay = 500 * time.Millisecond
	// diskGrace is how long the address stays on a holder whose disk fails, from when that fault has been committed. If
	// all disks stall together, the commit ends with the stall, and the holder needs a moment to find out that its own
	// disk works again.
	diskGrace = 2 * time.Second
	// recoveryTimeout is how long a failover waits for the holder to recover if every standby that could take over is
	// damped, that is, has itself failed repeatedly in the last minutes.
	recoveryTimeout = 5 * time.Second
	// maxFlaps and flapWindow limit the rate of repeated failovers (Address.Flaps). After maxFlaps of them within
	// flapWindow, a holder with a failed health check keeps the address until the oldest of these moves is
	// older than flapWindow.
	maxFlaps   = 7
	flapWindow = 90 * time.Second
)

// replaceHolder decides the failover of addr, whose holder cannot keep it for the reason why. The address goes to the
// best eligible member, unless a grace period or another wait applies. If no member is eligible, the address stays,
// because even a failing balancer may serve some requests.
func (p *placer) replaceHolder(addr Address, holder Candidate, why fsm.Reason) Placement {
	if kept, isKept := p.keepOnStoppedHolder(addr, holder); isKept {
		return kept
	}
	stay := Placement{IP: addr.IP, Member: addr.Holder, Leave: true}
	graceCode, delay := gracePeriod(holder, why.Code)
	graceEnd := holder.eligibilitySince.Add(delay)
	if why.Code == fsm.ReasonClaimFault && !holder.DiskFaultSince.IsZero() {
		graceCode, delay = fsm.ReasonMayPass, diskGrace
		graceEnd = holder.DiskFaultSince.Add(diskGrace)
	}
	if graceEnd.After(p.now) && addr.allowsGrace(graceCode) {
		stay.Reason = fsm.Reason{Code: graceCode, Holder: why.Member, Delay: delay}
		stay.Until = graceEnd
		stay.Next = graceEnd
		return stay
	}
	if why.Code == fsm.ReasonUnreachable && p.IsPair() {
		// In a two-node cluster (`pair: true`) only the standby votes, so it has a quorum even if it is the member that
		// is isolated. It therefore takes over from a silent holder only if requests that it sends to the client ports
		// of both machines show that it serves better, or if the address has already left the holder.
		if !holder.Comparison.MoveHelps() && !addr.Away {
			stay.Reason = fsm.Reason{Code: fsm.ReasonMayServe, Holder: why.Member}
			return stay
		}
	}
	targets := p.rankTargets(addr)
	if candidate, ok := p.findStartingMember(holder, targets); ok {
		stay.Reason = fsm.Reason{Code: fsm.ReasonSettling, Member: candidate.displayName()}
		stay.Next = p.Since.Add(firstChecksTimeout)
		isOtherStarting := slices.ContainsFunc(p.Members, func(other Candidate) bool {
			_, isStarting := other.assumeHealthy()
			return isStarting && other.Member.ID != holder.Member.ID
		})
		if len(targets) == 0 && !isOtherStarting { // The address stays, however the holder's first checks end.
			stay.Leave = !p.needsClaimToStay(addr, holder)
		}
		return stay
	}
	if len(targets) == 0 {
		stay.Reason = fsm.Reason{Code: fsm.ReasonNoneEligible, Cause: why.Code, Holder: why.Member}
		stay.Stranded = true
		stay.Leave = !p.needsClaimToStay(addr, holder)
		return stay
	}
	best := p.chooseReplacement(holder, targets)
	deadline := recoveryDeadline(addr, holder, targets)
	if why.Code == fsm.ReasonFault && deadline.After(p.now) {
		// Several balancers have failed in a row. The cause, such as a request that crashes HAProxy, would probably hit
		// the next holder too, so give this holder time to recover.
		stay.Reason = fsm.Reason{Code: fsm.ReasonWaiting, Holder: why.Member, Flaps: len(addr.Flaps)}
		stay.Until = deadline
		stay.Next = deadline
		return stay
	}
	move := why
	move.Code = fsm.ReasonIneligible
	move.Cause = why.Code
	move.Holder = why.Member
	move.Member = best.displayName()
	if why.Code == fsm.ReasonFault && holder.Report.OnlyHangs() {
		// The holder's HAProxy may hang from an overload, which would move with the clients. Record the hang as the
		// cause of the move, so that the next failover is held down if the new holder hangs too.
		move.Failure.Symptom = fsm.SymptomHang
	}
	return Placement{IP: addr.IP, Member: best.Member.ID, Reason: move}
}

// allowsGrace reports whether the failover of the address may be postponed for a grace period. code is the kind of
// grace period, such as a restart of the holder's daemon.
func (a Address) allowsGrace(code fsm.Code) bool {
	switch {
	case a.Away:
		return false // The address is no longer on the holder, so waiting would save no connection.
	case a.Reach.CutOff != "" || a.Reach.Suspected != "":
		return false // Clients may be unable to reach the holder, so delaying the failover could prolong an outage.
	case code == fsm.ReasonRestarting:
		// Wait for the holder's daemon to restart only if no move has been started. If a previous leader started a
		// move, that leader saw a real fault on the holder.
		return a.Ordered == ""
	}
	return true
}

// chooseReplacement picks the new holder of an address from targets, the eligible standbys sorted best first. That is
// normally the first standby. But if the cloud refuses to assign the address to it, and the holder has been ineligible
// for lastResortHoldDown, the choice is the next standby that the cloud has not refused and that might serve clients.
func (p *placer) chooseReplacement(holder Candidate, targets []rankedTarget) rankedTarget {
	fallback := slices.IndexFunc(targets, func(target rankedTarget) bool {
		return !target.concerns.has(refusedByCloud) && target.concerns.worstLoss() < losesAll
	})
	if fallback > 0 && targets[0].concerns.has(refusedByCloud) &&
		p.now.Sub(holder.eligibilitySince) >= lastResortHoldDown {
		return targets[fallback]
	}
	return targets[0]
}

// gracePeriod returns the kind and the length of the grace period for a holder that is ineligible for the reason why. A
// failover is postponed while the holder's clients are still served, or soon will be again: while its buoy daemon stops
// or restarts, while `buoy bridge` relays its clients to another balancer, and while systemd restarts HAProxy. Each
// lasts a few seconds by default. Otherwise the length is 0, as for a HAProxy that stays dead on a machine
// without the bridge.
func gracePeriod(holder Candidate, why fsm.Code) (fsm.Code, time.Duration) {
	report := holder.Report
	switch why {
	case fsm.ReasonStopping:
		if report.State == fsm.Stopping && report.Health != fsm.HealthFault {
			return fsm.ReasonAllStopping, stopDelay
		}
	case fsm.ReasonStopped, fsm.ReasonLagging, fsm.ReasonHealthUnknown:
		if report != nil && report.Health != fsm.HealthFault {
			return fsm.ReasonRestarting, holder.Member.RestartGrace
		}
	case fsm.ReasonFault:
		switch {
		case report.Bridged && holder.Member.MoveAfter > 0:
			return fsm.ReasonBridged, holder.Member.MoveAfter
		case report.Returning:
			return fsm.ReasonReturning, fsm.ReturnTime
		}
	default: // No other cause has a grace period.
	}
	return "", 0
}

// findStartingMember returns a member that a new leader should wait for before a failover, because the member's first
// health checks are still running and it may turn out to be the best holder. Such a member is the holder itself, or has
// a higher priority than all targets, the standbys that are already eligible.
// It finds none once firstChecksTimeout has passed.
func (p *placer) findStartingMember(holder Candidate, targets []rankedTarget) (Candidate, bool) {
	if !p.Since.Add(firstChecksTimeout).After(p.now) {
		return Candidate{}, false
	}
	for _, member := range p.Members {
		candidate, isStarting := member.assumeHealthy()
		beatsTargets := len(targets) == 0 || candidate.effectivePriority() > targets[0].effectivePriority()
		if isStarting && (candidate.Member.ID == holder.Member.ID || beatsTargets) {
			return candidate, true
		}
	}
	return Candidate{}, false
}

// assumeHealthy returns the member as it would be if its first health checks passed. isStarting says that they are
// still running, and that the member would then be eligible.
func (c Candidate) assumeHealthy() (_ Candidate, isStarting bool) {
	if c.Report != nil && c.Report.Health != fsm.HealthUnknown {
		return c, false
	}
	healthy := *cmp.Or(c.Report, &fsm.Report{})
	healthy.Health = fsm.HealthOK
	healthy.Priority = c.Member.Priority
	c.Report = &healthy
	return c, isEligible(c)
}

// recoveryDeadline returns the time until which a failover waits for the failed holder to recover. It waits if all
// targets, the standbys that could take over, are damped, or if addr has moved too often recently. Otherwise the result
// is zero or in the past.
func recoveryDeadline(addr Address, holder Candidate, targets []rankedTarget) time.Time {
	areAllDamped := !slices.ContainsFunc(targets, func(target rankedTarget) bool {
		return !target.concerns.has(damped)
	})
	if until := holder.eligibilitySince.Add(recoveryTimeout); areAllDamped && until.After(flapDeadline(addr)) {
		return until
	}
	return flapDeadline(addr)
}

// flapDeadline returns when addr may fail over again under the limit of maxFlaps repeated failovers per flapWindow. The
// result is zero or in the past if the limit has not been reached.
func flapDeadline(addr Address) time.Time {
	if index := len(addr.Flaps) - maxFlaps; index >= 0 {
		return addr.Flaps[index].Add(flapWindow)
	}
	return time.Time{}
}
