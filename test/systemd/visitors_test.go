//go:build machines

package systemd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// pages is where a daemon serves its status page and its metrics unless it is told otherwise.
const pages = "127.0.0.1:7401"

// visitors are the clients that a daemon always has besides Prometheus: an open status page, and connections without a whole
// request, as browsers and load balancers leave them.
type visitors struct {
	namespace string      // the file of the machine's network namespace
	page      atomic.Bool // the page is open and shows the cluster's state
}

// visit connects the visitors to the daemon of m. They come again whenever a connection ends, until the machine does.
func (m *machine) visit() {
	v := &visitors{namespace: fmt.Sprintf("/proc/%d/ns/net", m.systemd.PID())}
	m.visitors.Store(v)
	for _, visit := range []func(context.Context) error{v.watch, v.send(""), v.send("GET / HT")} {
		m.goes.Go(func() {
			ctx := m.t.Context()
			for ctx.Err() == nil && !errors.Is(visit(ctx), os.ErrNotExist) {
				select {
				case <-ctx.Done():
				case <-time.After(200 * time.Millisecond):
				}
			}
		})
	}
}

// watch keeps the status page open.
func (v *visitors) watch(ctx context.Context) error {
	defer v.page.Store(false)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+pages+"/events", nil)
	if err != nil {
		return err
	}
	resp, err := (&http.Transport{DialContext: v.dial}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		v.page.Store(true)
	}
	return lines.Err()
}

// send returns a visit that sends text, and then nothing until the daemon ends the connection.
func (v *visitors) send(text string) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := v.dial(ctx, "tcp", pages)
		if err != nil {
			return err
		}
		defer context.AfterFunc(ctx, func() { _ = c.Close() })()
		defer c.Close()
		if _, err = io.WriteString(c, text); err == nil {
			_, err = io.Copy(io.Discard, c)
		}
		return err
	}
}

// dial connects from within the machine. A socket stays in the network namespace in which it was made.
func (v *visitors) dial(ctx context.Context, network, address string) (net.Conn, error) {
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer own.Close()
	machine, err := os.Open(v.namespace)
	if err != nil {
		return nil, err
	}
	defer machine.Close()
	runtime.LockOSThread() // a thread that does not find back ends with the goroutine
	if err := unix.Setns(int(machine.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	c, err := (&net.Dialer{Timeout: waitLimit}).DialContext(ctx, network, address)
	if back := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); back != nil {
		return nil, errors.Join(err, back)
	}
	runtime.UnlockOSThread()
	return c, err
}
