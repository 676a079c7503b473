package lab

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/lab/checker"
	"github.com/buoy-lb/buoy/test/lab/wire"
)

// Usually the client is impatient, to measure an outage precisely.
const (
	requestEvery   = 5 * time.Millisecond
	requestTimeout = 250 * time.Millisecond
)

// SiteName is the name for which the client asks.
const SiteName = "www.example.com"

// The client uses its ports in turn. If it used one again soon, a router that translates the address would send the connection to
// where it has sent the last one from that port. Single connections and the steady requests each have a range of their own. The
// kernel chooses among the ports below them.
const (
	firstSinglePort = 10000
	firstSteadyPort = 25000
	lastPort        = 65535
)

// steadyRequests counts the steady requests of this process, so that a client does not reuse the ports of the one before it.
var steadyRequests atomic.Int64

// Client asks for the site from the internet. Its methods are safe for concurrent use, except for Start.
type Client struct {
	// Target is the address and the port to connect to, and Timeout how long a request may take. Both may be changed before the
	// first request.
	Target  netip.AddrPort
	Timeout time.Duration

	world       *World
	process     *sandbox.Process
	connections atomic.Int32 // counts the single connections
}

// newClient returns the client on the host Internet.
func (w *World) newClient() (*Client, error) {
	c := &Client{Target: netip.AddrPortFrom(FloatingIP, 80), Timeout: requestTimeout, world: w}
	return c, w.Internet.Sysctl("net.ipv4.ip_local_port_range", fmt.Sprint("1024 ", firstSinglePort-1))
}

// Start sends a request on a new connection at every interval, and adds each to the world's record.
func (c *Client) Start(interval time.Duration) error {
	read, write, err := os.Pipe()
	if err != nil {
		return err
	}
	// A process of its own needs no change of the namespace for each connection.
	w := c.world
	cmd := exec.Command(w.opts.Self, "client", c.Target.String(), interval.String(), c.Timeout.String())
	cmd.Stdout, cmd.Stderr = write, os.Stderr
	c.process, err = sandbox.StartProcess(cmd, c.enterInternet)
	write.Close() // the child has its own
	w.OnClose(c.process.Kill)
	w.running.Go(func() {
		defer read.Close()
		lines := json.NewDecoder(bufio.NewReaderSize(read, 1<<16))
		for {
			var q checker.Request
			if lines.Decode(&q) != nil {
				return // the client has ended
			}
			w.Record.AddRequest(q)
		}
	})
	return err
}

// enterInternet prepares the thread that starts the client. The client keeps the lab's real-time priority, because a delayed client
// would see outages that do not exist. In a light world it runs like a daemon: many such clients could keep the daemons waiting.
func (c *Client) enterInternet() error {
	if c.world.opts.Light {
		if err := leaveRealTime(inheritNice(-10)); err != nil {
			return err
		}
	}
	return c.world.Internet.Enter()
}

// RunClient is the process that Client.Start starts. It sends a request at every interval, whether or not the ones before have been
// answered, until ctx ends. It writes a JSON line about each to out.
func RunClient(ctx context.Context, out io.Writer, target, interval, timeout string) error {
	every, intervalErr := time.ParseDuration(interval)
	patience, timeoutErr := time.ParseDuration(timeout)
	if err := errors.Join(intervalErr, timeoutErr); err != nil {
		return err
	}
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	lines := json.NewEncoder(out)
	sendRequests(running, target, every, patience, func(q checker.Request) {
		if err := lines.Encode(q); err != nil {
			stop(err) // the lab has gone
		}
	})
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(running)
}

// MeasureOutage runs the usual client in this process until ctx ends. It returns the longest outage in milliseconds, or nil if
// the last request has failed.
func MeasureOutage(ctx context.Context, target string) *float64 {
	var requests []checker.Request
	sendRequests(ctx, target, requestEvery, requestTimeout, func(q checker.Request) { requests = append(requests, q) })
	slices.SortFunc(requests, func(a, b checker.Request) int { return cmp.Compare(a.Begun, b.Begun) })
	gap, _, _ := outage(requests, 0)
	return gap
}

// sendRequests sends a request at every interval until ctx ends. It calls record for one finished request at a time.
func sendRequests(ctx context.Context, target string, interval, timeout time.Duration, record func(checker.Request)) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	defer wg.Wait()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for ctx.Err() == nil {
		port := firstSteadyPort + int(steadyRequests.Add(1))%(lastPort-firstSteadyPort)
		wg.Go(func() {
			q := request(context.Background(), "/", timeout, func(ctx context.Context) (net.Conn, error) {
				return fromPort(port).DialContext(ctx, "tcp", target)
			})
			mu.Lock()
			defer mu.Unlock()
			record(q)
		})
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// Request asks for a path once, on a new connection. It is not recorded.
func (c *Client) Request(ctx context.Context, path string, timeout time.Duration) checker.Request {
	return request(ctx, path, timeout, c.Dial)
}

// Dial opens a single connection to the site.
func (c *Client) Dial(ctx context.Context) (net.Conn, error) {
	port := firstSinglePort + int(c.connections.Add(1))%(firstSteadyPort-firstSinglePort)
	return dial(ctx, c.world.Internet, fromPort(port), c.Target.String())
}

func fromPort(port int) *net.Dialer { return &net.Dialer{LocalAddr: &net.TCPAddr{Port: port}} }

// dial connects from a host.
func dial(ctx context.Context, from *wire.Host, dialer *net.Dialer, address string) (conn net.Conn, err error) {
	err = from.Do(func() (err error) {
		conn, err = dialer.DialContext(ctx, "tcp", address)
		return err
	})
	return conn, err
}

// request connects, and asks for a path once.
func request(ctx context.Context, path string, timeout time.Duration, connect func(context.Context) (net.Conn, error)) checker.Request {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	begun := clock.Boottime()
	conn, err := connect(ctx)
	if err != nil {
		return describeRequest(begun, "", err)
	}
	defer conn.Close()
	by, err := get(ctx, conn, path, "close")
	return describeRequest(begun, by, err)
}

// RequestAgain asks for the first page on an open connection, and leaves the connection open.
func RequestAgain(ctx context.Context, conn net.Conn, timeout time.Duration) checker.Request {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	begun := clock.Boottime()
	by, err := get(ctx, conn, "/", "keep-alive")
	return describeRequest(begun, by, err)
}

// describeRequest returns the record of a request that has just ended.
func describeRequest(begun time.Duration, by string, err error) checker.Request {
	q := checker.Request{Begun: begun, Ended: clock.Boottime(), By: by, OK: err == nil}
	if err != nil {
		q.Error = err.Error()
	}
	return q
}

// get sends a request, and returns the name of the balancer that has answered with the status 200.
func get(ctx context.Context, conn net.Conn, path, connection string) (by string, err error) {
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: %s\r\n\r\n", path, SiteName, connection); err != nil {
		return "", err
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return "", err
	}
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("answered %s", resp.Status)
	}
	return resp.Header.Get("X-Served-By"), nil
}

// awaitCalm waits until the client is served and nothing is left of what failed before.
func (c *Client) awaitCalm(ctx context.Context) error {
	if err := c.awaitServed(ctx); err != nil {
		return err
	}
	return sandbox.Poll(ctx, "requests not to fail any more", func(context.Context) error {
		if _, failed := c.world.Record.newest(); clock.Boottime()-failed < c.Timeout+50*time.Millisecond {
			return errors.New("one has just failed")
		}
		return nil
	})
}

// awaitServed waits until a request that begins from now on is served.
func (c *Client) awaitServed(ctx context.Context) error {
	from := clock.Boottime()
	return sandbox.Poll(ctx, "the client to be served", func(context.Context) error {
		if !c.process.Running() {
			return errors.New("the client has ended")
		}
		if served, _ := c.world.Record.newest(); served < from {
			return errors.New("no answer yet")
		}
		return nil
	})
}
