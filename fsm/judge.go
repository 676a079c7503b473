package fsm

import (
	"slices"
	"time"
)

// Verdict is what the clients of one address get at its holder, and whether a standby would serve them better. The status, the
// alerts and the bridge show it.
type Verdict struct {
	Holder string // its ID; "" if no member has the address

	// Clients get errors if the holder's HAProxy is Dead, if NoServer is up behind its balancer, if all answers have Stopped,
	// and for each of the Failing backends and ports.
	Dead, NoServer, Stopped bool
	Failing                 []Backend

	// These are warnings. Some requests for the backends in Errors fail, and backup servers answer for those in OnBackup.
	// NeverOpen are clients' ports at which no balancer is known to have listened.
	Errors, OnBackup, NeverOpen []string
	// Lacking has, by a standby's ID, what the holder serves and is broken or shut on that standby.
	Lacking map[string][]string

	// Rank is the holder's effective priority, less its SoftWeight if a standby would serve better.
	Rank int
	// Alternative is the name of the best standby that serves what clients miss; "" if there is none. Reason says why the
	// address moves there or does not. Outranks is false if the priorities keep it from moving.
	Alternative string
	Reason      Reason
	Outranks    bool
}

// Red reports whether clients get errors.
func (v Verdict) Red() bool { return v.Dead || v.NoServer || v.Stopped || len(v.Failing) > 0 }

// JudgeService returns a Verdict for each address of v. It is pure, and weighs a standby by the same function as Place.
func JudgeService(v View, now time.Time) []Verdict {
	p := newPlacer(v, now)
	verdicts := make([]Verdict, len(v.Addresses))
	for i, a := range v.Addresses {
		if a.Moving { // its clients are still at the member that it leaves
			a.Holder = a.From
		}
		holder, known := p.member(a.Holder)
		if !known || holder.Report == nil {
			continue
		}
		verdict := &verdicts[i]
		verdict.Holder, verdict.Rank, verdict.Lacking = a.Holder, holder.priority(), p.lackingByStandby(holder)
		if !holder.Reachable { // its report is out of date
			continue
		}
		verdict.NoServer = slices.ContainsFunc(holder.Report.Checks, func(c Check) bool { return c.AllServersDown })
		p.judgeService(verdict, holder)
		if eligible(holder) {
			p.findAlternative(verdict, a, holder)
		}
	}
	return verdicts
}

// judgeService adds what the clients get from the holder's HAProxy.
func (p *placer) judgeService(v *Verdict, holder Candidate) {
	s := holder.service()
	if s == nil {
		return
	}
	v.Dead = s.Dead
	if s.Dead || s.Overdue {
		return
	}
	v.Stopped = s.Stopped
	for _, b := range s.Backends {
		usage, _ := p.Demand.Find(b.Name)
		proven := b.Proven || usage.Size > 0 || b.Port && p.worksSomewhere(b.Name)
		switch {
		case b.Failing && proven && b.State != BackendShut:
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

// worksSomewhere reports whether the backend or port with this name works at any member.
func (p *placer) worksSomewhere(name string) bool {
	return slices.ContainsFunc(p.Members, func(c Candidate) bool {
		if c.service() == nil {
			return false
		}
		b, _ := c.service().backend(name)
		return b.State == BackendWorks
	})
}

// lackingByStandby returns Verdict.Lacking. If the holder's HAProxy is dead, what it served before counts.
func (p *placer) lackingByStandby(holder Candidate) map[string][]string {
	if holder.service() == nil {
		return nil
	}
	lacking := map[string][]string{}
	used := p.inDemand(holder.service())
	for _, c := range p.Members {
		if c.Member.ID == holder.Member.ID || !eligible(c) || c.service() == nil || c.service().Dead {
			continue
		}
		for _, b := range used {
			other, _ := c.service().backend(b.Name)
			if b.State == BackendWorks && other.State != BackendWorks && other.State != BackendUnknown {
				lacking[c.Member.ID] = append(lacking[c.Member.ID], b.Name)
			}
		}
	}
	return lacking
}

// findAlternative adds the standby that serves what the clients of the eligible holder miss. One that is better comes first.
func (p *placer) findAlternative(v *Verdict, a Address, holder Candidate) {
	targets := p.targets(a)
	i := slices.IndexFunc(targets, func(c Candidate) bool { return p.compareService(holder, c).better() })
	if i >= 0 && holder.movesForBackends() {
		v.Rank = holder.withSoftWeight().priority()
	}
	if i < 0 {
		i = slices.IndexFunc(targets, func(c Candidate) bool {
			hasServers := !c.Report.noServer() && (c.service() == nil || !c.service().Empty && !c.service().Dead)
			return len(p.compareService(holder, c).restored) > 0 || v.NoServer && hasServers
		})
	}
	if i >= 0 {
		result := p.challenge(a, holder, targets[i])
		v.Alternative, v.Reason, v.Outranks = targets[i].label(), result.why, result.outranks
	}
}
