//go:build machines

package systemd

import (
	"context"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/test/testutil"
)

// clientResult is what a client has noticed: the longest time without an answer, and how many requests have failed.
type clientResult struct {
	gap    time.Duration
	failed int
}

// measureGaps calls do while one client for each of ips sends a request every 10 ms, without waiting for the last answer. A request
// fails if it loses a packet, because its timeout is shorter than the wait for the second SYN.
func measureGaps(t *testing.T, ips []string, do func()) []clientResult {
	t.Helper()
	var addresses []string
	for _, ip := range ips {
		addresses = append(addresses, net.JoinHostPort(ip, "80"))
	}
	return measureGapsAt(t, addresses, do)
}

// measureGapsAt is measureGaps for addresses with ports.
func measureGapsAt(t *testing.T, addresses []string, do func()) []clientResult {
	t.Helper()
	client := http.Client{Timeout: 900 * time.Millisecond, Transport: &http.Transport{DisableKeepAlives: true}}
	ask := func(address string) bool {
		resp, err := client.Get("http://" + address)
		if err == nil {
			resp.Body.Close()
		}
		return err == nil && resp.StatusCode == http.StatusOK
	}
	awaitAnswers := func() {
		for _, address := range addresses {
			testutil.Eventually(t, address+" answers", func() bool { return ask(address) })
		}
	}
	awaitAnswers()
	ctx, stop := context.WithCancel(t.Context())
	var requests sync.WaitGroup
	defer requests.Wait()
	defer stop()
	var mu sync.Mutex
	results := make([]clientResult, len(addresses))
	for i, address := range addresses {
		result, servedAt := &results[i], time.Now()
		askOnce := func() {
			isServed := ask(address)
			mu.Lock()
			defer mu.Unlock()
			result.gap = max(result.gap, time.Since(servedAt))
			if isServed {
				servedAt = time.Now()
			} else {
				result.failed++
			}
		}
		requests.Go(func() {
			for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
				requests.Go(askOnce)
			}
		})
	}
	do()
	time.Sleep(2 * time.Second) // An address that nothing renews would expire in this time.
	awaitAnswers()
	return results
}
