package cluster

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// The standby of a pair compares itself with the holder now and then while all is well. That shows beforehand whether a comparison
// would be blind, and what a healthy holder gives the standby.

const (
	// rehearsalInterval is the time between two rounds at a port. poorRehearsalInterval applies after a poor result.
	rehearsalInterval     = 5 * time.Minute
	poorRehearsalInterval = 30 * time.Second
	// rehearsalProof is how long after the end of a round the holder must still be healthy, for the round to count.
	rehearsalProof = 3 * time.Second
)

// rehearsal is the schedule of the rounds with one healthy holder.
type rehearsal struct {
	holder  string
	due     map[uint16]time.Time
	doubted map[uint16]bool // the last result at this port was poor, and the one before was not

	isUnderWay bool             // a round has started, and has not ended yet
	round      *placement.Round // the round that has ended and waits for its proof, or nil
	endedAt    time.Time        // when that round has ended
}

// rehearse starts or finishes a round with a healthy holder, if that is due. The loop's own tick is often enough to call it.
func (l *loop) rehearse(d placement.Decision, state fsm.State, now time.Time) {
	t, self := l.lead, l.cfg.Member.ID
	holder, isHeld := findPairHolder(d.View)
	if !isHeld || holder.Member.ID == self || l.cfg.Compare == nil {
		t.rehearsal = nil
		l.reportRehearsal(nil)
		return
	}
	if t.rehearsal == nil || t.rehearsal.holder != holder.Member.ID {
		t.rehearsal = &rehearsal{holder: holder.Member.ID, due: map[uint16]time.Time{}, doubted: map[uint16]bool{}}
		if logged := state.Reports[self].Rehearsal; logged != nil && logged.Holder == holder.Member.ID {
			l.reportRehearsal(logged) // The holder may be silent, and this daemon may have been restarted.
		}
	}
	r := t.rehearsal
	switch {
	case !isWell(d, holder):
		r.round = nil
	case !r.isUnderWay && r.round == nil && d.Addresses[0].LastMove.Settled(now):
		l.startRehearsal(r, holder, d.Addresses[0].IP, now)
	case r.round != nil && now.Sub(r.endedAt) >= rehearsalProof:
		_, own := l.self.get()
		l.reportRehearsal(r.addRound(own.Rehearsal, *l.ports.Load(), now))
		r.round = nil
	}
}

// isWell reports whether both members of the pair serve, as far as is known.
func isWell(d placement.Decision, holder placement.Candidate) bool {
	isHealthy := func(c placement.Candidate) bool {
		return c.Reachable && c.Report != nil && c.Report.Health == fsm.HealthOK && !c.Report.HasNoServer() && !c.Report.Bridged
	}
	return isHealthy(holder) && isHealthy(d.PartnerOf(holder.Member.ID)) && !d.Verdicts[0].ClientsGetErrors() && !d.CutOff(holder.Member.ID)
}

// startRehearsal starts a round at the ports that are due, as far as the probes from outside leave room for it.
func (l *loop) startRehearsal(r *rehearsal, holder placement.Candidate, ip netip.Addr, now time.Time) {
	ports := slices.DeleteFunc(slices.Clone(*l.ports.Load()), func(port uint16) bool { return r.due[port].After(now) })
	slices.SortStableFunc(ports, func(a, b uint16) int { return r.due[a].Compare(r.due[b]) })
	if l.watcher != nil && len(ports) > 0 {
		ports = ports[:l.watcher.Reserve(r.holder, len(ports))]
	}
	if len(ports) == 0 {
		return
	}
	r.isUnderWay = true
	for _, port := range ports {
		r.due[port] = now.Add(poorRehearsalInterval)
	}
	t, all := l.lead, *l.ports.Load()
	l.wg.Go(func() {
		if l.cfg.PrepareComparison != nil {
			l.cfg.PrepareComparison(t.ctx, ip, all)
		}
		round := l.cfg.Compare(t.ctx, ip, findPublicAddress(holder, ip), ports)
		l.postToLoop(func(*loop) { r.isUnderWay, r.round, r.endedAt = false, &round, time.Now() })
	})
}

// addRound returns the results in before, updated with the round that has ended, and schedules the next round at its ports. A poor
// result replaces a good one only when it is repeated, because the holder may have been late once.
func (r *rehearsal) addRound(before *fsm.Rehearsal, ports []uint16, now time.Time) *fsm.Rehearsal {
	if before != nil && before.Holder != r.holder {
		before = nil
	}
	if r.round.Offline || r.round.Way == "" {
		return before
	}
	next := &fsm.Rehearsal{Holder: r.holder}
	for _, port := range ports {
		result := before.ResultAt(port)
		if i := slices.IndexFunc(r.round.Ports, func(g placement.PortGrades) bool { return g.Port == port }); i >= 0 {
			got := r.round.Ports[i].Rehearse()
			r.doubted[port] = got.IsPoor() && result != "" && !result.IsPoor() && !r.doubted[port]
			if !r.doubted[port] {
				result = got
			}
			if !got.IsPoor() {
				r.due[port] = now.Add(rehearsalInterval)
			} else if got == fsm.RehearsalUnreached && !r.doubted[port] {
				r.due[port] = now.Add(2 * poorRehearsalInterval) // as rarely as a probe that has never worked
			}
		}
		next.Ports = append(next.Ports, fsm.PortRehearsal{Port: port, Result: result})
	}
	return next
}

// reportRehearsal puts r, which may be nil, into this node's report.
func (l *loop) reportRehearsal(r *fsm.Rehearsal) {
	if _, own := l.self.get(); own.Rehearsal != r {
		l.self.update(func(report *fsm.Report) { report.Rehearsal = r })
	}
}
