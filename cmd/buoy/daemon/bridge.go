package daemon

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// bridgeWait is how long a fault of the balancer may wait until the bridge serves its clients. A busy machine needs
	// that long.
	bridgeWait  = 500 * time.Millisecond
	bridgePause = 2 * time.Millisecond
	// bridgeMemory is how long a bridge that was ready is expected to serve.
	bridgeMemory = 10 * time.Second
)

// bridge is what `buoy bridge` on this machine reports. It is safe for concurrent use.
type bridge struct {
	mu    sync.Mutex
	last  *fsm.Bridge // nil: none runs
	ready time.Time   // when it last was

	worked     bool   // it has been ready at some time, perhaps under an earlier daemon
	markWorked func() // stores that
}

// remember makes b keep in dir that the bridge has worked.
func (b *bridge) remember(dir *datadir.Dir, log hclog.Logger) {
	b.worked = dir.BridgeHasWorked()
	b.markWorked = func() {
		if err := dir.MarkBridgeWorked(); err != nil {
			log.Warn("the next daemon will not know that the bridge has worked", "error", err)
		}
	}
}

// addHistory sets r.HasWorked, and records if r is the first report of a bridge that is ready.
func (b *bridge) addHistory(r *fsm.Bridge) {
	b.mu.Lock()
	first := r.Ready && !b.worked
	b.worked = b.worked || r.Ready
	r.HasWorked = b.worked
	b.mu.Unlock()
	if first {
		b.markWorked()
	}
}

// hasWorked reports whether the bridge has ever been ready.
func (b *bridge) hasWorked() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.worked
}

// set stores a report; nil if the bridge has ended.
func (b *bridge) set(r *fsm.Bridge) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.last = r; r != nil && r.Ready {
		b.ready = time.Now()
	}
}

// get returns the last report; nil if no bridge runs.
func (b *bridge) get() *fsm.Bridge {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}

// await waits until the bridge serves the clients of a balancer that has just failed, so that the leader learns both at
// once. It does not wait for a bridge that was not ready lately, has no target or has ended.
func (b *bridge) await(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bridgeWait)
	defer cancel()
	for b.expected() && clock.Sleep(ctx, bridgePause) == nil {
	}
}

// expected reports whether the bridge does not serve clients yet, but probably will.
func (b *bridge) expected() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last != nil && !b.last.Serving && b.last.Target != "" && time.Since(b.ready) < bridgeMemory
}
