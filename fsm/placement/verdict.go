package placement

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Verdict says what the clients of one address get at its holder, and whether a standby would serve them better. The status,
// the alerts and the bridge show it.
type Verdict struct {
	// Holder is the ID of the member that has the address, or "" if no member has it.
	Holder string

	// These fields say why clients get errors. Dead: the holder's HAProxy has ended or hangs. NoServer: no server behind the
	// holder is up. Stopped: HAProxy finds no backend for any request. Starved: no server sends a good answer any more.
	// Failing lists the backends and ports at which every request fails.
	Dead, NoServer, Stopped, Starved bool
	Failing                          []fsm.Backend

	// These fields are warnings. Errors lists the backends for which some requests fail, and OnBackup the backends for which
	// backup servers answer. NeverOpen lists the clients' ports at which no balancer is known to have listened.
	Errors, OnBackup, NeverOpen []string
	// Stalls is how long a hang must last to move the address, if the holder's balancer stalls now, or has recently stalled
	// although the address was moved for that reason. Otherwise it is 0.
	Stalls time.Duration
	// Hang is the check that gets no answer, while the address waits for the holder's hang to end. Otherwise it is nil.
	Hang *fsm.Check
	// Lacking lists, by the ID of a standby, the backends that the holder serves and that are broken or shut on the standby.
	Lacking map[string][]string

	// NoTarget says that no other member can take the address, so that a transfer would be refused.
	NoTarget bool
	// Rank is the holder's effective priority. It is lowered by the holder's SoftWeight if a standby would serve better.
	Rank int
	// Alternative is the name of the best standby that serves what clients miss, or "" if there is none. Reason says why the
	// address does or does not move to that standby. Outranks is false if the priorities prevent the move.
	Alternative string
	Reason      fsm.Reason
	Outranks    bool
}

// ClientsGetErrors reports whether clients get errors.
func (v Verdict) ClientsGetErrors() bool {
	return v.Dead || v.NoServer || v.Stopped || v.Starved || len(v.Failing) > 0
}

// judgeService returns a Verdict for each address. It weighs a standby by the same function as place.
func (p *placer) judgeService() []Verdict {
	verdicts := make([]Verdict, len(p.Addresses))
	for i, a := range p.Addresses {
		if a.Moving { // The clients still arrive at the member that the address leaves.
			a.Holder = a.From
		}
		holder, known := p.findMember(a.Holder)
		if !known || holder.Report == nil {
			continue
		}
		verdict := &verdicts[i]
		verdict.Holder = a.Holder
		verdict.Rank = holder.effectivePriority()
		if same := slices.IndexFunc(verdicts, func(v Verdict) bool { return v.Holder == a.Holder }); same < i {
			verdict.Lacking = verdicts[same].Lacking
		} else {
			verdict.Lacking = p.lackingByStandby(holder)
		}
		if !holder.Reachable { // The report of a member that does not answer is out of date.
			continue
		}
		verdict.NoServer = slices.ContainsFunc(holder.Report.Checks, func(c fsm.Check) bool { return c.AllServersDown })
		p.addServiceFaults(verdict, holder)
		p.addStalls(verdict, a, holder)
		targets := p.rankTargets(a)
		verdict.NoTarget = len(targets) == 0
		if isEligible(holder) {
			p.addAlternative(verdict, a, holder, targets)
		}
	}
	return verdicts
}

// addServiceFaults adds to v the errors and warnings that follow from the report of the holder's HAProxy.
func (p *placer) addServiceFaults(v *Verdict, holder Candidate) {
	s := holder.reportedService()
	if s == nil {
		return
	}
	v.Dead = s.Dead
	if s.Dead || s.Overdue {
		return
	}
	v.Stopped, v.Starved = s.Stopped, p.isStarved(holder)
	for _, b := range s.Backends {
		usage, _ := p.Demand.Find(b.Name)
		proven := b.Proven || usage.Size > 0 || (b.Port && p.worksAtAnyMember(b.Name))
		switch {
		case b.Failing && proven && b.State != fsm.BackendShut:
			v.Failing = append(v.Failing, b)
		case b.Failing && b.Port:
			v.NeverOpen = append(v.NeverOpen, b.Name)
		case b.Backup && b.Missed:
			v.OnBackup = append(v.OnBackup, b.Name)
		case b.Errors:
			v.Errors = append(v.Errors, b.Name)
		}
	}
}

// addStalls adds to v what is known about stalls of the holder's balancer. A stall that lasts counts as a hang for the status, even
// while the address waits.
func (p *placer) addStalls(v *Verdict, a Address, holder Candidate) {
	if holder.stall != nil {
		v.Stalls, v.Hang = holder.stall.why.Delay, holder.hang
		v.Dead = p.now.Sub(holder.hungAt) >= symptoms[fsm.SymptomHang].patience
		return
	}
	if d := p.currentDoubt(a, holder, fsm.SymptomHang); d.Member == "" && d.Age(p.now) < recently && d.Age(p.now) < p.now.Sub(a.LastMove.At) {
		v.Stalls = patienceOf(d)
	}
}

// worksAtAnyMember reports whether the backend or port with this name works at any member.
func (p *placer) worksAtAnyMember(name string) bool {
	return slices.ContainsFunc(p.Members, func(c Candidate) bool {
		b, _ := cmp.Or(c.reportedService(), &fsm.Service{}).FindBackend(name)
		return b.State == fsm.BackendWorks
	})
}

// lackingByStandby returns, for each eligible standby, the backends in demand that work on the holder and not on the
// standby. If the holder's HAProxy is dead, the backends that it served before count as working.
func (p *placer) lackingByStandby(holder Candidate) map[string][]string {
	if holder.reportedService() == nil {
		return nil
	}
	lacking := map[string][]string{}
	used := p.backendsInDemand(holder.reportedService())
	for _, c := range p.Members {
		if c.Member.ID == holder.Member.ID || !isEligible(c) || c.reportedService() == nil || c.reportedService().Dead {
			continue
		}
		for _, b := range used {
			other, _ := c.reportedService().FindBackend(b.Name)
			isLacking := other.State != fsm.BackendWorks || (other.Weightless && !b.Weightless)
			if b.State == fsm.BackendWorks && other.State != fsm.BackendUnknown && isLacking {
				lacking[c.Member.ID] = append(lacking[c.Member.ID], b.Name)
			}
		}
		if len(lacking[c.Member.ID]) == 0 && p.isStarved(c) && !p.isStarved(holder) {
			lacking[c.Member.ID] = []string{ownRequestName}
		}
	}
	return lacking
}

// addAlternative adds to v the standby that serves what the clients of the eligible holder miss, if there is one. It prefers
// a standby that is better overall to a standby that only restores some backends.
func (p *placer) addAlternative(v *Verdict, a Address, holder Candidate, targets []Candidate) {
	i := slices.IndexFunc(targets, func(c Candidate) bool { return p.compareService(holder, c).isStandbyBetter() })
	if i >= 0 && holder.allowsMoveForBackends() {
		v.Rank = holder.withSoftWeight().effectivePriority()
	}
	if i < 0 {
		i = slices.IndexFunc(targets, func(c Candidate) bool {
			s := c.reportedService()
			hasServers := !c.Report.HasNoServer() && (s == nil || (!s.Empty && !s.Dead))
			return len(p.compareService(holder, c).restored) > 0 || (v.NoServer && hasServers) || p.answersBetter(holder, c)
		})
	}
	if i >= 0 {
		result := p.challengeHolder(a, holder, targets[i])
		v.Alternative, v.Reason, v.Outranks = targets[i].displayName(), result.why, result.outranks
	}
}
