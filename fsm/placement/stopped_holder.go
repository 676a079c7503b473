package placement

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// In a cloud, a balancer serves without its daemon. So a stop of the holder's daemon is judged like a drain of that
// holder: the address stays while the drain would wait, or be refused.

// StandbyChecksTimeout is how long the address stays on a stopped holder for the checks of the standby that would take
// over. A drain waits as long.
const StandbyChecksTimeout = 10 * time.Second

// stoppedHolder is what a leader remembers of a holder that keeps an address while its daemon is stopped.
type stoppedHolder struct {
	// report is the holder's last report. It also counts while the next daemon starts, which knows nothing at first.
	report *fsm.Report
	// refusedAt is when a drain would last have been refused.
	refusedAt time.Time
}

// keepOnStoppedHolder returns the Placement that keeps addr on holder, whose daemon is not running, if a drain of that
// holder would be refused or would wait for the checks of a standby.
func (p *placer) keepOnStoppedHolder(addr Address, holder Candidate) (stay Placement, isKept bool) {
	succession, mayServe := p.assessStoppedHolder(addr)
	if !mayServe || len(succession.Targets) == 0 {
		return Placement{}, false
	}
	stay = Placement{IP: addr.IP, Member: addr.Holder, Leave: true, Reason: fsm.Reason{Holder: succession.Holder}}
	switch succession.Obstacle {
	case ObstacleFailing:
		stay.Reason.Code, stay.Reason.Detail = fsm.ReasonStandbysFail, succession.Loss.String()
		return stay, true
	case ObstacleUnchecked:
		// A standby that has just been restarted or reloaded has not recovered before its checks say so.
		target := p.rankTargets(addr)[0]
		since := slices.MaxFunc([]time.Time{
			holder.eligibilitySince, target.eligibilitySince, p.Memory.stoppedHolders[addr.Holder].refusedAt,
		}, time.Time.Compare)
		stay.Reason.Code, stay.Reason.Member = fsm.ReasonStandbyUnchecked, target.displayName()
		stay.Until = since.Add(StandbyChecksTimeout)
		stay.Next = stay.Until
		return stay, stay.Until.After(p.now)
	default:
		return Placement{}, false
	}
}

// assessStoppedHolder returns the Succession that addr would have if its holder's daemon were running. mayServe is
// false unless that daemon is stopped, and nothing suggests that the holder has lost its clients.
func (p *placer) assessStoppedHolder(addr Address) (_ Succession, mayServe bool) {
	holder, _ := p.findMember(addr.Holder)
	report := p.findReportBeforeStop(holder)
	if report == nil || addr.Reach.Unanswered || !addr.allowsGrace(fsm.ReasonStandbysFail) {
		return Succession{}, false
	}
	holder.Report = new(*report)
	holder.Report.State = fsm.Running
	holder.Reachable, holder.CaughtUp, holder.Voter = true, true, true

	running := new(*p)
	running.Members = slices.Clone(p.Members)
	index := slices.IndexFunc(p.Members, func(member Candidate) bool { return member.Member.ID == addr.Holder })
	running.Members[index] = holder
	return running.assessSuccession(addr), isEligible(holder)
}

// findReportBeforeStop returns the last report of holder if its daemon is stopping, has stopped, or is starting again,
// while its machine answers at the clients' ports. Otherwise it returns nil.
func (v *View) findReportBeforeStop(holder Candidate) *fsm.Report {
	if v.Local || holder.PortsClosed || holder.PortsSilent || (!holder.Reachable && !holder.Stopped) {
		return nil
	}
	report, remembered := holder.Report, v.Memory.stoppedHolders[holder.Member.ID].report
	if report == nil || report.Health == fsm.HealthFault || report.State == fsm.Leaving {
		return nil
	}
	switch _, why := Eligible(holder); why.Code {
	case fsm.ReasonStopping, fsm.ReasonStopped:
		if len(report.Ports) > 0 { // Without ports, nothing would show that the balancer has stopped too.
			return report
		}
		return remembered // The first report of the next daemon may arrive before its first answer.
	case fsm.ReasonNotVoter, fsm.ReasonLagging, fsm.ReasonHealthUnknown:
		return remembered
	default:
		return nil
	}
}

// listProbes returns the results of the probes that member sends. Of a stopped holder, the last failed probes of the
// standbys remain, because no other member may be able to repeat them. Its answers do not: they would overrule a
// failure that another member finds later.
func (v *View) listProbes(member Candidate) []fsm.Probe {
	holds := slices.ContainsFunc(v.Addresses, func(addr Address) bool { return addr.Holder == member.Member.ID })
	if !holds {
		return member.outsideReport().Probes
	}
	report := v.findReportBeforeStop(member)
	if report == nil || report.Outside == nil || (member.Reachable && member.Report.Stops()) {
		return member.outsideReport().Probes
	}
	return slices.DeleteFunc(slices.Clone(report.Outside.Probes), func(probe fsm.Probe) bool {
		return probe.Kind != fsm.ProbePublicAddress || probe.Result != fsm.ProbeSilent
	})
}

// rememberStoppedHolders returns the value of Memory.stoppedHolders after these placements.
func (p *placer) rememberStoppedHolders(placements []Placement) map[string]stoppedHolder {
	var all map[string]stoppedHolder
	for _, placement := range placements {
		holder, _ := p.findMember(placement.Member)
		report := p.findReportBeforeStop(holder)
		if report == nil {
			continue
		}
		if all == nil {
			all = map[string]stoppedHolder{}
		}
		refusedAt := p.Memory.stoppedHolders[placement.Member].refusedAt
		if placement.Reason.Code == fsm.ReasonStandbysFail || all[placement.Member].refusedAt.Equal(p.now) {
			refusedAt = p.now
		}
		all[placement.Member] = stoppedHolder{report: report, refusedAt: refusedAt}
	}
	return all
}
