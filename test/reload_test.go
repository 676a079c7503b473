package test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EReload: a running cluster takes other priorities over, and the holder other checks of a real
// HAProxy, without being unfit for a moment. What is refused is in cmd/buoy/testdata/e2e/reload.txtar.
func TestE2EReload(t *testing.T) {
	testutil.Slow(t)
	s := newStory(t, []int{150, 100}, true)
	// A busy machine must not look like a sick HAProxy.
	s.must(editConfig(s.w.Node("lb2"), "    haproxy:\n", "    timeout: 5s\n    haproxy:\n"))
	s.step("form a cluster with init and join", 2*stepTimeout, formCluster, "lb1")

	s.stepWithMove("raise a priority: preempting", stepTimeout, func(_ context.Context, s *story) error {
		defer s.w.Node("lb2").Daemon.Signal(syscall.SIGHUP)
		return editConfig(s.w.Node("lb2"), "priority: 100", "priority: 200")
	}, expectedMove{"lb1", "lb2", "lb2 has the higher priority (200)"})

	s.step("replace the holder's checks", 2*stepTimeout, func(ctx context.Context, s *story) error {
		lb2 := s.w.Node("lb2")
		for i, change := range [][2]string{
			{"timeout: 5s", "timeout: 4s"},      // the same check, changed
			{"name: haproxy", "name: balancer"}, // another one in its place
			{"name: balancer", "name: haproxy"}, // and back
			{"name: haproxy", "name: edge"},
		} {
			if err := editConfig(lb2, change[0], change[1]); err != nil {
				return err
			}
			lb2.Daemon.Signal(syscall.SIGHUP)
			if err := reloaded(ctx, lb2, i+2); err != nil {
				return err
			}
		}
		return sandboxtest.Poll(ctx, "the last check to count", func(ctx context.Context) error {
			status, err := lb2.Status(ctx)
			if m, _ := status.Member("lb2"); err == nil && (len(m.Checks) != 1 || m.Checks[0].Name != "edge") {
				err = fmt.Errorf("checks: %v", m.Checks)
			}
			return err
		})
	}, "lb2")
	log, err := os.ReadFile(s.w.Node("lb2").LogFile())
	s.must(err)
	for _, health := range []string{`"health":"fault"`, `"health":"unknown"`} {
		for line := range bytes.Lines(log) {
			if bytes.Contains(line, []byte(`"@message":"verdict"`)) && bytes.Contains(line, []byte(health)) {
				t.Errorf("a reload made a healthy node unfit: %s", line)
			}
		}
	}
}

// editConfig replaces a text in a node's configuration.
func editConfig(n *sandbox.Node, old, text string) error {
	data, err := os.ReadFile(n.ConfigFile())
	if err != nil {
		return err
	}
	if !strings.Contains(string(data), old) {
		return fmt.Errorf("no %q in the configuration of %s", old, n.Name)
	}
	return os.WriteFile(n.ConfigFile(), []byte(strings.Replace(string(data), old, text, 1)), 0o600)
}

// reloaded waits until the daemon has reloaded so often.
func reloaded(ctx context.Context, n *sandbox.Node, times int) error {
	return sandboxtest.Poll(ctx, "a reload of "+n.Name, func(ctx context.Context) error {
		log, err := os.ReadFile(n.LogFile())
		if err != nil {
			return err
		}
		if got := bytes.Count(log, []byte(`"configuration reloaded"`)); got != times {
			return fmt.Errorf("%d of %d reloads", got, times)
		}
		return nil
	})
}
