package test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// sitesConfig replaces the end of the sandbox's haproxy.cfg. A map chooses the backend by the path. The backend unused is down
// everywhere, and so is acme, which has no check.
const sitesConfig = `  use_backend %[path,map(DIR/sites.map)]
  bind HOST:SECOND
  bind ANCHOR:SECOND

backend app
  server app1 APP check inter 300ms
backend api
  server api1 API check inter 300ms
backend unused
  server s1 127.0.0.1:1 check inter 300ms
backend acme
  retries 0
  server s1 127.0.0.1:1
`

// sites is a story whose HAProxies have several backends, chosen by the request's path. The backends app and api have a separate
// server for each balancer, so that a test can break a backend on one balancer only.
type sites struct {
	*story
	servers map[string]*sandbox.Server // by node and backend, such as "lb1 app"
	spare   *sandbox.Server
	second  string // the second of the clients' ports
}

// newSites starts the HAProxies of a new world. more is added to each haproxy.cfg.
func newSites(t *testing.T, priorities []int, more string) *sites {
	t.Helper()
	return addSites(newStory(t, priorities, true), more)
}

// addSites starts the HAProxies in the world of a story that has not begun.
func addSites(base *story, more string) *sites {
	t := base.T
	t.Helper()
	s := &sites{story: base, servers: map[string]*sandbox.Server{}}
	s.spare, s.second = s.newServer(), strconv.Itoa(int(testutil.FreePort(t).Port()))
	_, first, _ := net.SplitHostPort(strings.Trim(strings.TrimPrefix(s.w.URL, "http://"), "/"))
	for _, n := range s.w.Nodes() {
		s.servers[n.Name+" app"], s.servers[n.Name+" api"] = n.Server, s.newServer()
		host, _, _ := net.SplitHostPort(n.Address)
		s.writeMap(n.Name, "/app app\n/api api\n/unused unused\n/acme acme\n")
		s.must(n.StartHAProxy(t.Context()))
		s.editFile(filepath.Join(n.Dir, "haproxy.cfg"), `level user`, "level admin")
		s.editFile(filepath.Join(n.Dir, "haproxy.cfg"), `  monitor fail .*\n`, "")
		s.reload(n.Name, `(?s)  default_backend.*`, strings.NewReplacer(
			"DIR", n.Dir, "HOST", host, "ANCHOR", n.Anchor, "SECOND", s.second,
			"APP", n.Server.Address, "API", s.servers[n.Name+" api"].Address,
		).Replace(sitesConfig+more))
		s.editFile(n.ConfigFile(), `checks:`, fmt.Sprintf("ports: [%s, %s]\nchecks:", first, s.second))
	}
	return s
}

func (s *sites) newServer() *sandbox.Server {
	server, err := s.w.NewServer()
	s.must(err)
	return server
}

func (s *sites) writeMap(node, text string) {
	s.must(os.WriteFile(filepath.Join(s.w.Node(node).Dir, "sites.map"), []byte(text), 0o600))
}

// reload replaces the first match of pattern in a node's haproxy.cfg, reloads HAProxy, and waits until the old process has
// exited. SPARE in replacement stands for the address of a server that always works.
func (s *sites) reload(node, pattern, replacement string) {
	s.Helper()
	old := s.w.Node(node).HAProxy
	s.reloadHAProxy(node, pattern, strings.ReplaceAll(replacement, "SPARE", s.spare.Address))
	testutil.Eventually(s, "the old HAProxy of "+node+" to end", func(context.Context) error {
		if old.Running() {
			return fmt.Errorf("process %d runs", old.PID())
		}
		return nil
	})
}

// admin sends a command to the stats socket of a node.
func (s *sites) admin(node, command string) {
	s.Helper()
	conn, err := net.Dial("unix", filepath.Join(s.w.Node(node).Dir, "haproxy.sock"))
	s.must(err)
	defer conn.Close()
	_, err = io.WriteString(conn, command+"\n")
	s.must(err)
	_, err = io.Copy(io.Discard, conn)
	s.must(err)
}

// get sends one request to the floating IP, and returns the status of the answer; 0 if there is none.
func (s *sites) get(ctx context.Context, path string) int {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, s.w.URL+path, http.NoBody)
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0
	}
	answer.Body.Close()
	return answer.StatusCode
}

// visit sends five requests a second for each path until the test ends.
func (s *sites) visit(paths ...string) { s.visitEvery(200*time.Millisecond, paths...) }

func (s *sites) visitEvery(interval time.Duration, paths ...string) {
	var clients sync.WaitGroup
	s.Cleanup(clients.Wait)
	for _, path := range paths {
		clients.Go(func() {
			for clock.Sleep(s.Context(), interval) == nil {
				s.get(s.Context(), path)
			}
		})
	}
}

// awaitHealth waits until the status on lb2 reports this health, and each of texts appears in its findings.
func (s *sites) awaitHealth(health view.Health, texts ...string) {
	s.Helper()
	testutil.Eventually(s, fmt.Sprint(health, texts), func(ctx context.Context) error {
		status, err := s.w.Node("lb2").Status(ctx)
		if err != nil {
			return err
		}
		problems := fmt.Sprint(status.Problems)
		for _, text := range texts {
			if !strings.Contains(problems, text) {
				return fmt.Errorf("%s", problems)
			}
		}
		if status.Health != health {
			return fmt.Errorf("%s: %s", status.Health, problems)
		}
		return nil
	})
}

// awaitMissingBackends waits until the status names these backends as missing on a node, and no others.
func (s *sites) awaitMissingBackends(node string, want ...string) {
	s.Helper()
	testutil.Eventually(s, fmt.Sprintf("%s to miss %v", node, want), func(ctx context.Context) error {
		status, err := s.w.Node("lb2").Status(ctx)
		if m, _ := status.Member(node); err == nil && (len(m.Checks) == 0 || fmt.Sprint(m.Checks[0].Missing) != fmt.Sprint(want)) {
			err = fmt.Errorf("%+v", m.Checks)
		}
		return err
	})
}

// wantNoMove runs do as a step in which the address must stay on holder, without any write to the cloud.
func (s *sites) wantNoMove(name, holder string, do func()) {
	s.Helper()
	s.stepWithoutMove(name, holder, func(context.Context, *story) error {
		do()
		return nil
	})
}

// wantMove runs do as a step that must cause the move described in want.
func (s *sites) wantMove(name string, want expectedMove, do func()) {
	s.Helper()
	s.stepWithMove(name, stepTimeout, func(context.Context, *story) error {
		do()
		return nil
	}, want)
}

// formAndStartClients forms the cluster, starts clients that request the paths until the test ends, and waits until the status is
// green with the address on lb1.
func (s *sites) formAndStartClients(paths ...string) {
	s.Helper()
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")
	s.visit(paths...)
	s.wantNoMove("serve clients", "lb1", func() { s.awaitHealth(view.HealthOK) })
}
