//go:build machines

package systemd

import (
	"context"
	"errors"
	"net/http"
	"os/exec"
	"sync"
	"testing"
	"time"
)

// delivery returns where a client's packets for the floating IP arrive now, and through which machine; "": the network finds
// it.
type delivery func() (at, via string)

// pollingClient requests a page from the floating IP every 20 ms, each time over a new connection, and counts failures and moves.
// It changes its route to a new holder only between two requests, because a change would break a request in flight.
type pollingClient struct {
	t      *testing.T
	end    context.CancelFunc
	done   sync.WaitGroup
	asked  int
	server string // who gets its packets or, where only the network knows, who has answered
	moves  int
	errors []string

	served time.Time     // when a request last succeeded
	gap    time.Duration // the longest time between two successes
	failed []failure
}

// failure is a request that has failed.
type failure struct{ began, ended time.Time }

// startPollingClient starts a pollingClient, which runs until it is stopped or the test ends. deliver tells it where the cloud
// routes the floating IP.
func startPollingClient(t *testing.T, deliver delivery) *pollingClient {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	c := &pollingClient{t: t, end: end}
	t.Cleanup(func() { end(); c.done.Wait() })
	at, via := deliver()
	c.route(at, via)
	c.done.Go(func() {
		for tick := time.NewTicker(20 * time.Millisecond); ctx.Err() == nil; <-tick.C {
			at, via := deliver()
			c.route(at, via)
			balancer := c.ask(at)
			if via == "" && balancer != "" {
				c.follow(balancer)
			}
		}
	})
	return c
}

// follow counts the moves from one server to another.
func (c *pollingClient) follow(server string) {
	if c.server != "" && c.server != server {
		c.moves++
	}
	c.server = server
}

// route sends what is for the address through a machine.
func (c *pollingClient) route(at, via string) {
	if via == "" || via == c.server {
		return
	}
	c.follow(via)
	if out, err := exec.Command("ip", "route", "replace", at, "via", via).CombinedOutput(); err != nil {
		c.errors = append(c.errors, string(out))
	}
}

// ask returns the balancer that has answered; "" if none did, or if it does not say its name.
func (c *pollingClient) ask(at string) (balancer string) {
	began := time.Now()
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + at)
	c.asked++
	if err == nil {
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status)
		}
	}
	now := time.Now()
	if err != nil {
		c.errors = append(c.errors, err.Error())
		c.failed = append(c.failed, failure{began, now})
		return ""
	}
	if !c.served.IsZero() {
		c.gap = max(c.gap, now.Sub(c.served))
	}
	c.served = now
	return resp.Header.Get("balancer")
}

// report ends it, and logs how many requests failed.
func (c *pollingClient) report() {
	c.t.Helper()
	c.end()
	c.done.Wait()
	c.t.Logf("%d requests, %d moves, %d failed", c.asked, c.moves, len(c.errors))
	// A dying HAProxy takes a request with it, and the bridge needs some milliseconds.
	if len(c.errors) > 20 {
		c.t.Errorf("%d of %d requests failed: %q", len(c.errors), c.asked, c.errors[:3])
	}
}

// stop stops the client, and returns how often it saw the address move. It fails the test if any request failed.
func (c *pollingClient) stop() (moves int) {
	c.t.Helper()
	c.end()
	c.done.Wait()
	if c.asked == 0 || len(c.errors) > 0 {
		c.t.Errorf("%d of %d requests failed: %q", len(c.errors), c.asked, c.errors)
	}
	c.t.Logf("%d requests, %d moves, %d failed", c.asked, c.moves, len(c.errors))
	return c.moves
}
