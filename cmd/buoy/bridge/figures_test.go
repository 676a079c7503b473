package bridge

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/releases"
	"github.com/buoy-lb/buoy/test/testutil"
)

// load is a number of clients, each of which sends one request after the other, on new connections.
type load struct {
	name     string // short and without a comma, because it is part of the path of HAProxy's socket
	clients  int
	interval time.Duration // between the requests of a client; if it is 0, they use TLS and never pause
}

var loads = []load{
	{"20 a second", 1, 50 * time.Millisecond},
	{"2000 a second", 20, 10 * time.Millisecond},
	{"saturated", 32, 0},
}

// TestFiguresOfHangs logs how long it takes from a SIGSTOP for HAProxy until another balancer answers, beside the previous release.
func TestFiguresOfHangs(t *testing.T) {
	testutil.Measurement(t)
	const samples, limit = 31, 60 * time.Millisecond
	previous := filepath.Join(t.TempDir(), "buoy")
	if err := releases.Build(t.Context(), "../../..", releases.Newest, previous); err != nil {
		t.Fatal(err)
	}
	for _, l := range loads {
		for _, build := range []struct{ name, program string }{{releases.Newest, previous}, {"this build", ""}} {
			t.Run(l.name+" "+build.name, func(t *testing.T) {
				s := newNetwork(t)
				s.program, s.timeout = build.program, time.Second
				s.startHAProxy("lb1", "no log")
				s.startHAProxy("lb2", "no log\n"+expectProxy)
				s.must(s.lb1.Sysctl("net.ipv4.tcp_tw_reuse", "1"))
				s.startDaemon()
				s.startBridge("")
				s.waitLog("bridge ready")
				s.startLoad(l)
				s.logProcessorShares()
				var took []time.Duration
				for range samples {
					took = append(took, s.measureHang().Round(time.Millisecond))
				}
				slices.Sort(took)
				t.Logf("p50 %v of %v", took[samples/2], took)
				if n := strings.Count(s.log.String(), "bridge on"); n != samples {
					t.Errorf("the bridge was switched on %d times", n)
				}
				if build.program == "" && took[samples/2] > limit {
					t.Errorf("want a p50 of at most %v", limit)
				}
			})
		}
	}
}

// startLoad runs the clients of l until the test ends.
func (s *site) startLoad(l load) {
	var all sync.WaitGroup
	s.t.Cleanup(all.Wait)
	ctx := s.t.Context()
	for range l.clients {
		all.Go(func() {
			_ = s.client.Do(func() error {
				for next := time.Now().Add(rand.N(l.interval + 1)); clock.Sleep(ctx, time.Until(next)) == nil; {
					next = time.Now().Add(l.interval)
					if l.interval > 0 {
						_ = request(time.Second) // Requests fail while HAProxy hangs.
					} else {
						shakeHands(ctx)
					}
				}
				return nil
			})
		})
	}
}

// shakeHands sends one request over a new TLS connection, and ignores the result.
func shakeHands(ctx context.Context) {
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", anchor+":443")
	if err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	secured := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	fmt.Fprint(secured, "GET / HTTP/1.0\r\n\r\n")
	_, _ = io.Copy(io.Discard, secured)
}

// logProcessorShares logs how much of a core HAProxy and the bridge use under the load.
func (s *site) logProcessorShares() {
	const d = 5 * time.Second
	haproxy, bridge := proc.Of(s.haproxy["lb1"].process.Process.Pid), proc.Of(s.bridge.Process.Pid)
	haproxyBefore, bridgeBefore := haproxy.ProcessorTime(), bridge.ProcessorTime()
	time.Sleep(d)
	percent := func(used time.Duration) float64 { return 100 * used.Seconds() / d.Seconds() }
	s.t.Logf("HAProxy uses %.1f %% of a core, and the bridge %.2f %%",
		percent(haproxy.ProcessorTime()-haproxyBefore), percent(bridge.ProcessorTime()-bridgeBefore))
}

// measureHang stops HAProxy on lb1, and returns when lb2 has first answered a client that connects every 5 ms from then on.
func (s *site) measureHang() time.Duration {
	s.waitAnswer(web, "lb1 "+clientIPv4)
	time.Sleep(500*time.Millisecond + rand.N(200*time.Millisecond))
	haproxy := s.haproxy["lb1"].process.Process
	answered := make(chan time.Time, 1)
	var asking sync.WaitGroup
	defer asking.Wait()
	s.must(haproxy.Signal(syscall.SIGSTOP))
	defer haproxy.Signal(syscall.SIGCONT)
	began := time.Now()
	for tick := time.Tick(5 * time.Millisecond); time.Since(began) < patience; {
		asking.Go(func() {
			if strings.HasPrefix(s.get(web), "lb2 ") {
				select {
				case answered <- time.Now():
				default:
				}
			}
		})
		select {
		case at := <-answered:
			return at.Sub(began)
		case <-tick:
		}
	}
	s.t.Fatal("lb2 does not answer")
	return 0
}
