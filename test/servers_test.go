package test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/cmd/buoy/sandbox/sandboxtest"
	"github.com/buoy-lb/buoy/test/testutil"
)

// editFile replaces the first match of the regular expression pattern in a file, and returns the replaced text. It ends the test
// if nothing matches.
func (s *story) editFile(path, pattern, replacement string) string {
	s.Helper()
	text, err := os.ReadFile(path)
	s.must(err)
	old := regexp.MustCompile(pattern).FindString(string(text))
	if old == "" {
		s.Fatalf("%s has no %s", path, pattern)
	}
	s.must(os.WriteFile(path, []byte(strings.Replace(string(text), old, replacement, 1)), 0o600))
	return old
}

// useDefaultChecks is for a story which shows that the default checks cause no needless fault.
func (s *story) useDefaultChecks() {
	s.Helper()
	for _, n := range s.w.Nodes() {
		s.editFile(n.ConfigFile(), `    fall: .*\n`, "")
	}
}

// reloadHAProxy has a new HAProxy with a changed configuration take over on the node name.
func (s *story) reloadHAProxy(name, pattern, replacement string) {
	s.Helper()
	n := s.w.Node(name)
	config := filepath.Join(n.Dir, "haproxy.cfg")
	s.editFile(config, pattern, replacement)
	var err error
	old := fmt.Sprint(n.HAProxy.PID())
	n.HAProxy, err = sandbox.StartProcess(exec.Command(sandbox.FindHAProxy(), "-db", "-f", config, "-sf", old), nil)
	s.must(err)
}

// checkSays waits until the status shows this output for the check of the node name.
func (s *story) checkSays(ctx context.Context, name, output string) error {
	return sandboxtest.Poll(ctx, output, func(ctx context.Context) error {
		status, err := s.w.Node(name).Status(ctx)
		if err != nil {
			return err
		}
		if m, _ := status.Member(name); len(m.Checks) == 0 || !strings.Contains(m.Checks[0].Output, output) {
			return fmt.Errorf("%+v", m.Checks)
		}
		return nil
	})
}

// TestE2EServers: a limit of HAProxy moves nothing, and the address goes where HAProxy has servers.
func TestE2EServers(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // it mostly waits
	s := newStory(t, []int{110, 105, 100}, true)
	s.useDefaultChecks()
	app := testutil.FreePort(t).String()
	server, err := net.Listen("tcp", app)
	s.must(err)
	defer func() { server.Close() }() // the last one
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")

	s.stepWithoutMove("flood a HAProxy with a rate limit", "lb1", func(ctx context.Context, s *story) error {
		monitor := s.editFile(s.w.Node("lb1").ConfigFile(), `monitor: http://[0-9.:]+`, `monitor: ""  # `)
		s.reloadHAProxy("lb1", `frontend www`, "frontend www\n  rate-limit sessions 5")
		s.flood(ctx, strings.TrimPrefix(monitor, "monitor: http://"))
		return s.checkSays(ctx, "lb1", "saturated")
	})

	s.stepWithMove("stop the servers behind lb1, which has no monitor URL", stepTimeout, func(ctx context.Context, s *story) error {
		if _, err := s.w.Node("lb1").Buoy(ctx, "reload"); err != nil {
			return err
		}
		s.reloadHAProxy("lb1", `server app1 \S+`, "server app1 "+app)
		if err := s.checkSays(ctx, "lb1", "answers"); err != nil {
			return err
		}
		return server.Close()
	}, expectedMove{"lb1", "lb2", "serve"})

	s.stepWithoutMove("restart the daemon of lb1, which still has no server", "lb2", func(ctx context.Context, s *story) error {
		s.w.Node("lb1").KillDaemon()
		if err := s.w.Node("lb1").StartDaemon(ctx); err != nil {
			return err
		}
		return s.checkSays(ctx, "lb1", "no backends")
	})

	s.stepWithMove("start the servers", stepTimeout, func(_ context.Context, s *story) (err error) {
		server, err = net.Listen("tcp", app)
		return err
	}, expectedMove{"lb2", "lb1", "lb1 has the higher priority (110)"})
}

// stepWithoutMove runs a step in which the address must stay on holder. No write may reach the cloud from the start of do until
// holder has verified the address twice more.
func (s *story) stepWithoutMove(name, holder string, do func(context.Context, *story) error) {
	s.step(name, verifyTimeout, func(ctx context.Context, s *story) error {
		before := len(s.w.Cloud.Writes(time.Time{}))
		if err := do(ctx, s); err != nil {
			return err
		}
		if err := s.awaitVerifications(ctx, "lb1", holder, 2); err != nil {
			return err
		}
		if writes := s.w.Cloud.Writes(time.Time{})[before:]; len(writes) > 0 {
			history, _ := s.w.Node(holder).Buoy(ctx, "history")
			status, _ := s.w.Node(holder).Buoy(ctx, "status")
			return fmt.Errorf("the address has moved: %+v\n%s%s", writes, history, status)
		}
		return nil
	}, holder)
}

// flood opens 30 connections a second until ctx ends.
func (s *story) flood(ctx context.Context, address string) {
	done := make(chan struct{})
	s.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(time.Second / 30)
		defer tick.Stop()
		for ctx.Err() == nil {
			if conn, err := net.DialTimeout("tcp", address, time.Second/30); err == nil {
				conn.Close()
			}
			<-tick.C
		}
	}()
}
