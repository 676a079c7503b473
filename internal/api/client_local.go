package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// Local is a client of the daemon on this machine, through its unix socket.
type Local struct {
	remote
	Absent error // if not nil, it replaces the error for a socket that does not exist
}

// NewLocal returns a client of the daemon at socket. It connects with the first call.
func NewLocal(socket string) *Local {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	l := &Local{}
	l.remote = remote{client: client, url: "http://localhost", host: "localhost", local: true, explain: func(err error) error {
		if l.Absent != nil && errors.Is(err, fs.ErrNotExist) {
			return l.Absent
		}
		return explainLocalError(socket, err)
	}}
	return l
}

// Status returns the state of the cluster.
func (l *Local) Status(ctx context.Context) (view.Status, error) {
	return getJSON[view.Status](ctx, l.remote, "/status", quickTimeout)
}

// RecentStatus is Status for a caller that asks again and again. The result may be half a second old, and costs the
// daemon and its leader less.
func (l *Local) RecentStatus(ctx context.Context) (view.Status, error) {
	return getJSON[view.Status](ctx, l.remote, "/status?"+recentParameter, quickTimeout)
}

// History returns the past moves of the floating IPs, oldest first.
func (l *Local) History(ctx context.Context) ([]view.Transition, error) {
	return getJSON[[]view.Transition](ctx, l.remote, "/history", quickTimeout)
}

// Timeline returns the past moves with their causes, and the past faults.
func (l *Local) Timeline(ctx context.Context) (view.Timeline, error) {
	return getJSON[view.Timeline](ctx, l.remote, "/timeline", 2*quickTimeout)
}

// Leader returns the leader. The error is an *fsm.NotLeaderError if none is known.
func (l *Local) Leader(ctx context.Context) (view.Leader, error) {
	return getJSON[view.Leader](ctx, l.remote, "/leader", quickTimeout)
}

// Do has the cluster carry out r. to is the member that takes over after a transfer. If r is refused, nothing has changed
// and the error is an *fsm.RefusedError.
func (l *Local) Do(ctx context.Context, r fsm.Request) (to string, err error) {
	return l.sendClusterRequest(ctx, "", r, 2*timeoutMargin) // the daemon may have to forward it to the leader
}

// Init makes the daemon the first member of a new cluster, and returns notes about the machines that have the addresses.
// The error is an *fsm.RefusedError if it is a member already or, without takeOver, if another cluster has an address.
// With paused the cluster begins with a pause, before its first write to the cloud.
func (l *Local) Init(ctx context.Context, takeOver, paused bool) (notes []string, err error) {
	answer, err := postJSON[initAnswer](ctx, l.remote, "/init", initRequest{takeOver, paused}, initTimeout+timeoutMargin)
	return answer.Notes, err
}

// Reload applies the daemon's configuration on disk and returns the changes. If the daemon refuses it,
// nothing changes and the error is an *fsm.RefusedError.
func (l *Local) Reload(ctx context.Context) (changed []string, err error) {
	answer, err := postJSON[reloadAnswer](ctx, l.remote, "/reload", nil, reloadTimeout+timeoutMargin)
	return answer.Changed, err
}

// Join makes the daemon a member of the cluster at address, and calls progress with each message of the daemon. With
// replace, the daemon takes the place of the member that has its name. If ctx ends, the daemon gives up as well.
func (l *Local) Join(ctx context.Context, address string, replace bool, progress func(string)) error {
	return l.postWithProgress(ctx, "/join", joinRequest{address, replace}, localJoinTimeout, progress)
}

// Leave removes the daemon from its cluster for good, and calls progress as Join does.
func (l *Local) Leave(ctx context.Context, progress func(string)) error {
	return l.postWithProgress(ctx, "/leave", nil, leaveTimeout, progress)
}

// Bridge sends the daemon each state of the bridge, until ctx or the daemon ends.
func (l *Local) Bridge(ctx context.Context, states <-chan fsm.Bridge) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body, lines := io.Pipe()
	go func() { // The goroutine ends with ctx.
		encoder := json.NewEncoder(lines)
		for {
			select {
			case s := <-states:
				_ = encoder.Encode(s) // fails when the request has ended
			case <-ctx.Done():
				_ = lines.CloseWithError(ctx.Err())
				return
			}
		}
	}()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, l.url+"/bridge", body)
	if err != nil {
		return fmt.Errorf("build the request: %w", err)
	}
	resp, err := l.client.Do(req)
	if err != nil {
		return l.explain(err)
	}
	drainBody(resp)
	return errors.New("the daemon has ended the connection")
}

// postWithProgress sends a request and calls progress with each message of the daemon.
func (l *Local) postWithProgress(ctx context.Context, path string, body any, timeout time.Duration, progress func(string)) error {
	return l.sendRequest(ctx, http.MethodPost, path, body, timeout+timeoutMargin, func(answer io.Reader) error { return readProgress(answer, progress) })
}

// readProgress calls progress for each line of the daemon's answer, and returns the result in the last line.
func readProgress(r io.Reader, progress func(string)) error {
	lines := json.NewDecoder(r)
	for {
		var line progressLine
		err := lines.Decode(&line)
		oneline.CleanFields(&line, oneline.CleanLines)
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return errors.New("the daemon stopped before it was done; see its log, then try again")
		case err != nil:
			return fmt.Errorf("read the daemon's progress: %w", err)
		case line.Error != "":
			return line.toError()
		case line.Done:
			return nil
		default:
			progress(line.Progress)
		}
	}
}

// explainLocalError adds a remedy to the error if the daemon at socket cannot be reached.
func explainLocalError(socket string, err error) error {
	switch {
	case errors.Is(err, errNoAnswer):
		return remedy.Add(fmt.Errorf("the buoy daemon at %s hangs: %w", socket, err), "see its log (journalctl -u buoy)")
	case errors.Is(err, fs.ErrPermission):
		return remedy.Add(fmt.Errorf("no permission to use %s: %w", socket, err), "add yourself to group buoy, or use sudo")
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("no buoy daemon answers at %s: is it running? (systemctl status buoy): %w", socket, err)
	default:
		return err
	}
}
