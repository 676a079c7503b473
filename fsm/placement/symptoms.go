package placement

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// symptomTimes contains the timers for one kind of symptom. A symptom is evidence of a fault that may be false or may move with
// the clients: failing probes, a hang, or backends that are down.
type symptomTimes struct {
	// trial is how long after a move the new holder is watched for the problem that caused the move, such as failing probes. If
	// the problem recurs within that time, the move did not help.
	trial time.Duration
	// holdDown applies when a problem, such as failing probes, has moved the address and then recurred on the new holder. It is
	// how long the problem must last without a break before it moves the address again. The time doubles with each further
	// recurrence, up to maxHoldDown.
	holdDown, maxHoldDown time.Duration
	// retention is how long the leader remembers that moves did not fix a problem, such as failing probes, after the problem has
	// ended. If the problem returns later than that, it is treated as new, and those moves no longer hold down the next.
	retention time.Duration
}

var timesBySymptom = map[fsm.Symptom]symptomTimes{
	fsm.SymptomBackends: {
		trial: time.Minute, retention: recentSymptomWindow,
		holdDown: 30 * time.Second, maxHoldDown: longestHoldDown,
	},
	fsm.SymptomSilence: {
		trial: recentSymptomWindow, retention: recentSymptomWindow,
		holdDown: 30 * time.Second, maxHoldDown: longestHoldDown,
	},
	fsm.SymptomHang: {
		trial: hangRetention, retention: hangRetention,
		holdDown: 2 * time.Second, maxHoldDown: 30 * time.Second,
	},
}

const (
	// longestHoldDown caps how long probes or backends must keep failing before the address moves again, however many earlier
	// moves did not help. It leaves two minutes to detect the failure and to move the address, so that clients wait ten minutes
	// at most.
	longestHoldDown = 8 * time.Minute
	// hangRetention is how long the leader remembers that a hung HAProxy caused a failover. If the new holder's HAProxy hangs
	// within that time too, the next failover is held down. The time is long because short hangs can be hours apart. With this
	// value, they cause at most four failovers and four failbacks a day.
	hangRetention = 6 * time.Hour
	// preemptDelayAfterSymptom is how long preemption is suspended after a move that was caused by a hung HAProxy, failing probes
	// or failing backends. A fault that is caused by load vanishes from the old holder as soon as the clients have left, so that
	// holder's quick recovery proves nothing.
	preemptDelayAfterSymptom = time.Minute
	// trialPassTime is how long the new holder must answer probes after a move that failing probes caused. The move then counts
	// as a success, and a later probe failure is a new fault instead of a recurrence.
	trialPassTime = 30 * time.Second
	// recentSymptomWindow is how long a failure of probes or backends affects later decisions. For this time, the leader
	// remembers that moves did not fix the failure, and is wary of moving the address back to a member on which it did not
	// answer. If a failure recurred on the new holder after a move, preemption also stays suspended this long after the failure
	// has ended.
	recentSymptomWindow = 10 * time.Minute
)

// wait describes a delay before an address may move: when the delay ends, and the reason to show. The zero value means no delay.
type wait struct {
	until time.Time
	why   fsm.Reason
}

// symptomState is what the members' current reports reveal about one problem on the holder (failing probes, failing backends or a
// hung HAProxy): it is gone, it is present, or they cannot tell, as while the holder's daemon restarts.
type symptomState int

const (
	symptomGone symptomState = iota
	symptomUnknown
	symptomPresent
)

// loggedSymptomRecord returns what the Raft log stores for addr about one symptom (failing probes, failing backends or a hung
// HAProxy): since when the holder has had it, and how often it has recurred after a move. The result is blank if nothing is
// stored, or if the symptom ended so long ago that it is forgotten (symptomTimes.retention).
func (p *placer) loggedSymptomRecord(addr Address, symptom fsm.Symptom) fsm.Doubt {
	for _, record := range p.doubtsOf[addr.IP] {
		if record.Failure.Symptom != symptom {
			continue
		}
		isPresent := record.Member != ""
		if isPresent || record.Age(p.now) < timesBySymptom[symptom].retention {
			return record
		}
	}
	return fsm.Doubt{IP: addr.IP, Failure: fsm.Failure{Symptom: symptom}}
}

// currentSymptomRecord returns the history of one symptom (failing probes, failing backends or a hung HAProxy) for addr: what the
// Raft log stores, updated from the members' current reports. It notes when the symptom starts or ends, counts each move after
// which it recurred, and resets that count once a move has proved successful. While the reports cannot tell, a symptom that was
// present on this holder stays present.
func (p *placer) currentSymptomRecord(addr Address, holder Candidate, symptom fsm.Symptom) fsm.Doubt {
	record := p.loggedSymptomRecord(addr, symptom)
	trial, found := addr.Trials[symptom]
	switch {
	case !found:
		// This kind of problem has not moved the address, at least since an operator last moved it by hand. Reset the count of
		// moves that did not help.
		record.Failure, record.Followed, record.Move = fsm.Failure{Symptom: symptom}, 0, time.Time{}
	case !trial.At.Equal(record.Move) && p.hasRecurred(trial, addr, holder):
		record.Failure, record.Followed, record.Move = mergeFailures(record.Failure, trial.Failure), record.Followed+1, trial.At
	}
	presentAt := ""
	switch p.observeSymptom(record.Failure, addr, holder) {
	case symptomPresent:
		presentAt = holder.Member.ID
	case symptomUnknown:
		if record.Member == holder.Member.ID { //lab:lost-knowledge
			presentAt = record.Member
		}
	case symptomGone:
	}
	if presentAt != record.Member {
		record.Member, record.At, record.Receipt = presentAt, p.now.UTC(), fsm.Receipt{ReceivedAt: p.now}
	}
	if found && p.hasPassedTrial(trial, record, addr, holder) {
		record.Followed, record.Move = 0, trial.At
	}
	return record
}

// hasPassedTrial reports whether trial, a move that failing probes caused, has proved successful: the new holder has answered
// probes for trialPassTime. A later probe failure then moves the address without the hold-down for useless moves. The mere
// passing of time is not enough: on a site with few clients, a firewall that bans the probes would make each new holder look
// unreachable, and the address would keep moving.
func (p *placer) hasPassedTrial(trial fsm.Transition, record fsm.Doubt, addr Address, holder Candidate) bool {
	isOpen := record.Followed > 0 || trial.Age(p.now) < recentSymptomWindow
	if record.Failure.Symptom != fsm.SymptomSilence || record.Member != "" || !isOpen {
		return false
	}
	reachability := addr.Reach.Standings[holder.Member.ID]
	answers := (reachability.Answers || reachability.LosesSome) && p.observeSymptom(record.Failure, addr, holder) == symptomGone
	return answers && min(trial.Age(p.now), record.Age(p.now)) >= trialPassTime
}

// hasRecurred reports whether the problem that caused a move of addr, such as a hung HAProxy, has appeared on the new holder too.
// trial is that move. The problem must be present now, and the move must be recent enough (symptomTimes.trial).
func (p *placer) hasRecurred(trial fsm.Transition, addr Address, holder Candidate) bool {
	failure := trial.Failure
	length := timesBySymptom[failure.Symptom].trial
	if failure.Unchecked {
		length = recentSymptomWindow // Only clients show this failure, and on a quiet site they need minutes for that.
	}
	if trial.Age(p.now) >= length || p.observeSymptom(failure, addr, holder) != symptomPresent {
		return false
	}
	// Backends also fail for unrelated reasons, so not every backend failure shows that the last move was useless. Count only the
	// same failure that caused the move, and only on a member other than the one that the address left.
	if failure.Symptom != fsm.SymptomBackends {
		return true
	}
	return trial.From != holder.displayName() && isFailurePresent(failure, holder.reportedService())
}

// observeSymptom determines from the members' current reports whether the kind of problem in failure (a hung HAProxy, failing
// probes, or backends that are down) is present on the holder of addr, is gone, or cannot be determined.
func (p *placer) observeSymptom(failure fsm.Failure, addr Address, holder Candidate) symptomState {
	switch {
	case !holder.Reachable || holder.Report == nil || holder.Report.Health == fsm.HealthUnknown:
		return symptomUnknown
	case failure.Symptom == fsm.SymptomHang:
		return symptomStateOf(holder.hangWait != nil || holder.Report.OnlyHangs(), false)
	case addr.Moving:
		// Once the address is moving to another member, the old holder's problem counts as over. But with the layer2 provider
		// (ARP instead of a cloud API), a holder claims its own address again after each Raft election. That looks like a move
		// too, and must not count as a recovery.
		return symptomStateOf(false, addr.From == addr.Holder)
	case failure.Symptom == fsm.SymptomSilence:
		_, isUnreachable := p.findUnreachableAddress(addr)
		isUnanswered := slices.ContainsFunc(p.addressesMovingWith(addr), func(each Address) bool { return each.Reach.Unanswered })
		// A person may have moved the address by hand, so answers to probes may come from another machine and do not prove a
		// recovery.
		mayBeAway := p.Paused || addr.Unverified
		return symptomStateOf(isUnreachable, isUnanswered || mayBeAway)
	}
	service := holder.reportedService()
	switch {
	case service == nil: // A load balancer other than HAProxy reports no backends, only whether any of its servers works.
		return symptomStateOf(holder.Report.HasNoServer(), false)
	case service.Dead:
		return symptomStateOf(isEligible(holder), true)
	}
	used := p.backendsInUse(service)
	isFailing := func(backend fsm.Backend) bool { return failsForClients(service, backend) }
	isUnknown := func(backend fsm.Backend) bool { return backend.State == fsm.BackendUnknown }
	holderReportsFailure := service.Lowered || p.servesOnlyErrors(holder) || len(p.listUncheckedFailures(holder)) > 0
	hasFailingBackend := isFailurePresent(failure, service) || slices.ContainsFunc(used, isFailing)
	hasUnknownBackend := slices.ContainsFunc(used, isUnknown)
	return symptomStateOf(holderReportsFailure || hasFailingBackend, hasUnknownBackend)
}

func symptomStateOf(present, unknown bool) symptomState {
	switch {
	case present:
		return symptomPresent
	case unknown:
		return symptomUnknown
	}
	return symptomGone
}

// holdDownAfterRecurrence returns how long the problem that record tracks, such as failing probes, must last before it may move
// the address again. The time is 0 unless the problem has recurred on the new holder after a move. It doubles with each such
// recurrence, up to a limit.
func holdDownAfterRecurrence(record fsm.Doubt) time.Duration {
	if record.Followed == 0 { //lab:one-trial
		return 0
	}
	times := timesBySymptom[record.Failure.Symptom]
	return min(times.holdDown<<min(record.Followed-1, 10), times.maxHoldDown)
}

// remainingHoldDown returns the wait until the holder's problem that record tracks, such as failing probes, has lasted long
// enough to move addr. It returns the zero wait if it already has. The longer of two hold-down times applies: the time imposed
// because earlier moves did not fix the problem, and forTarget.Delay, which the caller sets if the chosen standby might not serve
// clients either.
func (p *placer) remainingHoldDown(addr Address, record fsm.Doubt, forTarget fsm.Reason) wait {
	if ordered, found := p.findMember(addr.Ordered); found && addr.Ordered != addr.Holder {
		// A leader has already started a move, so the hold-down had passed by that leader's clock. Do not wait again, unless the
		// address would now go to a different standby, which may require its own delay.
		record.Followed = 0
		if record.Failure.Symptom == fsm.SymptomHang || forTarget.Member == ordered.displayName() {
			return wait{}
		}
	}
	why := forTarget
	if holdDown := holdDownAfterRecurrence(record); holdDown > 0 && holdDown >= forTarget.Delay {
		why.Code, why.Delay = fsm.ReasonFailedTrial, holdDown
	}
	remaining := why.Delay - record.Age(p.now) //lab:end-of-wait
	if remaining <= 0 || why.Delay == 0 {
		return wait{}
	}
	return wait{p.now.Add(remaining), why}
}

// earliestPreemption returns the time until which preemption of addr is suspended because failing probes, failing backends or a
// hung HAProxy caused its last move. The time is zero if the last move had another cause. isPresent is true if the same problem
// has recurred and is still present on holder; preemption is then blocked, and until is meaningless.
func (p *placer) earliestPreemption(addr Address, holder Candidate) (until time.Time, isPresent bool) {
	if addr.LastMove.Failure == (fsm.Failure{}) {
		return time.Time{}, false
	}
	record := p.currentSymptomRecord(addr, holder, addr.LastMove.Failure.Symptom)
	if record.Followed == 0 {
		return addr.LastMove.At.Add(preemptDelayAfterSymptom), false
	}
	return p.now.Add(recentSymptomWindow - record.Age(p.now)), record.Member != ""
}

// symptomEntries returns the Raft commands that store any change in when a holder's probes, backends or HAProxy began to fail,
// and in how many moves did not fix that (fsm.Doubt). This history is in the Raft log so that neither an election nor a restart
// of the leader's daemon resets a hold-down timer.
func (p *placer) symptomEntries() (entries []fsm.Command) {
	for _, addr := range p.Addresses {
		holder, _ := p.findMember(addr.Holder)
		for _, symptom := range []fsm.Symptom{fsm.SymptomBackends, fsm.SymptomSilence, fsm.SymptomHang} {
			if record := p.currentSymptomRecord(addr, holder, symptom); record != p.loggedSymptomRecord(addr, symptom) {
				record.At, record.Receipt = p.now.UTC(), fsm.Receipt{}
				entries = append(entries, fsm.Command{Doubt: &record})
			}
		}
	}
	return entries
}
