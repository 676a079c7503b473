package haproxycfg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/proc"
)

// isMasterStarting reports whether the process is a master that is still reading its file after a reload. Such a master
// would lose the signal for the next reload.
func (r *Running) isMasterStarting() bool {
	var caught, blocked uint64
	p := proc.Of(r.PID)
	// Both stay 0 if the process has ended.
	_, _ = fmt.Sscanf(p.Status("SigCgt")+" "+p.Status("SigBlk"), "%x %x", &caught, &blocked)
	return len(r.listWorkers()) > 0 && caught&^blocked&(1<<(unix.SIGUSR2-1)) == 0
}

// listWorkers returns the IDs of the processes that the master has started.
func (r *Running) listWorkers() []string {
	return strings.Fields(proc.Of(r.PID).Read(fmt.Sprintf("task/%d/children", r.PID)))
}

// checkNewWorker returns an error unless a new worker has taken over from the old workers. It is not enough that the worker
// exists: since HAProxy 3.1, the worker reads the file after it has started, and may still refuse it. Until the new worker
// serves, an old worker answers at the stats sockets.
func (r *Running) checkNewWorker(ctx context.Context, old, sockets []string) error {
	if len(old) == 0 { // Without a master, the process cannot be followed.
		return nil
	}
	if !slices.ContainsFunc(r.listWorkers(), func(pid string) bool { return !slices.Contains(old, pid) }) {
		return errors.New("HAProxy has started no new process")
	}
	for _, socket := range sockets {
		limit, cancel := context.WithTimeout(ctx, time.Second)
		pid, _ := healthcheck.QueryPID(limit, socket)
		hasTimedOut := limit.Err() != nil
		cancel()
		switch {
		case slices.Contains(old, strconv.Itoa(pid)):
			return errors.New("HAProxy's new process has not taken over")
		case pid != 0:
			return nil
		case hasTimedOut: // The new worker has the socket, but does not serve yet.
			return fmt.Errorf("HAProxy does not answer at %s", socket)
		}
	}
	return nil
}
