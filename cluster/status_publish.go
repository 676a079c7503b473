package cluster

import (
	"maps"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
)

// statusTimeout is how long Status waits for the loop. After that it returns the status of the last step.
const statusTimeout = 250 * time.Millisecond

// snapshot is the result of one step of the loop. Nobody changes it.
type snapshot struct {
	status   *diagnosis.Facts
	decision placement.Decision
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
	builder.findings = append(l.unfinishedElectionFindings(current.now), builder.findings...)
	status := builder.build()
	l.noteRedHolders(status, current.now)
	l.published.Store(&snapshot{status: status, decision: decision})
	if !current.replayed {
		status = status.Clone()
		status.History = nil // These moves are no news.
	}
	l.changes.Update(status, lead != nil, l.stopping) // a node that stops has nothing more to notify of
}

// Status returns the cluster as this node sees it. While the loop runs, the status comes from a step that began after
// the call, so it shows what the caller has just changed. It may be called at any time, but not on the loop.
func (n *Node) Status() *diagnosis.Facts {
	if n.running.Load() {
		answered := n.statusRequests.add()
		n.wakeUp()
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

// statusRequests are the calls of Status that wait for the next step. One step answers them all.
type statusRequests struct {
	mu       sync.Mutex
	answered chan struct{} // nil while no call waits
}

// add returns a channel that is closed when the next step has ended.
func (r *statusRequests) add() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answered == nil {
		r.answered = make(chan struct{})
	}
	return r.answered
}

// take removes the waiting calls, and returns the function that answers them.
func (r *statusRequests) take() (answer func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	answered := r.answered
	r.answered = nil
	return func() {
		if answered != nil {
			close(answered)
		}
	}
}
