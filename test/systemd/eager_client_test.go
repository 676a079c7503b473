//go:build full

package systemd

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"time"
)

// eagerClient is the client of the lab's benchmarks: it sends a request every 5 ms on a new connection, and waits 250 ms for the
// answer. Unlike a customer, it does not wait for one request before it sends the next, so it measures an outage to 5 ms.
type eagerClient struct {
	end  context.CancelFunc
	done sync.WaitGroup

	mu     sync.Mutex
	served time.Time     // when a request last succeeded
	gap    time.Duration // the longest time between two successes
	moves  int
}

func startEagerClient(t *testing.T, deliver delivery) *eagerClient {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	c := &eagerClient{end: end}
	t.Cleanup(func() { c.stop() })
	client := &http.Client{Timeout: 250 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}}
	at, holder := deliver()
	c.done.Go(func() {
		for tick := time.NewTicker(5 * time.Millisecond); ctx.Err() == nil; <-tick.C {
			if _, via := deliver(); via != holder {
				holder = via
				c.moves++
			}
			c.done.Go(func() { c.ask(client, at) })
		}
	})
	return c
}

func (c *eagerClient) ask(client *http.Client, at string) {
	resp, err := client.Get("http://" + at)
	if err != nil {
		return
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if !c.served.IsZero() {
		c.gap = max(c.gap, now.Sub(c.served))
	}
	c.served = now
}

// stop ends the client. It returns the longest time without an answer, including one that has not ended, and how often the address
// has moved.
func (c *eagerClient) stop() (gap time.Duration, moves int) {
	stopped := time.Now()
	c.end()
	c.done.Wait()
	return max(c.gap, stopped.Sub(c.served)), c.moves
}
