package placement

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// Succession says which members could take over one address from its holder, and why. `buoy drain`, `buoy leave`, the status and
// the bridge all use this answer.
type Succession struct {
	// Holder is the name of the member that holds the address or, during a move, receives it. It is "" if there is none.
	Holder string
	// Targets has the names of the members to which the address could move, best first.
	Targets []string
	// Rival is the name of the member with the highest priority among the other Targets, or "" if there is no other. WhyFirst
	// explains why the first target is ahead of Rival. It is zero if only the priorities, or their tie-break, decide that.
	Rival    string
	WhyFirst fsm.Reason
	// Ranking has the names of all eligible members, in the order in which relayed clients of the address should use them. It
	// includes members that have no room for the address. During a move, the move's target is first.
	Ranking []string
	// Avoided has those names in Ranking whose members would serve clients worse than the best standby. The bridge uses them only as
	// a last resort, even if they answer faster.
	Avoided []string
	// Obstacle says why an operator should not take the holder out of service now, or is "" if nothing speaks against it.
	Obstacle Obstacle
	// Faults explains the Obstacle. It has a Reason for each standby that cannot take over, or is known to fail.
	Faults []fsm.Reason
	// Loss says what the holder's clients may lose on the first target. It is zero if they are not known to lose anything.
	Loss fsm.Reason
}

// Obstacle is a reason against a planned move of an address. Its values appear in the JSON status.
type Obstacle string

// The values of Obstacle, from the least to the most lasting.
const (
	// ObstacleUnchecked: the first target is not known to fail, but its checks have not shown yet that it serves.
	ObstacleUnchecked Obstacle = "unchecked"
	// ObstacleUnavailable: there is no target, but a standby may become one, for example when it has started.
	ObstacleUnavailable Obstacle = "unavailable"
	// ObstacleFailing: the holder serves, and the standbys that could take over are known to fail most of its clients.
	ObstacleFailing Obstacle = "failing"
	// ObstacleNoRoom: no other balancer is in service, or none has room for the address. Only an operator can change that.
	ObstacleNoRoom Obstacle = "no_room"
)

// IsWorseThan reports whether o is a more lasting obstacle than other.
func (o Obstacle) IsWorseThan(other Obstacle) bool {
	order := []Obstacle{ObstacleUnchecked, ObstacleUnavailable, ObstacleFailing, ObstacleNoRoom}
	return slices.Index(order, o) > slices.Index(order, other)
}

// assessSuccession returns who could take over addr from its holder.
func (p *placer) assessSuccession(addr Address) (result Succession) {
	all := p.rankMembers(addr, isEligible)
	bestStandby := slices.IndexFunc(all, func(member rankedTarget) bool { return addr.Moving || member.Member.ID != addr.Holder })
	for _, member := range all {
		if member.Member.ID == addr.Ordered || (addr.Ordered == "" && addr.Moving && member.Member.ID == addr.Holder) {
			result.Ranking = slices.Insert(result.Ranking, 0, member.displayName())
		} else {
			result.Ranking = append(result.Ranking, member.displayName())
			if bestStandby >= 0 && member.concerns.costMoreThan(all[bestStandby].concerns) {
				result.Avoided = append(result.Avoided, member.displayName())
			}
		}
	}
	targets := slices.DeleteFunc(all, func(member rankedTarget) bool { return !p.isTarget(addr, member.Candidate) })
	for _, target := range targets {
		result.Targets = append(result.Targets, target.displayName())
	}
	if len(targets) > 1 {
		rival := slices.MinFunc(targets[1:], func(x, y rankedTarget) int { return compareBestFirst(x.Candidate, y.Candidate) })
		result.Rival, result.WhyFirst = rival.displayName(), targets[0].concerns.explainLead(rival.concerns)
	}
	if holder, isHeld := p.findMember(addr.Holder); isHeld {
		result.Holder, result.Obstacle = holder.displayName(), p.findObstacle(addr, holder, targets)
		if result.Obstacle != "" && result.Obstacle != ObstacleUnchecked {
			result.Faults = p.listStandbyFaults(addr, holder)
		}
		if len(targets) > 0 && p.servesSomeClients(addr, holder.withoutPlannedStep()) {
			result.Loss = describeLoss(holder, targets[0])
		}
	}
	return result
}

// findObstacle returns what speaks against moving addr away from holder on purpose. targets are the members to which it could
// move, best first. Only the first target matters, because the address would go there. A pause changes
// nothing, because the move would follow at its end.
func (p *placer) findObstacle(addr Address, holder Candidate, targets []rankedTarget) Obstacle {
	serves := p.servesSomeClients(addr, holder)
	if len(targets) > 0 {
		switch first := targets[0].concerns; {
		case !serves:
			return ""
		case len(first.preventing(plannedMove)) > 0:
			return ObstacleFailing
		case first.awaitChecks():
			return ObstacleUnchecked
		}
		return ""
	}
	obstacle := ObstacleNoRoom
	for _, standby := range p.Members {
		if !p.mayBecomeTarget(addr, standby) {
			continue
		}
		if _, why := Eligible(standby); !serves || (why.Code != fsm.ReasonFault && why.Code != fsm.ReasonPortsClosed) {
			return ObstacleUnavailable
		}
		obstacle = ObstacleFailing
	}
	return obstacle
}

// describeLoss returns what the clients of holder would lose on target, or the zero Reason if nothing is known.
func describeLoss(holder Candidate, target rankedTarget) fsm.Reason {
	if failing := target.concerns.preventing(plannedMove); len(failing) > 0 {
		return failing[0].why
	}
	lost := slices.Clone(target.concerns.find(lacksBackends).lost)
	for _, port := range target.missingPorts {
		if holder.Report.ServesPort(port) && !slices.Contains(lost, fsm.PortName(port)) {
			lost = append(lost, fsm.PortName(port))
		}
	}
	if len(lost) == 0 {
		return fsm.Reason{}
	}
	return target.describeLack(fsm.ListBackends(lost))
}

// mayBecomeTarget reports whether standby could take addr without an operator's help, once it is healthy and the moves in progress
// have ended.
func (p *placer) mayBecomeTarget(addr Address, standby Candidate) bool {
	hasRoom := true
	if p.MaxPerInstance > 0 {
		staying := 0
		for _, other := range p.Addresses {
			staying += boolToInt(other.Holder == standby.Member.ID && other.IP.Is4() == addr.IP.Is4())
		}
		hasRoom = staying < p.MaxPerInstance
	}
	isInService := standby.Member.Role == fsm.RoleBalancer && (!standby.Drained || standby.DrainEndsSoon)
	return standby.Member.ID != addr.Holder && isInService && hasRoom
}

// listStandbyFaults returns why each balancer other than holder cannot take addr, or is known to fail its clients.
func (p *placer) listStandbyFaults(addr Address, holder Candidate) (faults []fsm.Reason) {
	for _, standby := range p.Members {
		if standby.Member.ID == holder.Member.ID || standby.Member.Role != fsm.RoleBalancer {
			continue
		}
		if ok, why := Eligible(standby); !ok {
			faults = append(faults, why)
			continue
		}
		all := p.listConcerns(addr, standby)
		switch failing := all.preventing(plannedMove); {
		case p.isFull(addr, standby):
			faults = append(faults, standby.newReason(fsm.ReasonFull))
		case len(failing) > 0:
			faults = append(faults, failing[0].why)
		case all.has(refusedByCloud):
			faults = append(faults, all.find(refusedByCloud).why)
		}
	}
	return faults
}
