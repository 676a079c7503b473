package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file has the one list of what speaks against a standby. Everything that chooses, delays, refuses or advises a
// move reads that list. DESIGN.md shows it as a table.

// concernKind identifies a reason against giving an address to a standby.
type concernKind int

// The kinds of concerns, the most important first. Standbys are ranked in this order.
const (
	// cannotBeReached: clients could not reach the address on the standby, or an address that moves with it.
	cannotBeReached concernKind = iota
	// refusedByCloud: the cloud has recently refused to assign the address to the standby. With View.Local, it may also
	// mean that the standby cannot be made the leader for now.
	refusedByCloud
	// noNetwork: the standby's kernel lacks a link, a route or an IP address. Unlike a failing probe, that is certain.
	noNetwork
	// servesNothing: the standby's HAProxy is dead, has lost all its servers,
	// or has none although the holder's has some.
	servesNothing
	// noServerYet: the standby checks its servers, and none has passed its latest check, as just after a start.
	noServerYet
	// onlyErrors: the standby's clients get only errors, or did when it last held an address,
	// and it has not shown a recovery.
	onlyErrors
	// lacksLink: the standby has several interfaces, and cannotBeReached is certain because its kernel shows it.
	lacksLink
	// seemsUnreachable: there are signs that clients could not reach the standby, even if they are too weak for
	// cannotBeReached.
	seemsUnreachable
	// findsNoBackend: the standby's HAProxy runs, but finds no backend for any request.
	findsNoBackend
	// recentlyUnanswered: within recentSymptomWindow, this address left the standby because it did not answer there.
	recentlyUnanswered
	// mostlyBroken: the backends and ports that are known to fail on the standby have most of the traffic.
	mostlyBroken
	// mostlyMissing: like mostlyBroken, but only if differences of configuration count,
	// such as a backend in maintenance.
	mostlyMissing
	// lacksListedPorts: the standby lacks a port that is in the holder's `ports` setting, and open there.
	lacksListedPorts
	// onceUnanswered: like recentlyUnanswered, but longer ago.
	onceUnanswered
	// hasNotServed: an address has left the standby because its unchecked backends failed, and it has not served since.
	hasNotServed
	// lacksBackends: the standby could not serve some backends in use, or has not checked them yet. The holder may lack
	// them too.
	lacksBackends
	// lacksHoldersBackends: some of those backends work on the holder, so a move would lose their clients.
	lacksHoldersBackends
	// lacksFurtherPorts: the standby lacks any other port at which a holder has served clients, and which another
	// balancer has.
	lacksFurtherPorts
	// expiredCertificates: the standby serves more expired certificates than the member with the fewest.
	expiredCertificates
	// addressIsElsewhere: the cloud already has the address at a member that is neither the holder nor this standby.
	addressIsElsewhere
	// otherUnanswered: another address once left the standby because it did not answer there, and the standby holds
	// none now.
	otherUnanswered
	// wasCutOff: unprovenReach applies, and the address's last move was a recent one away from the standby, which was
	// cut off.
	wasCutOff
	// losesProbes: the standby answers only some probes, or has only just begun to answer again.
	losesProbes
	// unprovenReach: it is too uncertain whether clients could reach the standby,
	// for example because a probe no longer works.
	unprovenReach
	// damped: the standby's own faults have caused several failovers within fsm.FaultWindow.
	damped
	// holdsAddresses: with `spread`, the standby has addresses already. The fewer it has, the better it ranks.
	holdsAddresses
)

// moveKind is a kind of move that a concern can prevent. A concern that prevents one kind also prevents the kinds
// before it. No concern prevents a failover.
type moveKind int

const (
	noMove       moveKind = iota
	failback              // a preemption by priority, and the advice to follow the priorities
	weightedMove          // a preemption because a weighted check fails on the holder
	plannedMove           // a drain, a leave, and any advice to transfer
)

// clientLoss says what clients would lose on a standby. It decides how long a rescue or the failover of a hang waits,
// and whom the bridge avoids.
type clientLoss int

const (
	losesNothing clientLoss = iota
	mayLoseSome
	losesSome
	mayLoseAll // The evidence may be wrong or outdated. For example, a firewall may have banned only the probes.
	losesAll
)

// concern is one reason against giving an address to a standby.
type concern struct {
	kind     concernKind
	prevents moveKind
	loss     clientLoss
	// weight orders the standbys that have the same kind of concern, the lowest first.
	weight int64
	why    fsm.Reason
	// lost names the backends and ports that the holder serves, and that the standby is known not to serve.
	lost []string
	// until is when the concern ends by itself, or zero if that is unknown.
	until time.Time
	// awaitsChecks is true if the standby's checks have not shown yet whether it would serve most clients.
	awaitsChecks bool
}

// concerns is all that speaks against one standby, in the order of the kinds.
type concerns []concern

// listConcerns returns what speaks against moving addr from its holder to standby, an eligible member.
func (p *placer) listConcerns(addr Address, standby Candidate) concerns {
	holder, _ := p.findMember(addr.Holder)
	services := servicePair{holder.reportedService(), standby.reportedService()}
	key := backendConcernsKey{services, holder.Member.ID, standby.Member.ID}
	aboutBackends := remember(p.backendConcerns, key, func() concerns { return p.listBackendConcerns(holder, standby) })
	all := slices.Concat(
		p.listNetworkConcerns(addr, standby), p.listBalancerConcerns(addr, holder, standby),
		aboutBackends, p.listCloudConcerns(addr, standby),
	)
	slices.SortFunc(all, func(first, second concern) int { return cmp.Compare(first.kind, second.kind) })
	return all
}

// listNetworkConcerns returns the signs that the clients of addr could not reach standby.
func (p *placer) listNetworkConcerns(addr Address, standby Candidate) (all concerns) {
	if count := p.countUnreachable(addr, standby); count > 0 {
		why := p.describeUnreachable(addr, standby)
		all.add(concern{kind: cannotBeReached, prevents: plannedMove, loss: mayLoseAll, weight: int64(count), why: why})
	}
	isByKernel := func(each Standing) bool { return each.ByKernel }
	if standby.interfaces() != nil && p.matchesReachability(addr, standby, isByKernel) {
		all.add(concern{kind: lacksLink, why: p.describeUnreachable(addr, standby)})
	}
	if p.hasNoNetwork(addr, standby) {
		all.add(concern{
			kind: noNetwork, prevents: plannedMove, loss: losesAll, why: p.describeUnreachable(addr, standby),
		})
	}

	// A floating IP can be probed only on its holder, so nothing can show that a standby has recovered from this fault.
	silentAt := addr.SilentAt[standby.displayName()]
	wasSilent := standby.newReason(fsm.ReasonWasSilent)
	switch {
	case p.now.Sub(silentAt) < recentSymptomWindow:
		all.add(concern{
			kind: recentlyUnanswered, prevents: plannedMove, loss: mayLoseSome, weight: silentAt.UnixMilli(),
			why: wasSilent,
		})
	case !silentAt.IsZero():
		all.add(concern{kind: onceUnanswered, prevents: weightedMove, weight: silentAt.UnixMilli(), why: wasSilent})
	case p.wasAnyUnansweredAt(standby) && p.countAddresses(standby, false) == 0:
		all.add(concern{kind: otherUnanswered, prevents: weightedMove, why: wasSilent})
	}

	mayNotBeReached := standby.newReason(fsm.ReasonMayNotBeReached)
	if standby.interfaces() != nil {
		mayNotBeReached.Interface = p.findLostInterface(addr, standby)
	}
	if p.matchesReachability(addr, standby, func(each Standing) bool { return each.Inconclusive }) {
		// All balancers may show the same signs.
		all.add(concern{kind: seemsUnreachable, loss: mayLoseAll, why: mayNotBeReached})
	}
	if p.matchesReachability(addr, standby, func(each Standing) bool { return each.LosesSome }) {
		all.add(concern{kind: losesProbes, prevents: weightedMove, why: mayNotBeReached})
	}
	if p.matchesReachability(addr, standby, func(each Standing) bool { return each.MayNotPreempt }) {
		all.add(concern{kind: unprovenReach, prevents: weightedMove, why: mayNotBeReached})
		if p.hasJustLeftUnreachable(addr, standby) { // At AWS, a former holder cannot be probed for some minutes.
			all.add(concern{kind: wasCutOff, prevents: weightedMove, why: mayNotBeReached})
		}
	}
	return all
}

// listBalancerConcerns returns the faults of the balancer on standby as a whole, and the ports that it lacks.
func (p *placer) listBalancerConcerns(addr Address, holder, standby Candidate) (all concerns) {
	atHolder := cmp.Or(holder.reportedService(), &fsm.Service{})
	atStandby := cmp.Or(standby.reportedService(), &fsm.Service{})
	prevents := plannedMove.onlyIf(!atHolder.Dead)
	switch {
	case atStandby.Dead, atStandby.Empty && !atHolder.Empty: // A site that only redirects has no servers anywhere.
		weight := int64(boolToInt(atStandby.Dead))
		all.add(concern{
			kind: servesNothing, prevents: prevents, loss: losesAll, weight: weight,
			why: standby.describeLack(anyRequest),
		})
	case standby.isStopped():
		// Only clients could show that its rules have been corrected since, so a rescue may try it.
		all.add(concern{
			kind: findsNoBackend, prevents: prevents, loss: losesSome, why: standby.describeLack(anyRequest),
		})
	case standby.hasLostAllServers():
		why := fsm.Reason{Code: fsm.ReasonNoServer, Member: standby.displayName(), CheckCause: fsm.CauseNoBackends}
		all.add(concern{kind: servesNothing, prevents: prevents, loss: losesAll, why: why})
	}
	if standby.Report.HasNoServer() {
		why := standby.newReason(fsm.ReasonNoServer)
		all.add(concern{
			kind: noServerYet, prevents: weightedMove, loss: losesAll, why: why,
			awaitsChecks: !holder.Report.HasNoServer(),
		})
	}
	if p.servesOnlyErrors(standby) {
		all.add(concern{
			kind: onlyErrors, prevents: prevents, loss: mayLoseAll, why: standby.describeLack(fsm.HomePage),
		})
	}
	if failed, found := findFailedMember(p.failedMembers, standby); found {
		why := standby.newReason(fsm.ReasonHasNotServed)
		why.Detail = fsm.ListBackends(failed.Failure.Names())
		all.add(concern{kind: hasNotServed, prevents: weightedMove, weight: failed.At.UnixMilli(), why: why})
	}
	if count := standby.extraExpiredCertificates; count > 0 {
		isWorse := count > holder.extraExpiredCertificates && p.servesSomeClients(addr, holder)
		all.add(concern{
			kind: expiredCertificates, prevents: weightedMove.onlyIf(isWorse), loss: mayLoseSome, weight: int64(count),
			why: standby.newReason(fsm.ReasonExpiredCertificates),
		})
	}

	listed, further := splitMissingPorts(holder, standby)
	if len(listed) > 0 {
		all.add(concern{
			kind: lacksListedPorts, prevents: weightedMove.onlyIf(!atHolder.Dead), loss: losesSome,
			weight: int64(len(listed)), why: standby.describeLack(fsm.ListBackends(listed)),
		})
	}
	if len(further) > 0 { // A machine may have a further port on purpose.
		why := standby.describeLack(fsm.ListBackends(further))
		all.add(concern{kind: lacksFurtherPorts, loss: mayLoseSome, weight: int64(len(further)), why: why})
	}
	return all
}

// listBackendConcerns returns the backends in use that standby could not serve. These concerns include the client ports
// that its health check watches. A fault that the holder has too only orders the standbys.
func (p *placer) listBackendConcerns(holder, standby Candidate) (all concerns) {
	compared := p.compareService(holder, standby)
	unserved := p.findUnserved(holder, standby)
	if unserved.size == 0 {
		return nil
	}
	why := standby.describeLack(standby.describeBackends(unserved.backends))
	prevents := weightedMove.onlyIf(isMostOf(compared.broken, compared.servedSize))
	switch faults := standby.withoutDifferences(compared.broken); {
	case isMostOf(faults, compared.servedSize) && !compared.isStandbyBetter():
		all.add(concern{
			kind: mostlyBroken, prevents: plannedMove, loss: losesSome,
			why: standby.describeLack(standby.describeBackends(faults)),
		})
	case isMostOf(standby.withoutDifferences(unserved.broken), unserved.usedSize):
		all.add(concern{kind: mostlyBroken, prevents: prevents, loss: losesSome, why: why})
	case prevents != noMove, isMostOf(unserved.broken, unserved.usedSize):
		all.add(concern{kind: mostlyMissing, prevents: prevents, loss: losesSome, why: why})
	}

	lacks := concern{kind: lacksBackends, loss: losesSome, weight: int64(unserved.size), why: why, lost: unserved.lost}
	if unserved.isUnchecked {
		lacks.why.Code = fsm.ReasonUnchecked
	}
	if unserved.isUnlisted { // A standby lists a working backend only once it has learned that clients use it.
		lacks.loss = mayLoseSome
	}
	all.add(lacks)

	if len(compared.missing) > 0 {
		why := standby.describeLack(fsm.ListBackends(backendNames(compared.missing)))
		all.add(concern{
			kind: lacksHoldersBackends, prevents: failback, why: why,
			awaitsChecks: 2*compared.uncheckedSize > compared.servedSize,
		})
	}
	return all
}

// listCloudConcerns returns what speaks against moving addr to standby although its clients would be served there.
func (p *placer) listCloudConcerns(addr Address, standby Candidate) (all concerns) {
	if until, isRefused := addr.Refused[standby.Member.ID]; isRefused {
		why := fsm.Reason{Code: fsm.ReasonRefused, Member: standby.displayName(), IP: addr.IP}
		all.add(concern{kind: refusedByCloud, prevents: weightedMove, why: why, until: until})
	}
	if found, isFound := p.findMember(addr.FoundAt); isFound && addr.FoundAt != standby.Member.ID {
		// Staying there cuts no connection.
		all.add(concern{kind: addressIsElsewhere, why: found.newReason(fsm.ReasonAlreadyHolds)})
	}
	if standby.Damped() {
		why := fsm.Reason{Code: fsm.ReasonDamped, Member: standby.displayName(), Flaps: len(standby.Faults)}
		all.add(concern{kind: damped, prevents: weightedMove, why: why, until: standby.DampedUntil()})
	}
	if !p.Spread {
		return all
	}
	held := p.countAddresses(standby, true) //lab:fewest
	if held > 0 {
		all.add(concern{kind: holdsAddresses, weight: int64(held), why: standby.newReason(fsm.ReasonHoldsMore)})
	}
	return all
}

// onlyIf returns move if condition is true, and otherwise noMove.
func (m moveKind) onlyIf(condition bool) moveKind {
	if condition {
		return m
	}
	return noMove
}

func (all *concerns) add(item concern) { *all = append(*all, item) }

// preventing returns the concerns that prevent this kind of move.
func (all concerns) preventing(move moveKind) concerns {
	return slices.DeleteFunc(slices.Clone(all), func(item concern) bool { return item.prevents < move })
}

// find returns the concern of this kind, or the zero concern if there is none.
func (all concerns) find(kind concernKind) concern {
	if i := slices.IndexFunc(all, func(item concern) bool { return item.kind == kind }); i >= 0 {
		return all[i]
	}
	return concern{}
}

// has reports whether there is a concern of any of these kinds.
func (all concerns) has(kinds ...concernKind) bool {
	return slices.ContainsFunc(all, func(item concern) bool { return slices.Contains(kinds, item.kind) })
}

// awaitChecks reports whether it is too early to tell if the standby would serve most clients.
func (all concerns) awaitChecks() bool {
	return slices.ContainsFunc(all, func(item concern) bool { return item.awaitsChecks })
}

// worstLoss returns the most that clients would lose on the standby.
func (all concerns) worstLoss() (worst clientLoss) {
	for _, item := range all {
		worst = max(worst, item.loss)
	}
	return worst
}

// compare returns a negative number if the standby with these concerns is a better target than the standby with other,
// and a positive number if it is a worse one. The most important concern in which they differ decides.
func (all concerns) compare(other concerns) int {
	return slices.CompareFunc(all, other, compareConcerns)
}

// compareConcerns returns a positive number if first is the more serious concern.
func compareConcerns(first, second concern) int {
	return cmp.Or(cmp.Compare(second.kind, first.kind), cmp.Compare(first.weight, second.weight))
}

// costMoreThan reports whether clients would be served worse with these concerns than with other. Unlike compare, it
// ignores whether the address could move.
func (all concerns) costMoreThan(other concerns) bool {
	costsNothing := func(item concern) bool { return item.loss == losesNothing }
	costly := slices.DeleteFunc(slices.Clone(all), costsNothing)
	otherCostly := slices.DeleteFunc(slices.Clone(other), costsNothing)
	return costly.compare(otherCostly) > 0
}

// explainLead returns why the standby with these concerns ranks before the standby with worse, or the zero Reason if
// they tie.
func (all concerns) explainLead(worse concerns) fsm.Reason {
	for i, item := range worse {
		if i >= len(all) || compareConcerns(all[i], item) != 0 {
			return item.why
		}
	}
	return fsm.Reason{}
}
