package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// The history counts a failover from the first sign of its fault, and so do the waits for a holder in FAULT. Every node notes these
// signs, because the leader often changes before the move.

// suspicionLead is how long after a holder's suspicion the probes have confirmed it, at the latest.
const suspicionLead = 10 * time.Second

// faultSigns says since when one holder shows signs of a fault. A time is zero while there is no such sign.
type faultSigns struct {
	inFaultSince     time.Time
	diskFaultSince   time.Time // according to the log
	failsSince       time.Time // a check fails, or its clients get errors
	unreachedSince   time.Time // its kernel lacks something, or a probe of it is silent
	suspicion        int       // the count of its last suspicion
	suspicionBeganAt time.Time

	noCarrierSince map[string]time.Time // by the name in its fsm.Interfaces
}

// noteSigns updates the signs of each holder in d, and forgets those of the other members.
func (l *loop) noteSigns(d placement.Decision, now time.Time) {
	before := l.signs
	l.signs = make(map[string]faultSigns, 1)
	for _, c := range d.Members {
		i := slices.IndexFunc(d.Verdicts, func(v placement.Verdict) bool { return v.Holder == c.Member.ID })
		if i < 0 || c.Report == nil {
			continue
		}
		s, wasHolder := before[c.Member.ID]
		s.inFaultSince = trackSince(s.inFaultSince, c.Report.Health == fsm.HealthFault, now)
		s.diskFaultSince = trackSince(s.diskFaultSince, hasDiskFault(c.Report) && hasDiskFault(new(l.replica.State().Reports[c.Member.ID])), now)
		isCheckFailing := c.Report.Health == fsm.HealthFault || d.Verdicts[i].Hang != nil
		failureBegan := now
		if isCheckFailing { // trackSince uses only the first failing report, because later ones may count the same time again.
			failureBegan = now.Add(-c.Report.Detect)
		}
		s.failsSince = trackSince(s.failsSince, isCheckFailing || d.Verdicts[i].ClientsGetErrors(), failureBegan)
		if o := c.Report.Outside; o != nil && o.Suspicion.Count != s.suspicion {
			s.suspicion = o.Suspicion.Count
			if wasHolder && now.Sub(s.suspicionBeganAt) > suspicionLead {
				s.suspicionBeganAt = now
			}
		}
		began := now
		if now.Sub(s.suspicionBeganAt) <= suspicionLead {
			began = s.suspicionBeganAt
		}
		s.unreachedSince = trackSince(s.unreachedSince, seemsUnreached(d, c, d.Addresses[i]), began)
		s.noCarrierSince = trackLostCarriers(s.noCarrierSince, c.Report, now)
		l.signs[c.Member.ID] = s
	}
}

// noteRedHolders notes since when the status has said that the clients of each holder fail. During an election it says
// nothing, so the times stay.
func (l *loop) noteRedHolders(status *diagnosis.Facts, now time.Time) {
	if status.Electing() {
		return
	}
	before := l.redSince
	l.redSince = map[string]time.Time{}
	for _, problem := range status.Problems {
		if problem.Health == view.HealthDegraded && problem.Member != "" {
			l.redSince[problem.Member] = cmp.Or(before[problem.Member], now)
		}
	}
}

// findFirstSign returns when this node had the first sign of problem, for which the status says that clients fail. It
// returns the zero time if there was no sign before the problem itself.
func (l *loop) findFirstSign(problem view.Finding, status *diagnosis.Facts) time.Time {
	id := status.OfMember(problem.Member).RaftID
	switch {
	case problem.Code == view.ClientsCutOff:
		return l.signs[id].unreachedSince
	case problem.Code == view.NoLeader, problem.Code == view.NoNetwork:
		return l.lastLeader.contactAt
	case problem.Code == view.Unheld && l.lead != nil && l.cfg.claimMayEndWithTerm():
		if time.Since(l.lead.readyAt) < giveUpTime { // The address was dropped at the end of the last term.
			return l.lead.lastLeaderContact
		}
	case problem.Topic == view.TopicContact && status.OfMember(problem.Member).Report.Bridged:
		return l.findSilenceStart(id) // The bridge has served the clients until then.
	case problem.Topic == view.TopicContact:
		return fsm.Earliest(l.signs[id].failsSince, l.findSilenceStart(id))
	}
	return l.signs[id].failsSince
}

// findSilenceStart returns since when this node has not heard from the member id.
func (l *loop) findSilenceStart(id string) time.Time {
	if loss, isLost := l.transport.Lost(id); isLost {
		return loss.Heard
	}
	if l.lead == nil {
		return l.lastLeader.contactAt
	}
	if peer := l.lead.peers[id]; peer != nil && !peer.lastAnsweredAt.IsZero() {
		return peer.lastAnsweredAt
	}
	return l.lead.lastLeaderContact
}

// trackSince returns since when a condition holds. since is the previous result, and began counts if the condition is new.
func trackSince(since time.Time, holds bool, began time.Time) time.Time {
	if !holds {
		return time.Time{}
	}
	return cmp.Or(since, began)
}

// trackLostCarriers returns since when each of a member's fsm.Interfaces has had no carrier. since is the previous
// result.
func trackLostCarriers(since map[string]time.Time, report *fsm.Report, now time.Time) map[string]time.Time {
	if report.Interfaces == nil || report.Outside == nil {
		return nil
	}
	lost := map[string]time.Time{}
	for _, fault := range report.Outside.Faults {
		lost[fault.Interface] = cmp.Or(since[fault.Interface], now)
	}
	return lost
}

// seemsUnreached reports whether anything suggests that the clients of a do not reach its holder.
func seemsUnreached(d placement.Decision, holder placement.Candidate, a placement.Address) bool {
	own := holder.Report.Outside
	if own == nil || own.Visits[a.IP].OverruleProbes() {
		return false
	}
	isSilent := func(p fsm.Probe) bool { return p.Member == holder.Member.ID && p.Result == fsm.ProbeSilent }
	hasLostProbe := slices.ContainsFunc(d.Members, func(prober placement.Candidate) bool {
		return prober.Report != nil && prober.Report.Outside != nil && slices.ContainsFunc(prober.Report.Outside.Probes, isSilent)
	})
	return own.FindKernelFault(a.IP).Cause != "" || hasLostProbe
}

// measureDetection returns how long ago the fault began for which the address leaves the member id, whose report is r.
func (l *loop) measureDetection(id string, r fsm.Report, why fsm.Reason, now time.Time) time.Duration {
	ageOf := func(sign time.Time) time.Duration { return now.Sub(cmp.Or(sign, now)) }
	switch signs := l.signs[id]; {
	case why.MoveCode().IsReachabilityFault() && why.Interface != "":
		return ageOf(signs.noCarrierSince[why.Interface])
	case why.MoveCode().IsReachabilityFault():
		return ageOf(signs.unreachedSince)
	case why.Code == fsm.ReasonServesBetter && !why.Failure.Lowered: // Its health has not changed.
		return fsm.BrokenAfter + ageOf(signs.failsSince)
	default:
		return max(r.Detect, ageOf(signs.failsSince))
	}
}
