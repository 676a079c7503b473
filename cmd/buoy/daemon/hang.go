package daemon

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// loopCheckInterval is the time between two checks of the node's loop, which takes a step at least as often.
	loopCheckInterval = time.Second
	// maxMissedChecks is after how many checks in a row without a step the loop counts as hung.
	maxMissedChecks = 10
	// maxStacksSize limits the stacks that a hung daemon logs, in bytes.
	maxStacksSize = 1 << 20
)

// errHung ends a daemon whose main loop hangs. Its exit status is that of cluster.ErrCannotCommit.
var errHung = fmt.Errorf("the main loop has hung for %v, so %w",
	maxMissedChecks*loopCheckInterval, cluster.ErrCannotCommit)

// awaitHang returns true as soon as the node's loop hangs, and false when ctx ends. progress is cluster.Node.Progress.
// awaitHang counts checks and not time, because a pause of the whole process stops both the loop and the checks.
//
// stopping ends when the node is told to stop. stopTimeout then limits what the node does after its loop has ended.
func awaitHang(ctx, stopping context.Context, progress func() (steps uint64, hasEnded bool)) bool {
	lastSteps, _ := progress()
	for missed := 0; missed < maxMissedChecks; {
		if clock.Sleep(ctx, clock.UntilNext(loopCheckInterval)) != nil {
			return false
		}
		switch steps, hasEnded := progress(); {
		case hasEnded && stopping.Err() != nil:
			return false
		case steps == lastSteps:
			missed++
		default:
			lastSteps, missed = steps, 0
		}
	}
	return true
}

// writeStacks writes the stacks of all goroutines to lines, so that a bug report shows where the loop hangs. It does
// not use the logger, because the loop may hold the logger's lock.
func writeStacks(lines io.Writer) {
	stacks := make([]byte, maxStacksSize)
	_, _ = ForJournal(lines).Write(stacks[:runtime.Stack(stacks, true)]) // A LogQueue neither fails nor blocks.
}
