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

// starting reports whether the process is a master that reads its file, as a reload was just before: it loses signals.
func (r *Running) starting() bool {
	var caught, blocked uint64
	p := proc.Of(r.PID)
	_, _ = fmt.Sscanf(p.Status("SigCgt")+" "+p.Status("SigBlk"), "%x %x", &caught, &blocked) // 0 if it has ended
	return len(r.workers()) > 0 && caught&^blocked&(1<<(unix.SIGUSR2-1)) == 0
}

// workers returns the processes that a master has started.
func (r *Running) workers() []string {
	return strings.Fields(proc.Of(r.PID).Read(fmt.Sprintf("task/%d/children", r.PID)))
}

// verifyNewWorker returns an error unless a new worker has taken over from the old ones. That it exists is not enough: since
// HAProxy 3.1 it reads the file only then, and may still refuse it. Until it serves, an old worker answers at the stats
// sockets.
func (r *Running) verifyNewWorker(ctx context.Context, old, sockets []string) error {
	if len(old) == 0 { // Without a master, the process cannot be followed.
		return nil
	}
	if !slices.ContainsFunc(r.workers(), func(pid string) bool { return !slices.Contains(old, pid) }) {
		return errors.New("HAProxy has started no new process")
	}
	for _, socket := range sockets {
		pid, err := askPID(ctx, socket)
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

// maxInfo is far more bytes than the answer to `show info` has.
const maxInfo = 64 << 10

// askPID returns the ID of the process that answers at a stats socket; "" if it does not say.
func askPID(ctx context.Context, socket string) (string, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second)) // It fails only for a closed connection.
	if _, err := io.WriteString(conn, "show info\n"); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(io.LimitReader(conn, maxInfo))
	if m := pidLine.FindSubmatch(answer); m != nil {
		return string(m[1]), nil
	}
	return "", err
}
