package daemon

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// stopProgressInterval is how often a stopping daemon tells the service manager what it is waiting for.
	stopProgressInterval = time.Second
	// stopExtension is the service manager's new stop timeout after each progress message.
	stopExtension = 10 * time.Second
	// restartQueryTimeout bounds the query whether systemd will start this daemon again.
	restartQueryTimeout = time.Second
)

// runNode runs the node until ctx ends and the node's addresses have moved. stopRequest ends if somebody wants the daemon
// to stop; if only ctx ends, another part has failed. The error is ErrStuck if the node does not stop within stopTimeout.
func (p *parts) runNode(ctx, stopRequest context.Context) error {
	running, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)
	done := make(chan error, 1)
	go func() { done <- p.node.Run(running) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	sdNotify(sd.SdNotifyStopping, p.log)
	if stopRequest.Err() == nil || p.willRestart() {
		stop(cluster.ErrRestart)
	}
	stop(nil)
	stuck := time.After(stopTimeout)
	progress := time.NewTicker(stopProgressInterval)
	defer progress.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-progress.C:
			progress := describeStopProgress(p.node.Status().Status)
			sdNotify(fmt.Sprintf("STATUS=%s\nEXTEND_TIMEOUT_USEC=%d", progress, stopExtension.Microseconds()), p.log)
		case <-stuck:
			return ErrStuck
		}
	}
}

// describeStopProgress returns in words what a stopping node is waiting for.
func describeStopProgress(s view.Status) string {
	var held []string
	for _, a := range s.Addresses {
		if a.Holder == s.Self {
			held = append(held, a.IP.String())
		}
	}
	if len(held) == 0 {
		return "stopping"
	}
	return fmt.Sprintf("stopping: waiting until %s has moved to another member", strings.Join(held, ", "))
}

// willRestart reports whether systemd will start this daemon again after SIGTERM, which it does unless it is stopping the
// unit. If systemd does not answer, as during a shutdown, the result is false.
func (p *parts) willRestart() bool {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return false // systemd has not started this daemon.
	}
	ctx, cancel := context.WithTimeout(context.Background(), restartQueryTimeout)
	defer cancel()
	u, err := queryUnit(ctx, "")
	if err != nil {
		p.log.Info("cannot ask systemd whether this is a restart, so it counts as a stop", "error", err)
		return false
	}
	return u.JobType != "stop"
}
