package haproxycfg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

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
		pid, err := queryPID(ctx, socket)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded): // The new worker has the socket, but does not serve yet.
			return fmt.Errorf("HAProxy does not answer at %s", socket)
		case slices.Contains(old, pid):
			return errors.New("HAProxy's new process has not taken over")
		case pid != "":
			return nil
		}
	}
	return nil
}

var pidLine = regexp.MustCompile(`(?m)^Pid: (\d+)$`)

// maxInfoBytes limits the answer to `show info`, which is far shorter.
const maxInfoBytes = 64 << 10

// queryPID returns the ID of the process that answers at a stats socket, or "" if the answer has none.
func queryPID(ctx context.Context, socket string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second)) // It fails only for a closed connection.
	if _, err := io.WriteString(conn, "show info\n"); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(io.LimitReader(conn, maxInfoBytes))
	if m := pidLine.FindSubmatch(answer); m != nil {
		return string(m[1]), nil
	}
	return "", err
}
