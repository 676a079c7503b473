package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

// The interval and the timeout are short, so that outages are measured precisely.
const (
	requestInterval = 10 * time.Millisecond
	requestTimeout  = 250 * time.Millisecond
)

// Client plays a user of the service: it sends one request after another, each over a new connection. It is safe for
// concurrent use.
type Client struct {
	url    string
	client *http.Client

	mu          sync.Mutex
	outage      Outage
	lastSuccess time.Time // when the last successful request began
	downSince   time.Time // equals lastSuccess while requests fail, and is zero otherwise
}

// Outage says how the service worked for its users over some time.
type Outage struct {
	Requests int
	Failed   int
	// Down is the time without service: from the last successful request to the next one, summed over all outages that
	// have ended.
	Down time.Duration
	// LastError is the error of the last failed request, or nil if no request failed.
	LastError error
}

// NewClient returns a client of the floating IP. Run starts it.
func (c *Cluster) NewClient() *Client {
	return &Client{url: c.URL, client: &http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{DisableKeepAlives: true},
	}}
}

// Run sends requests until ctx ends.
func (c *Client) Run(ctx context.Context) {
	tick := time.NewTicker(requestInterval)
	defer tick.Stop()
	for {
		begun := time.Now()
		err := c.sendRequest(ctx)
		if ctx.Err() != nil {
			return
		}
		c.recordResult(begun, err)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (c *Client) sendRequest(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("answered %s", resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// recordResult counts a request that began at begun. The first success after failures adds the outage to the downtime.
func (c *Client) recordResult(begun time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outage.Requests++
	if err != nil {
		c.outage.Failed++
		c.outage.LastError = err
		if c.downSince.IsZero() {
			c.downSince = c.lastSuccess
		}
		return
	}
	if !c.downSince.IsZero() {
		c.outage.Down += begun.Sub(c.downSince)
		c.downSince = time.Time{}
	}
	c.lastSuccess = begun
}

// Reset returns the counts since the previous Reset, and starts new counts.
func (c *Client) Reset() Outage {
	c.mu.Lock()
	defer c.mu.Unlock()
	o := c.outage
	c.outage = Outage{}
	return o
}

// WaitServed waits until a request that began after this call has succeeded.
func (c *Client) WaitServed(ctx context.Context) error {
	begun := time.Now()
	return Poll(ctx, "a request to be served", func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.lastSuccess.After(begun) {
			return nil
		}
		if c.outage.LastError == nil {
			return errors.New("no answer yet")
		}
		return c.outage.LastError
	})
}
