package test

import (
	"context"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/releases"
	"github.com/buoy-lb/buoy/test/testutil"
)

// checkedSites has HAProxy's default checks for the backend app, and sees each of them arrive at the server.
type checkedSites struct {
	*sites
	checks   map[string]chan struct{} // by node
	sends503 atomic.Bool              // for all requests but the checks, on all servers
}

func newCheckedSites(t *testing.T) *checkedSites {
	t.Helper()
	base := &story{T: t, w: newWorld(t, testutil.ReleaseBuoy(t), []int{110, 105, 100}, true)}
	s := &checkedSites{sites: addSites(base, ""), checks: map[string]chan struct{}{}}
	for _, n := range s.w.Nodes() {
		checks := make(chan struct{})
		s.checks[n.Name] = checks
		n.Server.Stop()
		n.Server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Method == http.MethodOptions:
				select {
				case checks <- struct{}{}:
				default:
				}
			case s.sends503.Load():
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})
		s.must(n.Server.Start(t.Context()))
		s.writeMap(n.Name, "/ app\n/app app\n")
		s.reload(n.Name, `check inter 300ms`, "check\n  option httpchk")
	}
	return s
}

// stopAfterCheck stops the server behind a node when delay has passed since its next check, and returns that time.
func (s *checkedSites) stopAfterCheck(node string, delay time.Duration) time.Time {
	select {
	case <-s.checks[node]:
	case <-time.After(testutil.Patience):
		s.Errorf("%s does not check its server", node)
	}
	<-time.After(delay)
	s.w.Node(node).Server.Stop()
	return time.Now()
}

// TestFiguresStoppedServer stops servers in the worst phases of HAProxy's checks: first behind all balancers, which must move
// nothing, and then behind the holder alone.
func TestFiguresStoppedServer(t *testing.T) {
	testutil.Measurement(t)
	const justAfter, justBefore = 20 * time.Millisecond, 1900 * time.Millisecond
	for _, standby := range []string{"this build", "the previous release"} {
		t.Run("lb2 runs "+standby, func(t *testing.T) {
			s := newCheckedSites(t)
			if standby != "this build" {
				s.w.Node("lb2").Binary = filepath.Join(t.TempDir(), "buoy")
				s.must(releases.Build(t.Context(), "..", releases.Newest, s.w.Node("lb2").Binary))
			}
			s.formAndStartClients("app")
			s.wantNoMove("the servers stop everywhere, and return", "lb1", func() {
				s.stopAfterCheck("lb1", justBefore)
				var standbys sync.WaitGroup
				standbys.Go(func() { s.stopAfterCheck("lb2", justAfter) })
				standbys.Go(func() { s.stopAfterCheck("lb3", justAfter) })
				standbys.Wait()
				s.awaitHealth(view.HealthDegraded)
				s.awaitMissingBackends("lb3", "app", "unused")
				for _, n := range s.w.Nodes() {
					s.must(n.Server.Start(t.Context()))
				}
				s.awaitHealth(view.HealthOK)
			})
			var stoppedAt time.Time
			s.wantMove("the holder's server stops", expectedMove{"lb1", "lb2", "could not serve backend app"}, func() {
				stoppedAt = s.stopAfterCheck("lb1", justAfter)
			})
			took := s.w.Cloud.Writes(stoppedAt)[0].Arrived.Sub(stoppedAt).Round(time.Millisecond)
			t.Logf("the cloud is asked %v after the server has stopped", took)
			if took > 9*time.Second {
				t.Error("that is more than 9 s")
			}
		})
	}
}

// TestFiguresRepairedApplication: the application fails everywhere for 25 s, and the only visitor gives up before it is repaired.
func TestFiguresRepairedApplication(t *testing.T) {
	testutil.Measurement(t)
	s := newCheckedSites(t)
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")
	visitFor := func(d time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), d)
		defer cancel()
		for clock.Sleep(ctx, 500*time.Millisecond) == nil {
			s.get(ctx, "app")
		}
	}
	s.wantNoMove("the application fails and recovers", "lb1", func() {
		visitFor(15 * time.Second)
		s.sends503.Store(true)
		visitFor(18 * time.Second)
		s.awaitHealth(view.HealthDegraded)
		<-time.After(7 * time.Second)
		s.sends503.Store(false)
		repairedAt := time.Now()
		s.awaitHealth(view.HealthOK)
		t.Logf("the status is green %v after the repair", time.Since(repairedAt).Round(100*time.Millisecond))
		<-time.After(30 * time.Second) // The standbys ask themselves that often.
	})
}
