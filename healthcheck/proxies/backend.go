package proxies

import (
	"math"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

const (
	// backupTime is how long backup servers that answer well may stand in until the backend is broken. A deployment restarts a
	// server in less.
	backupTime = time.Minute
	// maxSettle limits how long a backend whose checks have failed must pass them again.
	maxSettle = 30 * time.Second
	// provenFor is how long an answer or a passed check shows that a backend is meant to work.
	provenFor = 24 * time.Hour
)

// condition is what the servers of a backend look like in one reading.
type condition int

const (
	working  condition = iota
	unproven           // a regular server is up, but has not passed its latest check
	rising             // no regular server is up, but one has passed its latest check
	down               // no regular server is up, or there is none
	shut               // an operator has taken all regular servers out
)

func (d backendDetails) condition() condition {
	switch g := d.regular; {
	case g.passed:
		return working
	case g.usable > 0:
		return unproven
	case g.count > 0 && g.shut == g.count:
		return shut
	case g.rising:
		return rising
	}
	return down
}

// backendHistory is what the readings of one backend have shown.
type backendHistory struct {
	line             backendLine // the newest, from the overview or the details
	overviewRequests int         // in the last overview

	// The last details, when they were read, and from which process. Before the first, details has only the counters from which
	// to count.
	details backendDetails
	readAt  time.Time
	pid     int

	outSince    time.Time // since when no regular server works; zero if one does
	outShut     bool      // that is on purpose
	recoveredAt time.Time // when that last ended
	shakySince  time.Time // since when its servers are up, but fail their checks; zero if they do not
	settledAt   time.Time // from when it counts as working again, after either

	size                           float64 // at readAt
	answeredAt, usedAt, observedAt time.Time
	provenAt                       time.Time

	failures     errorSeries // since the last answer
	lastFailures errorTimes
	stall        stall
}

// update notes the details that the process pid has just sent.
func (b *backendHistory) update(d backendDetails, pid int, now time.Time) {
	earlier := b.details
	if pid != b.pid && d.restarted(earlier) {
		earlier = backendDetails{}
	}
	t := d.since(earlier, within(provenFor, b.provenAt, now))
	if b.readAt.IsZero() { // the servers' counters may be of long ago
		requests := rise(earlier.line.requests, d.line.requests)
		t.answers, t.failures, t.observed = min(t.answers, requests), min(t.failures, requests), false
	}
	if pid == b.pid && b.details.condition() == working && d.condition() == unproven {
		b.shakySince = now
	}
	b.size = fsm.DecaySize(b.size, now.Sub(b.readAt)) + float64(t.answers)
	b.line, b.details, b.readAt, b.pid = d.line, d, now, pid
	b.noteTraffic(t, now)
	b.noteCondition(t, now)
}

func (b *backendHistory) noteTraffic(t traffic, now time.Time) {
	b.failures.add(t.failures, now)
	b.lastFailures.add(t.failures, now)
	b.stall.add(t.answers, t.failures+t.broken, recent, now) // an error may take as long as `timeout server`
	if t.answers > 0 {
		b.answeredAt, b.failures = now, errorSeries{}
	}
	if t.answers > 0 || b.details.regular.proven || b.details.backup.proven {
		b.provenAt = now
	}
	connected := b.line.open > 0 && b.line.usable() && t.quiet
	if t.answers > 0 || connected || t.failures > 0 && b.lastFailures.several(provenFor, now) {
		b.usedAt = now
	}
	if t.observed {
		b.observedAt = now
	}
}

// noteCondition notes when the backend has lost its regular servers, and when it has got one back. A reload does not end an
// outage: HAProxy then shows every server as up.
func (b *backendHistory) noteCondition(t traffic, now time.Time) {
	c := b.details.condition()
	if c == working && !b.shakySince.IsZero() {
		// Another balancer may have had one more failed check, and needs one interval to notice the recovery. The failure has
		// lasted for an interval at least.
		b.settledAt = now.Add(min(max(now.Sub(b.shakySince), fsm.BrokenAfter), maxSettle))
	}
	if c != unproven {
		b.shakySince = time.Time{}
	}
	switch {
	case c == working || c == unproven && t.answers > 0 && t.quiet:
		if !b.outSince.IsZero() {
			b.outSince, b.recoveredAt, b.settledAt = time.Time{}, now, now.Add(fsm.BrokenAfter)
			b.failures, b.stall = errorSeries{}, stall{}
		}
	case c != unproven && (b.outSince.IsZero() || b.outShut != (c == shut)):
		b.outSince, b.outShut = now, c == shut
	}
}

// current reports whether the last details still describe the servers that the process pid has.
func (b *backendHistory) current(pid int) bool {
	return !b.readAt.IsZero() && b.pid == pid && b.line.sameServers(b.details.line)
}

// hasServers reports whether the backend has a server, even if that is down.
func (b *backendHistory) hasServers() bool { return b.line.down || b.line.usable() }

// onBackup reports whether only backup servers are left.
func (b *backendHistory) onBackup() bool {
	return b.details.regular.usable == 0 && b.details.backup.usable > 0
}

// longOut reports whether no regular server had worked for fsm.BrokenAfter at the last reading.
func (b *backendHistory) longOut() bool {
	return !b.outSince.IsZero() && b.readAt.Sub(b.outSince) >= fsm.BrokenAfter
}

// settled reports whether the last failure of its servers, if there was one, has been over for long enough.
func (b *backendHistory) settled() bool { return !b.readAt.Before(b.settledAt) }

// state returns the state at the last reading.
func (b *backendHistory) state() fsm.BackendState {
	switch c := b.details.condition(); {
	case b.line.unpublished:
		return fsm.BackendAbsent
	case c == working && b.settled():
		return fsm.BackendWorks
	case c == shut:
		return fsm.BackendShut
	case c == down && b.longOut() && !b.backupStandsIn():
		return fsm.BackendBroken
	}
	return fsm.BackendUnknown
}

// backupStandsIn reports whether backup servers have only just taken over, and do not merely send errors.
func (b *backendHistory) backupStandsIn() bool {
	onlyErrors := b.lastFailures.newest().After(b.outSince) && !b.answeredAt.After(b.outSince) || b.failing()
	return b.onBackup() && b.readAt.Sub(b.outSince) < backupTime && !onlyErrors
}

// failing reports whether every request has failed for some seconds. While HAProxy takes a server for up, only further errors
// show that the failure lasts.
func (b *backendHistory) failing() bool {
	end := b.failures.last
	if !b.line.usable() {
		end = b.readAt
	}
	return b.failures.lasts(end) || b.stall.stopped
}

// hasErrors reports whether several requests have failed recently, and the backend has not worked for some seconds since.
func (b *backendHistory) hasErrors() bool {
	failed := b.lastFailures.newest()
	recovered := b.answeredAt.Sub(failed) >= fsm.BrokenAfter || !b.recoveredAt.Before(failed) && b.settled()
	return b.hasServers() && (b.lastFailures.several(recent, b.readAt) && !recovered || b.stall.errors.count >= fewErrors)
}

// missed reports whether a client has got an error or a backup server in this outage, and recently.
func (b *backendHistory) missed() bool {
	failed := b.lastFailures.newest()
	return !b.outSince.IsZero() && (!failed.Before(b.outSince) && within(recent, failed, b.readAt) ||
		b.onBackup() && b.answeredAt.After(b.outSince) && within(recent, b.answeredAt, b.readAt))
}

// sizeAt returns the size of the backend. It is at least 1 if a server has answered within provenFor.
func (b *backendHistory) sizeAt(now time.Time) int {
	if !within(provenFor, b.answeredAt, now) {
		return 0
	}
	return int(math.Ceil(fsm.DecaySize(b.size, now.Sub(b.readAt))))
}

// facts returns what the last reading has shown.
func (b *backendHistory) facts(now time.Time) fsm.Backend {
	return fsm.Backend{
		Name:     b.line.name,
		State:    b.state(),
		Size:     b.sizeAt(now),
		Used:     within(fsm.UsedFor, b.usedAt, now),
		Proven:   within(provenFor, b.provenAt, now),
		Backup:   b.onBackup() && b.longOut(),
		Observed: within(recent, b.observedAt, now),
		Missed:   b.missed(),
		Errors:   b.hasErrors(),
		Failing:  b.failing(),
	}
}
