//go:build full

package bridge

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

// requests sends a request on a new connection every 5 ms until stop is closed. It returns when the answers came, and how
// many requests failed.
func (s *site) requests(stop <-chan struct{}, timeout time.Duration) (answers []time.Time, failed int) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for tick := time.NewTicker(5 * time.Millisecond); ; {
		select {
		case <-stop:
			all.Wait()
			return answers, failed
		case <-tick.C:
		}
		all.Go(func() {
			err := s.client.Do(func() error { return request(timeout) })
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed++
				return
			}
			answers = append(answers, time.Now())
		})
	}
}

// request sends one request on a new connection.
func request(timeout time.Duration) error {
	c, err := net.DialTimeout("tcp", anchor+":80", timeout)
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(c, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err == nil {
		resp.Body.Close()
	}
	return err
}

// TestFiguresOutage measures the longest time without an answer after each fault. BUOY_ROUNDS is the number of rounds, 10
// by default.
func TestFiguresOutage(t *testing.T) {
	s := newSite(t)
	s.timeout = time.Second
	rounds := 10
	_, _ = fmt.Sscan(os.Getenv("BUOY_ROUNDS"), &rounds)
	for _, f := range s.faults() {
		var outages []time.Duration
		var failures []int
		for range rounds {
			s.waitAnswer(web, "lb1 "+clientIPv4)
			time.Sleep(500 * time.Millisecond)
			stop := make(chan struct{})
			var began time.Time
			go func() {
				defer close(stop)
				time.Sleep(200 * time.Millisecond)
				began = time.Now()
				f.damage()
				time.Sleep(time.Second)
			}()
			answers, failed := s.requests(stop, 300*time.Millisecond)
			outages, failures = append(outages, gap(answers, began)), append(failures, failed)
			f.repair()
		}
		slices.Sort(outages)
		slices.Sort(failures)
		p50 := outages[rounds/2]
		t.Logf("%-18s outage p50 %v, max %v; failed requests p50 %d, max %d", f.name,
			p50.Round(time.Millisecond), outages[rounds-1].Round(time.Millisecond), failures[rounds/2], failures[rounds-1])
		if p50 > f.limit {
			t.Errorf("%s: more than %v", f.name, f.limit)
		}
	}
}

// TestFiguresIdle measures the processor time of a bridge that is off, on the machine that has the address: first without
// clients, then with five a second.
func TestFiguresIdle(t *testing.T) {
	s := newSite(t)
	s.waitAnswer(web, "lb1 "+clientIPv4)
	const seconds = 20
	measure := func(clients string, limit float64) {
		before := s.used(s.bridge.Process.Pid)
		time.Sleep(seconds * time.Second)
		percent := 100 * (s.used(s.bridge.Process.Pid) - before).Seconds() / seconds
		t.Logf("%s: %.2f %% of a core", clients, percent)
		if percent > limit {
			t.Errorf("more than %v %%", limit)
		}
	}
	measure("no client", 0.5)
	go func() {
		_ = s.client.Do(func() error {
			for clock.Sleep(t.Context(), time.Second/5) == nil {
				_ = request(patience)
			}
			return nil
		})
	}()
	measure("5 clients a second", 2)
}

// gap returns the longest time without an answer from since on.
func gap(answers []time.Time, since time.Time) (longest time.Duration) {
	slices.SortFunc(answers, time.Time.Compare)
	for _, at := range answers {
		if at.After(since) {
			longest, since = max(longest, at.Sub(since)), at
		}
	}
	return longest
}

// TestFiguresLoad measures a download of 1 GB and 1,000 new connections a second, through HAProxy and through the
// bridge.
func TestFiguresLoad(t *testing.T) {
	s := newSite(t)
	const size = 1 << 30
	block := make([]byte, 1<<20)
	for _, h := range []string{"lb1", "lb2"} {
		s.serve(s.host(h), "127.0.0.1:8080", func(w http.ResponseWriter, _ *http.Request) {
			for range size / len(block) {
				_, _ = w.Write(block)
			}
		})
	}
	measure := func(path string) {
		began := time.Now()
		conn, err := s.dial(s.client, anchor+":80")
		s.must(err)
		defer conn.Close()
		_, err = io.WriteString(conn, "GET /files HTTP/1.0\r\n\r\n")
		s.must(err)
		n, err := io.Copy(io.Discard, conn)
		if err != nil || n < size {
			t.Errorf("%s: %d bytes, %v", path, n, err)
		}
		t.Logf("%s: %.0f MB/s", path, float64(n)/1e6/time.Since(began).Seconds())
		s.burst(path)
	}
	s.waitAnswer(web, "lb1 "+clientIPv4)
	measure("HAProxy")
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer(web, "lb2 "+clientIPv4)
	measure("the bridge")
}

// burst opens 1,000 new connections a second for 3 s.
func (s *site) burst(path string) {
	const rate, seconds, workers = 1000, 3, 50
	var next, failed atomic.Int64
	times := make([]time.Duration, rate*seconds)
	began := time.Now()
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			_ = s.client.Do(func() error {
				for i := next.Add(1) - 1; i < rate*seconds; i = next.Add(1) - 1 {
					time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / rate)))
					start := time.Now()
					if request(5*time.Second) != nil {
						failed.Add(1)
					}
					times[i] = time.Since(start)
				}
				return nil
			})
		})
	}
	all.Wait()
	slices.Sort(times)
	s.t.Logf("%s: %d connections in %v, %d failed; p50 %v, p99 %v", path, len(times), time.Since(began).Round(time.Millisecond),
		failed.Load(), times[len(times)/2].Round(100*time.Microsecond), times[len(times)*99/100].Round(100*time.Microsecond))
}
