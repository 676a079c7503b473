package test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	soakRounds = 200
	// soakWindow is over how many rounds the least use is taken, because the heap grows and shrinks in cycles.
	soakWindow = 50
	// maxOwnMemory limits the heap and the stacks of a daemon at rest, in bytes. Its program does not count, because the daemon
	// locks all of that in memory.
	maxOwnMemory = 25e6
	// maxLogEntries is how many entries a log may have after raft has trimmed it: the trailing entries, and those that do not yet
	// cause a snapshot.
	maxLogEntries = 256 + 512
)

// The metrics that must stop growing.
const (
	goroutines = "go_goroutines"
	openFiles  = "process_open_fds"
	heap       = "go_memstats_heap_alloc_bytes"
	resident   = "process_resident_memory_bytes"
)

// soakLimits says by how much each metric may grow in the second half of the rounds, for two daemons together.
var soakLimits = map[string]float64{goroutines: 8, openFiles: 8, heap: 1.5e6, resident: 6e6}

// TestE2ESoak repeats what operators do. It watches lb1 and lb2, which are never restarted, and one of which leads.
func TestE2ESoak(t *testing.T) {
	testutil.VerySlow(t)
	s := &story{T: t, w: newWorld(t, testutil.ReleaseBuoy(t), []int{150, 100, 50}, true)}
	s.w.Cloud.SetLimits(dotest.Limits{Hour: 1 << 30, Minute: 1 << 30})
	lb1, lb2, lb3 := s.w.Node("lb1"), s.w.Node("lb2"), s.w.Node("lb3")
	s.step("form", 2*stepTimeout, formCluster, "lb1")
	s.soak("joins", func(ctx context.Context, _ int) {
		s.operate(ctx, lb3, "leave")
		s.operate(ctx, lb3, "join", lb1.Address)
	})
	s.soak("moves", func(ctx context.Context, round int) {
		s.operate(ctx, lb1, "transfer", []string{"lb2", "lb1"}[round%2])
	})
	s.soak("reloads", func(ctx context.Context, round int) {
		for _, n := range []*sandbox.Node{lb1, lb2} {
			settings := n.Settings
			settings.Priority += 1 - 2*(round%2)
			s.must(n.WriteConfig(settings))
			s.operate(ctx, n, "reload")
		}
	})
	s.soak("restarts", func(ctx context.Context, _ int) {
		s.must(lb3.Daemon.Stop(ctx))
		s.must(lb3.StartDaemon(ctx))
		s.must(sandboxtest.WaitState(ctx, s.w, "lb3", view.StateBackup))
	})
	s.must(sandbox.Poll(s.withBound(3*stepTimeout), "each daemon to be small at rest", s.checkSmall))
	for _, n := range s.w.Nodes() {
		s.Logf("at rest, %s has %.1f MB of its own", n.Name, s.measureOwnMemory(n)/1e6)
	}
	checkWritesAndLogs(t, s.w)
	s.wantLogTrimmed(lb1)
}

func (s *story) withBound(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.Context(), d)
	s.Cleanup(cancel)
	return ctx
}

// operate runs a command of buoy until it succeeds. A command is refused while the one before it still has effects.
func (s *story) operate(ctx context.Context, n *sandbox.Node, args ...string) {
	s.Helper()
	s.must(sandbox.Poll(ctx, fmt.Sprint("buoy ", args), func(ctx context.Context) error {
		_, err := n.Buoy(ctx, args...)
		return err
	}))
}

// soak runs soakRounds rounds, and compares what lb1 and lb2 use at the end with what they used halfway.
func (s *story) soak(name string, do func(ctx context.Context, round int)) {
	samples := map[string][]float64{}
	least := func(metric string, rounds int) float64 {
		return slices.Min(samples[metric][rounds-soakWindow : rounds])
	}
	for round := range soakRounds {
		do(s.withBound(stepTimeout), round)
		lb1, lb2 := s.scrape(s.w.Node("lb1")), s.scrape(s.w.Node("lb2"))
		for metric := range soakLimits {
			samples[metric] = append(samples[metric], lb1[metric]+lb2[metric])
		}
		if done := round + 1; done%soakWindow == 0 {
			s.Logf("%3d %-8s lb1 and lb2 have %3.0f goroutines, %2.0f files, %.2f MB of heap, %.1f MB resident; lb1 has %.2f MB of data", done, name,
				least(goroutines, done), least(openFiles, done), least(heap, done)/1e6, least(resident, done)/1e6, s.measureData(s.w.Node("lb1"))/1e6)
		}
	}
	for metric, limit := range soakLimits {
		if halfway, end := least(metric, soakRounds/2), least(metric, soakRounds); end > halfway+limit {
			s.Errorf("%s: %s has grown from %.0f to %.0f", name, metric, halfway, end)
		}
	}
}

// checkSmall returns an error if a daemon has more memory than maxOwnMemory.
func (s *story) checkSmall(context.Context) error {
	for _, n := range s.w.Nodes() {
		if size := s.measureOwnMemory(n); size > maxOwnMemory {
			return fmt.Errorf("%s has %.1f MB", n.Name, size/1e6)
		}
	}
	return nil
}

// measureOwnMemory returns how many bytes of n's daemon are resident and do not come from a file.
func (s *story) measureOwnMemory(n *sandbox.Node) float64 {
	var kilobytes float64
	_, err := fmt.Sscan(proc.Of(n.Daemon.PID()).Status("RssAnon"), &kilobytes)
	s.must(err)
	return kilobytes * 1024
}

// scrape returns the metrics of soakLimits.
func (s *story) scrape(n *sandbox.Node) map[string]float64 {
	resp, err := http.Get("http://" + n.HTTPAddress + "/metrics")
	s.must(err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	s.must(err)
	values := map[string]float64{}
	for metric := range soakLimits {
		found := regexp.MustCompile(`(?m)^` + metric + `(?:\{.*\})? (\S+)$`).FindSubmatch(text)
		if found == nil {
			s.Fatalf("%s has no metric %s", n.Name, metric)
		}
		values[metric], err = strconv.ParseFloat(string(found[1]), 64)
		s.must(err)
	}
	return values
}

// measureData returns how many bytes of the data directory are in use. The zeros at the end of raft.db are only reserved.
func (s *story) measureData(n *sandbox.Node) (size float64) {
	s.must(filepath.WalkDir(filepath.Join(n.Dir, "data"), func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path) // A folder has no data, and raft may just have removed an old snapshot.
		size += float64(len(bytes.TrimRight(data, "\x00")))
		return nil
	}))
	return size
}

// wantLogTrimmed waits until raft has removed the old entries of n, so that their space is used again. raft looks every minute or
// two whether that is due.
func (s *story) wantLogTrimmed(n *sandbox.Node) {
	status, err := n.Status(s.Context())
	s.must(err)
	s.must(sandbox.Poll(s.withBound(3*stepTimeout), "the log to be trimmed", func(ctx context.Context) error {
		_ = clock.Sleep(ctx, time.Second)
		copied := filepath.Join(s.TempDir(), "data") // The daemon has locked the original.
		if err := exec.CommandContext(ctx, "cp", "-a", filepath.Join(n.Dir, "data"), copied).Run(); err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(copied) }()
		dir, err := datadir.Open(copied, status.Cluster, n.Name)
		if err != nil {
			return err
		}
		defer dir.Close()
		first, _ := dir.Logs.FirstIndex()
		last, _ := dir.Logs.LastIndex()
		if first <= 1 || last-first >= maxLogEntries {
			return fmt.Errorf("it has the entries %d to %d", first, last)
		}
		s.Logf("%s keeps the entries %d to %d, and has %.2f MB of data", n.Name, first, last, s.measureData(n)/1e6)
		return nil
	}))
}
