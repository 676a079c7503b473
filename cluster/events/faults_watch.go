package events

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// This file decides what goes into the FaultRecord. Its outages are the times in which the verdict of the status was
// bad: see view.Diagnosis.ListOutageProblems.

// maxStepPause is the longest time between two steps of a daemon that runs. The loop takes one every second.
const maxStepPause = 3 * time.Second

// faultWatch is what Changes remembers between two updates of the FaultRecord.
type faultWatch struct {
	lastStepAt time.Time // by the wall clock, which goes on while the machine is suspended
	// notBefore is the earliest time from which the next outage can count, whatever its signs say. The daemon did
	// not run before, or clients were served in spite of those signs.
	notBefore time.Time
	// unheldSince is since when the address may have been on no machine, for the lack of a leader. It is zero once a
	// leader is in charge. followedTerm is the last term in which this node has followed another.
	unheldSince  time.Time
	followedTerm uint64
}

// recordFaults updates the record with what this node knows. A leader knows all members, and has the verdict. Any other
// node knows its own checks, and what Inquire has found.
func (c *Changes) recordFaults(s *diagnosis.Facts, leads, isStopping bool) {
	r, now := c.Faults, time.Now()
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c.recordStandstill(s.Self, now)
	// A node with a stalled disk names its last leader however long that has been silent.
	if c.leaderLost || (s.LeaderID != "" && s.Raft.LastContactMS != nil && !s.HasRecentContact()) {
		wakeup.Send(r.leaderless)
	} else {
		r.inquired = nil
	}
	c.recordSlowElection(s, leads, now)

	current := slices.DeleteFunc(slices.Clone(r.faults), func(f view.Fault) bool { return !outlastsRecovery(f, s) })
	isHearsay := func(f view.Finding) bool { return f.Member != s.Self || f.Code != view.FailedCheck }
	var missing []string
	switch {
	case leads:
		current = append(current, c.listRecords(s.ShownProblems(), listRecordedProblems(s), s, now)...)
	case r.inquired != nil:
		known := append(slices.DeleteFunc(slices.Clone(s.Findings), isHearsay), r.inquired.ListLeaderlessFaults()...)
		problems := r.dropOwnPastOutage(listRecordedProblems(r.inquired), s)
		current = append(current, c.listRecords(known, problems, r.inquired, now)...)
		missing = r.inquired.NameVotersMissingForQuorum()
	default:
		current = append(current, listFaults(slices.DeleteFunc(slices.Clone(s.Findings), isHearsay), s, now)...)
		if outage, isSlow := c.findSlowElection(s, now); isSlow && isStopping { // It will not see the end.
			current = append(current, outage)
		}
		// This node may be the next leader.
		if s.LeaderID != "" && hasSignsOfOutage(s) && s.JudgeClients().Outcome.IsGood() {
			c.faults.notBefore = now
		}
	}
	c.logMissingVoters(missing)
	r.update(current, func(f view.Fault) bool {
		m, isMember := s.Member(f.Member)
		switch {
		case f.Code == view.NoLeader:
			return isMember || f.Member == "" || (leads && f.Health == view.HealthDegraded)
		case f.Health == view.HealthDegraded:
			return leads || r.inquired != nil
		}
		return m.ID == s.Self || (leads && m.State != view.StateUnreachable)
	}, now)
}

// recordStandstill records a gap if the daemon has been frozen since the last step, or has taken long to get to the
// first, as while it waits for the network. The caller has the record's lock.
func (c *Changes) recordStandstill(self string, now time.Time) {
	r, watch, now := c.Faults, &c.faults, now.Round(0)
	isFirst, before := watch.lastStepAt.IsZero(), cmp.Or(watch.lastStepAt, r.createdAt)
	hasStoodStill := now.Sub(before) > maxStepPause
	if hasStoodStill {
		if !isFirst { // What lasts at the first step was continued by `buoy recover`.
			r.faults = view.EndRecords(r.faults, before)
		}
		r.faults, r.inquired = view.AddGap(r.faults, self, before, now), nil
		wakeup.Send(r.changed)
	}
	if isFirst || hasStoodStill {
		watch.notBefore = now
	}
	watch.lastStepAt = now
}

func wasEverHeld(ip view.Address) bool { return ip.Term > 0 || ip.Holder != "" }

// dropOwnPastOutage returns the problems of an inquiry without those about this node's balancer, if that has recovered
// since. The node sees that at once, and an inquiry may take seconds. If the outage has no record yet, it gets one with
// the times of the failed check. The caller has the lock.
func (r *FaultRecord) dropOwnPastOutage(problems []view.OutageProblem, s *diagnosis.Facts) []view.OutageProblem {
	isOwn := func(f view.Finding) bool { return f.Member == s.Self && f.Topic == view.TopicBalancer }
	isOwnProblem := func(problem view.OutageProblem) bool { return isOwn(problem.Finding) }
	i := slices.IndexFunc(problems, isOwnProblem)
	if i < 0 || slices.ContainsFunc(s.Problems, isOwn) {
		return problems
	}
	for _, last := range slices.Backward(r.faults) {
		if last.Member != s.Self || last.Topic != view.TopicBalancer {
			continue
		}
		isRecorded := func(f view.Fault) bool {
			return f.Health == view.HealthDegraded && f.Member == s.Self && !f.End(s.Time).Before(last.At)
		}
		if !slices.ContainsFunc(r.faults, isRecorded) {
			last.Code, last.NoticedAt = problems[i].Code, new(s.Time)
			r.add(last.AsOutage(problems[i].OutageCause))
		}
		break
	}
	return slices.DeleteFunc(problems, isOwnProblem)
}

// listRecords returns the records that would begin now for the known faults, and for the problems behind the verdict of
// status. A fault for which clients fail has only the record of its outage.
func (c *Changes) listRecords(
	known []view.Finding, problems []view.OutageProblem, status *diagnosis.Facts, now time.Time,
) []view.Fault {
	if len(problems) == 0 {
		if hasSignsOfOutage(status) && status.Time.After(c.faults.notBefore) { // An inquiry may be seconds old.
			c.faults.notBefore = status.Time
		}
		return c.dateLossOfQuorum(listFaults(known, status, now), status, now)
	}
	var outages []view.Fault
	// Only problems that are equally certain can share a record.
	for _, kind := range []view.OutageCause{{IsCertain: true}, {}, {MayStand: true}} {
		var causes []view.Finding
		for _, problem := range problems {
			if problem.IsCertain == kind.IsCertain && problem.MayStand == kind.MayStand {
				causes = append(causes, nameCause(problem.Finding, known, status))
			}
		}
		for _, cause := range foldAddresses(causes, status) {
			outages = append(outages, c.newOutage(cause, status, now).AsOutage(kind))
		}
	}
	faults := slices.DeleteFunc(listFaults(known, status, now), func(f view.Fault) bool {
		return slices.ContainsFunc(outages, func(outage view.Fault) bool {
			return outage.Member == f.Member && outage.Topic == f.Topic && outage.Code == f.Code
		})
	})
	return append(outages, c.dateLossOfQuorum(faults, status, now)...)
}

// listRecordedProblems returns the problems behind a bad verdict. It leaves out the addresses that no member has ever
// had: they have no clients yet, or keepalived serves them.
func listRecordedProblems(status *diagnosis.Facts) []view.OutageProblem {
	problems := status.ListOutageProblems()
	if len(problems) == 0 || status.Others != nil { // The leader of the others records what it sees.
		return nil
	}
	wasClaimed := map[netip.Addr]bool{}
	for _, ip := range status.Addresses {
		if wasEverHeld(ip) {
			wasClaimed[ip.IP], wasClaimed[netip.Addr{}] = true, true // A problem without an address is about all.
		}
	}
	return slices.DeleteFunc(problems, func(problem view.OutageProblem) bool { return !wasClaimed[problem.Address] })
}

// hasSignsOfOutage reports whether status shows what could later pass for the first sign of an outage, even if clients
// are served: there is no leader, or a holder is silent or in FAULT, or the bridge serves its clients.
func hasSignsOfOutage(status *diagnosis.Facts) bool {
	isUnfitHolder := func(m view.Member) bool { return (m.CannotServe() || m.Bridge != nil) && status.Holds(m) }
	return status.Raft.Leader == "" || slices.ContainsFunc(status.Members, isUnfitHolder)
}

// nameCause returns the finding under which the outage for problem is recorded. That is about a member if possible, so
// that the page can draw it. The lack of a leader is put down to the holder, if that is among the known faults.
func nameCause(problem view.Finding, known []view.Finding, status *diagnosis.Facts) view.Finding {
	if problem.Code != view.NoLeader && problem.Code != view.NoNetwork {
		return problem
	}
	for _, fault := range known {
		if fault.Code == view.NoLeader && status.Holds(view.Member{ID: fault.Member}) {
			return fault
		}
	}
	problem.Topic, problem.Address = "", netip.Addr{} // No single member is at fault.
	return problem
}

// newOutage returns the record for cause, which counts from its first sign.
func (c *Changes) newOutage(cause view.Finding, status *diagnosis.Facts, now time.Time) view.Fault {
	outage := view.NewFault(cause, status.Self, now)
	if began := c.findBeginning(cause, status); !began.IsZero() && !began.After(now) {
		outage.At = began.UTC()
		// Servers and probes fail for a few seconds before anything shows that.
		if cause.Topic != view.TopicServers && cause.Topic != view.TopicOutside {
			outage.NoticedAt = new(now.UTC())
		}
	}
	return outage
}

// findBeginning returns since when the clients may have failed for the problem, or the zero time if no sign says that.
func (c *Changes) findBeginning(problem view.Finding, status *diagnosis.Facts) time.Time {
	began := c.FindFirstSign(problem, status)
	if began.IsZero() && problem.Code != view.NoLeader { // A daemon that has never had a leader counts from its start.
		return time.Time{}
	}
	limits := []time.Time{began, c.faults.notBefore}
	// A member's signs count only since it has had the address.
	if i := slices.IndexFunc(status.Addresses, func(ip view.Address) bool { return ip.IP == problem.Address }); i >= 0 {
		limits = append(limits, *cmp.Or(status.Addresses[i].Since, &began))
	}
	return slices.MaxFunc(limits, time.Time.Compare)
}

// dateLossOfQuorum returns the faults, of which those that the first inquiry finds count from the loss of the leader.
func (c *Changes) dateLossOfQuorum(faults []view.Fault, status *diagnosis.Facts, now time.Time) []view.Fault {
	silence := time.Duration(*cmp.Or(status.Raft.LastContactMS, new(int64))) * time.Millisecond
	for i, f := range faults {
		if f.Code == view.NoLeader && silence > 0 && silence <= maxFirstInquiryDelay {
			faults[i].At, faults[i].NoticedAt = status.Time.Add(-silence), new(now.UTC())
		}
	}
	return faults
}

// maxFirstInquiryDelay is how soon after the loss of the leader the first inquiry has begun.
const maxFirstInquiryDelay = 7 * time.Second

// listFaults returns the records of the findings that belong into the history.
func listFaults(found []view.Finding, status *diagnosis.Facts, now time.Time) (faults []view.Fault) {
	for _, f := range foldAddresses(found, status) {
		if f.Topic != "" && !isJoining(status, f.Member) {
			faults = append(faults, view.NewFault(f, status.Self, now))
		}
	}
	return faults
}

// foldAddresses returns the findings with one for all addresses of a large site that have the same fault. Otherwise
// that fault would push all others out of the record. Unlike view.GroupByFate, it compares no texts, because it runs in
// each step of the loop.
func foldAddresses(found []view.Finding, status *diagnosis.Facts) (folded []view.Finding) {
	if len(status.Addresses) <= view.MaxNamedAddresses {
		return found
	}
	type kind struct {
		code   view.Code
		member string
		topic  view.Topic
	}
	places, groups := map[kind]int{}, map[int][]netip.Addr{}
	for _, f := range found {
		if !f.Address.IsValid() {
			folded = append(folded, f)
			continue
		}
		key := kind{f.Code, f.Member, f.Topic}
		if _, isKnown := places[key]; !isKnown {
			places[key], folded = len(folded), append(folded, f)
		}
		groups[places[key]] = append(groups[places[key]], f.Address)
	}
	for i, addresses := range groups {
		folded[i].Statement = view.AddressGroup{IPs: addresses}.Mention(folded[i].Statement)
	}
	return folded
}

// outlastsRecovery reports whether f is about a member that `buoy recover` has removed, and an address has not
// reached a member since.
func outlastsRecovery(f view.Fault, s *diagnosis.Facts) bool {
	isMember := func(name string) bool { _, ok := s.Member(name); return ok }
	isStranded := func(a view.Address) bool { return !isMember(a.Holder) }
	isAboutFormer := f.Code == view.NoLeader && f.Member != "" && !isMember(f.Member)
	return f.Until == nil && isAboutFormer && slices.ContainsFunc(s.Addresses, isStranded)
}

// isJoining reports whether the member called name is not a full member yet.
func isJoining(s *diagnosis.Facts, name string) bool {
	m, isMember := s.Member(name)
	return isMember && !m.Voter && !s.Pair
}
