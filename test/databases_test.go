package test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// databaseClientIP is where the clients of the databases come from. HAProxy tells that to the databases.
const databaseClientIP = "127.0.0.77"

// database stands in for PostgreSQL under Patroni. It answers each connection with its name, and fails the test
// unless a client has opened that connection.
type database struct {
	t      *testing.T
	name   string
	server string       // the end of its server line in haproxy.cfg
	role   atomic.Value // the path that its REST API answers with 200: /primary, /replica, or "" for neither
}

func startDatabase(t *testing.T, name, role string) *database {
	t.Helper()
	db := &database{t: t, name: name}
	db.role.Store(role)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != db.role.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(api.Close)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var sessions sync.WaitGroup
	t.Cleanup(func() { l.Close(); sessions.Wait() })
	sessions.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			sessions.Go(func() { db.answer(conn) })
		}
	})
	db.server = fmt.Sprintf("%s port %d send-proxy", l.Addr(), api.Listener.Addr().(*net.TCPAddr).Port)
	return db
}

func (db *database) answer(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testutil.Patience))
	// The header is missing if HAProxy has closed a client's connection just as the role was lost.
	header, _ := bufio.NewReader(conn).ReadString('\n')
	if header != "" && !strings.HasPrefix(header, "PROXY TCP4 "+databaseClientIP+" ") {
		db.t.Errorf("%s has got a connection that no client has opened: %q", db.name, header)
	}
	fmt.Fprint(conn, db.name)
}

// askDatabase connects to address as a client, and returns the name of the database that answers; "" if none does.
func askDatabase(ctx context.Context, address string) string {
	dialer := net.Dialer{Timeout: time.Second, LocalAddr: &net.TCPAddr{IP: net.ParseIP(databaseClientIP)}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	name, _ := io.ReadAll(conn)
	return string(name)
}

// usePatroniExample gives each node the example's haproxy.cfg for two databases, and the check and the ports that setup writes for
// it. It returns the addresses of the backends primary and replicas on lb1.
func (s *sites) usePatroniExample(db1, db2 *database) (primary, replicas string) {
	s.Helper()
	file, err := os.ReadFile("../examples/patroni/haproxy.cfg")
	s.must(err)
	_, example, _ := strings.Cut(string(file), "\ndefaults\n")
	example = regexp.MustCompile(`.*server db3 .*\n`).ReplaceAllString(example, "")
	site, err := url.Parse(s.w.URL)
	s.must(err)
	first, second := site.Port(), fmt.Sprint(testutil.FreePort(s.T).Port())
	for _, n := range s.w.Nodes() {
		host, _, _ := net.SplitHostPort(n.Address)
		bind := func(port string) string { return fmt.Sprintf("bind %s:%s,%s:%[2]s", host, port, n.Anchor) }
		s.must(n.StartHAProxy(s.Context()))
		s.reload(n.Name, `(?s)\ndefaults\n.*`, "\ndefaults\n"+strings.NewReplacer(
			"bind :5000", bind(first), "bind :5001", bind(second), "10.114.0.2:5432", db1.server, "10.114.0.3:5432", db2.server,
		).Replace(example))
		s.editFile(n.ConfigFile(), `monitor: http://\S+`, "monitor: tcp://"+net.JoinHostPort(host, first))
		s.editFile(n.ConfigFile(), `checks:`, fmt.Sprintf("ports: [%s, %s]\nchecks:", first, second))
	}
	anchor := s.w.Node("lb1").Anchor
	return net.JoinHostPort(anchor, first), net.JoinHostPort(anchor, second)
}

// TestE2EAnotherPrimaryMovesNothing: all balancers have the same databases, so no move would help when these swap their roles.
func TestE2EAnotherPrimaryMovesNothing(t *testing.T) {
	testutil.Slow(t)
	t.Parallel() // it mostly waits
	db1, db2 := startDatabase(t, "db1", "/primary"), startDatabase(t, "db2", "/replica")
	s := &sites{story: newStory(t, []int{100, 100, 100}, true)}
	s.spare = s.newServer()
	primary, replicas := s.usePatroniExample(db1, db2)
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")

	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	clients.Go(func() {
		for clock.Sleep(t.Context(), 200*time.Millisecond) == nil {
			askDatabase(t.Context(), primary)
			askDatabase(t.Context(), replicas)
		}
	})
	awaitRoles := func(want string) {
		testutil.Eventually(t, "answers only from "+want, func(ctx context.Context) error {
			for range 2 { // While both databases are up in a backend, they take turns.
				if got := askDatabase(ctx, primary) + " and " + askDatabase(ctx, replicas); got != want {
					return fmt.Errorf("%s answer", got)
				}
			}
			return nil
		})
		s.awaitHealth(view.HealthOK)
	}

	s.wantNoMove("serve clients", "lb1", func() { awaitRoles("db1 and db2") })
	s.wantNoMove("switch over", "lb1", func() {
		db1.role.Store("/replica")
		db2.role.Store("/primary")
		awaitRoles("db2 and db1")
	})
	s.wantNoMove("lose the primary, and promote the replica", "lb1", func() {
		db2.role.Store("")
		s.awaitHealth(view.HealthDegraded, "backend primary")
		db1.role.Store("/primary")
		db2.role.Store("/replica")
		awaitRoles("db1 and db2")
	})
}
