package cluster

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

const (
	// statusTimeout is how long Status waits for the loop. After that it returns the status of the last step.
	statusTimeout = 250 * time.Millisecond
	// Without news, the status of a step serves readers for stepReuseTime for each whole addressesPerReuse addresses.
	// A step takes time for each address, so readers add the same small share to the loop's work at any size.
	stepReuseTime     = 60 * time.Millisecond
	addressesPerReuse = 32
)

// snapshot is the result of one step of the loop. Nobody changes it.
type snapshot struct {
	status   *diagnosis.Facts
	decision placement.Decision
	// reading and warnings are the inputs of the step that can change without waking the loop.
	reading  reading
	warnings []view.Finding
}

// publishStatus stores the status of this step, and reports what has changed to the log and to Config.Notify. lead is
// nil unless decision is a leader's.
func (l *loop) publishStatus(current reading, decision placement.Decision, lead *leaderState) {
	isOld := func(_ uint64, at time.Time) bool { return current.now.Sub(at) > diagnosis.ElectionWindow }
	maps.DeleteFunc(l.elections, isOld)
	l.lastLeader.update(current)
	builder := statusBuilder{
		Node: l.Node, reading: current, decision: decision, lead: lead,
		formerAddresses: l.formerAddresses, elections: len(l.elections),
	}
	builder.lastLeaderContact = l.lastLeader.contactAt
	l.portGaps, builder.findings = trackPortGaps(l.portGaps, decision, current.now)
	warnings := l.collectWarnings()
	builder.findings = slices.Concat(l.unfinishedElectionFindings(current.now), builder.findings, warnings)
	status := builder.build()
	l.noteRedHolders(status, current.now)
	l.published.Store(&snapshot{status: status, decision: decision, reading: current, warnings: warnings})
	if !current.replayed {
		status = status.Clone()
		status.History = nil // These moves are no news.
	}
	l.changes.Update(status, lead != nil, l.stopping) // a node that stops has nothing more to notify of
}

// collectWarnings returns the warnings that this node has about itself, and has got from the other members.
func (n *Node) collectWarnings() []view.Finding {
	return slices.Concat(n.Members.Warnings.Current(), n.ownWarnings())
}

// answerFromLastStep answers the waiting calls of Status if a new step would show them nothing but a later time. It
// reports whether they need that step.
func (l *loop) answerFromLastStep() (needsStep bool) {
	// The calls are taken first, so that none is newer than the comparison.
	if l.statusRequests.take() && !l.isLastStepCurrent() {
		return true
	}
	l.statusRequests.answerTaken()
	return false
}

// isLastStepCurrent reports whether the last step is recent, and nothing has happened since.
func (l *loop) isLastStepCurrent() bool {
	last := l.published.Load()
	reuseTime := time.Duration(len(last.decision.Addresses)/addressesPerReuse) * stepReuseTime
	hasNews := len(l.wake)+len(l.calls)+len(l.raftObservations) > 0
	if hasNews || time.Since(last.reading.now) >= reuseTime {
		return false
	}
	before, now := last.reading, l.readRaft()
	hasSameLeader := now.role == before.role && now.term == before.term && now.leaderID == before.leaderID
	hasSameLog := now.commitIndex == before.commitIndex && slices.Equal(now.servers, before.servers)
	// These two end by time alone, and with them the state MASTER.
	hasSameContact := now.hasRecentLeader() == before.hasRecentLeader()
	hasLostLease := l.lead != nil && !l.hasMajority(now, l.lead.term, l.lead.since)
	return hasSameLeader && hasSameLog && hasSameContact && !hasLostLease &&
		slices.EqualFunc(l.collectWarnings(), last.warnings, hasSameText)
}

func hasSameText(first, second view.Finding) bool { return first.Text == second.Text }

// Status returns the cluster as this node sees it. While the loop runs, the status shows what the caller has just
// changed: it comes from a step that began after the call or, at a large site, from a recent step after which nothing
// has happened. It may be called at any time, but not on the loop.
func (n *Node) Status() *diagnosis.Facts {
	if n.running.Load() {
		answered := n.statusRequests.add()
		wakeup.Send(n.statusWanted)
		select {
		case <-answered:
		case <-n.stopped:
		case <-time.After(statusTimeout):
		}
	}
	snap := n.published.Load()
	status := snap.status.Clone()
	if status.LeaderID != "" { // Without a leader, the reports in the log are out of date.
		// The loop does not need the table.
		status.Backends = diagnosis.NewBackendTable(snap.decision.ListBackendsInUse())
	}
	return status
}

// LastStatus is a cheap Status for frequent looks. It comes from the loop's last step, and has no Backends.
func (n *Node) LastStatus() *diagnosis.Facts { return n.published.Load().status.Clone() }

// statusRequests are the calls of Status that wait for the loop. One step answers them all.
type statusRequests struct {
	mu       sync.Mutex
	answered chan struct{} // nil while no call waits

	taken []chan struct{} // belongs to the loop
}

// add returns a channel that is closed when the published status is current.
func (r *statusRequests) add() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answered == nil {
		r.answered = make(chan struct{})
	}
	return r.answered
}

// take sets the waiting calls aside for answerTaken, and reports whether that has any to answer.
func (r *statusRequests) take() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answered != nil {
		r.taken = append(r.taken, r.answered)
		r.answered = nil
	}
	return len(r.taken) > 0
}

// answerTaken ends the wait of the calls that were taken.
func (r *statusRequests) answerTaken() {
	for _, answered := range r.taken {
		close(answered)
	}
	r.taken = nil
}
