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
	// bridgeServeTimeout is how long the report of a balancer's fault waits for the bridge to serve the clients. On a busy
	// machine the bridge needs that long.
	bridgeServeTimeout = 500 * time.Millisecond
	// bridgePollInterval is how often the bridge's state is read during that wait.
	bridgePollInterval = 2 * time.Millisecond
	// bridgeReadyWindow is how long after it was last ready the bridge is still expected to serve.
	bridgeReadyWindow = 10 * time.Second
)

// bridgeState holds what `buoy bridge` on this machine has reported. It is safe for concurrent use.
type bridgeState struct {
	mu      sync.Mutex
	last    *fsm.Bridge // the newest report; nil if no bridge runs
	readyAt time.Time   // when the bridge last reported that it was ready

	worked     bool   // the bridge has been ready at some time, perhaps under an earlier daemon
	markWorked func() // records in the data directory that the bridge has worked
}

// persistIn reads from dir whether the bridge has ever worked, and makes b record there when the bridge first works.
func (b *bridgeState) persistIn(dir *datadir.Dir, log hclog.Logger) {
	b.worked = dir.BridgeHasWorked()
	b.markWorked = func() {
		if err := dir.MarkBridgeWorked(); err != nil {
			log.Warn("the next daemon will not know that the bridge has worked", "error", err)
		}
	}
}

// fillHasWorked sets r.HasWorked. If r is the first report of a ready bridge, it records that fact in the data directory.
func (b *bridgeState) fillHasWorked(r *fsm.Bridge) {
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
func (b *bridgeState) hasWorked() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.worked
}

// setReport stores the bridge's newest report. r is nil if the bridge has ended.
func (b *bridgeState) setReport(r *fsm.Bridge) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.last = r
	if r != nil && r.Ready {
		b.readyAt = time.Now()
	}
}

// lastReport returns the bridge's newest report, or nil if no bridge runs.
func (b *bridgeState) lastReport() *fsm.Bridge {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}

// waitUntilServing waits until the bridge serves the clients of a balancer that has just failed, so that the leader
// learns of the fault and of the bridge together. It does not wait for a bridge that was not ready recently, has no
// target or has ended.
func (b *bridgeState) waitUntilServing(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bridgeServeTimeout)
	defer cancel()
	for b.isAboutToServe() {
		if clock.Sleep(ctx, bridgePollInterval) != nil {
			return
		}
	}
}

// isAboutToServe reports whether the bridge does not serve clients yet, but probably will.
func (b *bridgeState) isAboutToServe() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last != nil && !b.last.Serving && b.last.Target != "" && time.Since(b.readyAt) < bridgeReadyWindow
}
