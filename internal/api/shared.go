package api

import (
	"context"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/processors"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file decides when the node is asked for its state, so that many readers cost little more than one.

const (
	// refreshInterval is how long a snapshot serves the readers that need not see the latest change.
	refreshInterval = 500 * time.Millisecond
	// Two queries of one source begin at least minQueryInterval apart, plus queryIntervalPerAddress for each address.
	// A query and its answers take time for each address, and may cost a step of the loop.
	minQueryInterval        = 10 * time.Millisecond
	queryIntervalPerAddress = 250 * time.Microsecond
	// manyAddresses is the number of addresses from which the work for readers takes milliseconds.
	manyAddresses = 32
)

// sharedViewer is a Viewer with the snapshots that all its readers share.
type sharedViewer struct {
	Viewer
	size *siteSize
	// own has the node's own view, and current the leader's. Their snapshots are taken after the request has come, so
	// they show what a command has just changed, on whichever member.
	own, current *source
	// recent has the leader's view too, for readers that ask again and again.
	recent *source
	// recentOwn has the node's own view, for the metrics of a large site.
	recentOwn *source
}

// Share returns a Viewer whose handlers share their snapshots and answers. Otherwise each handler has its own.
func Share(viewer Viewer) Viewer { return share(viewer) }

func share(viewer Viewer) *sharedViewer {
	if shared, isShared := viewer.(*sharedViewer); isShared {
		return shared
	}
	size := new(siteSize)
	ownView := func(context.Context) view.Diagnosis { return viewer.View() }
	shared := &sharedViewer{
		Viewer:    viewer,
		size:      size,
		own:       &source{viewer: viewer, size: size, ask: ownView},
		current:   &source{viewer: viewer, size: size, ask: viewer.Status},
		recent:    &source{viewer: viewer, size: size, ask: viewer.Status, lifetime: refreshInterval},
		recentOwn: &source{viewer: viewer, size: size, ask: ownView, lifetime: refreshInterval},
	}
	// A command such as `buoy transfer` waits for its effect. What it has seen must not be missing from later answers.
	shared.current.onChange = shared.expireRecent
	return shared
}

// chooseMetricsSource returns the source for a scrape. Only at a large site do the metrics cost enough to be kept.
func (v *sharedViewer) chooseMetricsSource() *source {
	if v.size.isLarge() {
		return v.recentOwn
	}
	return v.own
}

// expireAfter returns a handler that runs a command, and then drops the recent snapshots, which may lack its effect.
func (v *sharedViewer) expireAfter(command http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		command(w, r) // The server sends a short answer only when the handler has returned.
		v.expireRecent()
	}
}

func (v *sharedViewer) expireRecent() {
	v.recent.expire()
	v.recentOwn.expire()
}

// siteSize has the number of addresses in the last snapshot.
type siteSize struct{ addresses atomic.Int64 }

func (s *siteSize) isLarge() bool { return s.addresses.Load() >= manyAddresses }

// queryInterval returns the least time between the beginnings of two queries.
func (s *siteSize) queryInterval() time.Duration {
	return minQueryInterval + time.Duration(s.addresses.Load())*queryIntervalPerAddress
}

// borrowProcessor keeps long work for readers off the processor of the loop and the renewals, until giveBack is called.
// At a small site it does nothing, because each change of the processors stops all goroutines for a moment.
func (s *siteSize) borrowProcessor() (giveBack func()) {
	if !s.isLarge() {
		return func() {}
	}
	return processors.Borrow()
}

// source takes snapshots, but only if there is a reader. All readers that wait for the next snapshot share it.
type source struct {
	viewer Viewer
	size   *siteSize
	ask    func(context.Context) view.Diagnosis
	// lifetime is how long a snapshot serves readers that have come after its query has begun. It may be zero.
	lifetime time.Duration
	// onChange, unless nil, is called if a snapshot differs from the last in more than the time.
	onChange func()

	mu sync.Mutex
	// open is the query that serves a reader who comes now, or nil. If closesAt is not zero, it does so until then.
	open     *query
	closesAt time.Time
	// lastBeganAt is when the last query has begun.
	lastBeganAt time.Time

	last atomic.Pointer[snapshot]
}

// query is one request to the node. result is set when done is closed.
type query struct {
	done   chan struct{}
	result *snapshot
}

// getSnapshot returns the snapshot for a reader who comes now.
func (s *source) getSnapshot(ctx context.Context) *snapshot {
	s.mu.Lock()
	isFirst := s.open == nil || (!s.closesAt.IsZero() && !time.Now().Before(s.closesAt))
	if isFirst {
		s.open, s.closesAt = &query{done: make(chan struct{})}, time.Time{}
	}
	joined, beginsAt := s.open, s.lastBeganAt.Add(s.size.queryInterval())
	s.mu.Unlock()
	if isFirst {
		// Other readers get the same snapshot, so the end of this request must not cancel the query.
		s.runQuery(context.WithoutCancel(ctx), joined, beginsAt)
	}
	<-joined.done // The Viewer's methods return soon.
	return joined.result
}

// runQuery takes the snapshot of q, not before beginsAt. It does not wait for the end of the last query, because that
// may be waiting for a silent member, and a command would not wait twice as long.
func (s *source) runQuery(ctx context.Context, q *query, beginsAt time.Time) {
	defer close(q.done)
	if wait := time.Until(beginsAt); wait > 0 {
		_ = clock.Sleep(ctx, wait) // ctx does not end.
	}
	s.mu.Lock()
	s.lastBeganAt = time.Now()
	if s.lifetime == 0 {
		s.open = nil
	}
	s.mu.Unlock()
	defer s.startLifetime(q)

	defer s.size.borrowProcessor()()
	status := s.ask(ctx)
	s.size.addresses.Store(int64(len(status.Addresses)))
	q.result = newSnapshot(ctx, s.viewer, s.size, status)
	last := s.last.Load()
	if s.size.isLarge() { // Such a node often answers several queries from one step of its loop.
		q.result.adoptStatusAnswer(last)
	}
	if s.onChange != nil && (last == nil || !reflect.DeepEqual(last.ForComparison(), status.ForComparison())) {
		s.onChange()
	}
	s.last.Store(q.result)
}

// startLifetime notes that q has ended.
func (s *source) startLifetime(q *query) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == q {
		s.closesAt = time.Now().Add(s.lifetime)
	}
}

// expire makes the next reader get a new snapshot.
func (s *source) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = nil
}
