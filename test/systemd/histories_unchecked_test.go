//go:build machines

package systemd

import (
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// lostDatabase cuts a machine off from the database.
const lostDatabase = "output ip daddr " + backend1 + " tcp dport 5432 drop"

// database is a server behind a backend in TCP mode without `check`, and a client of it.
type database struct {
	*scene
	listener  net.Listener
	servedBy  atomic.Value // the address of the balancer that has served the last connection; "" if that has failed
	strangers atomic.Int32 // the connections that were not the client's
	running   sync.WaitGroup
}

// addDatabase gives the machines the priorities 110, 105 and 100 and a database, beside their web site.
func addDatabase(s *scene) *database {
	s.t.Helper()
	db := &database{scene: s}
	s.t.Cleanup(func() { db.listener.Close(); db.running.Wait() })
	db.startServer()
	for i, m := range s.machines {
		m.run(fmt.Sprintf(`cd /etc
			printf 'listen db\n\tmode tcp\n\tbind :5432\n\tserver s1 %s:5432\n' >>haproxy/haproxy.cfg
			systemctl reload haproxy
			sed -i '/^priority:/d' buoy/buoy.yaml; echo priority: %d >>buoy/buoy.yaml; buoy reload`, backend1, 110-5*i))
	}
	db.running.Go(func() {
		for tick := time.NewTicker(500 * time.Millisecond); s.t.Context().Err() == nil; <-tick.C {
			db.servedBy.Store(db.ask())
		}
	})
	db.awaitBalancer(0, time.Minute)
	s.machines[1].awaitOutput("clients use the database", "buoy status --json", `"name": "db"`)
	return db
}

// startServer starts the server, which tells each client through which balancer it has come.
func (db *database) startServer() {
	listener, err := net.Listen("tcp", backend1+":5432")
	db.machines[0].must(err)
	db.listener = listener
	db.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.SetDeadline(time.Now().Add(time.Second))
			greeting := make([]byte, len("client"))
			if io.ReadFull(conn, greeting); string(greeting) == subscriber {
				db.running.Go(func() { db.publish(conn) })
				continue
			}
			if string(greeting) != "client" {
				db.strangers.Add(1)
			}
			io.WriteString(conn, conn.RemoteAddr().(*net.TCPAddr).IP.String())
			conn.Close()
		}
	})
}

// subscriber is the greeting of a client that wants to get data until the test ends.
const subscriber = "listen"

func (db *database) publish(conn net.Conn) {
	defer conn.Close()
	for tick := time.NewTicker(time.Second); db.t.Context().Err() == nil; <-tick.C {
		conn.SetDeadline(time.Now().Add(time.Second))
		io.WriteString(conn, "news")
	}
}

func (db *database) ask() (balancer string) {
	at, via := db.deliver()
	if via != "" {
		exec.Command("ip", "route", "replace", at, "via", via).Run() // A failure shows in the connection.
	}
	conn, err := net.DialTimeout("tcp", at+":5432", time.Second)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Second))
	io.WriteString(conn, "client")
	answer, _ := io.ReadAll(conn)
	return string(answer)
}

// awaitBalancer waits until the machine with this index serves the client.
func (db *database) awaitBalancer(index int, limit time.Duration) {
	db.t.Helper()
	m, began := db.machines[index], time.Now()
	ctx, cancel := context.WithTimeout(db.t.Context(), limit)
	defer cancel()
	err := sandbox.Poll(ctx, m.name+" serves the database", func(context.Context) error {
		if got := db.servedBy.Load(); got != m.address {
			return fmt.Errorf("served by %q", got)
		}
		return nil
	})
	if err != nil {
		db.t.Fatalf("%v\n%s", err, m.runIgnoringStatus("buoy status; buoy history"))
	}
	db.t.Logf("%s serves the database after %v", m.name, time.Since(began).Round(time.Second))
}

// staysOn wants the address to stay on the machine with this index for the time d.
func (db *database) staysOn(index int, d time.Duration) {
	db.t.Helper()
	m := db.machines[index]
	db.watchAddress(d, func() bool { return m.currentStatus().Addresses[0].Holder != m.name })
	db.t.Log(m.runIgnoringStatus("buoy status"))
}

func (db *database) wantNoStrangers() {
	if n := db.strangers.Load(); n > 0 {
		db.t.Errorf("the server has seen %d connections that were not the client's", n)
	}
}

func TestHistoryHolderLosesAnUncheckedServer(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	runOnAll(s.machines, "systemctl disable --now buoy-bridge") // as docs/tcp-services.md advises
	db := addDatabase(s)
	lb1, lb2 := s.machines[0], s.machines[1]

	visitor := startPollingClient(t, s.deliver)
	lb1.addFirewallRules(lostDatabase)
	db.staysOn(0, 70*time.Second) // The web site still has clients.
	visitor.stop()
	db.awaitBalancer(1, 70*time.Second)
	lb2.awaitOutput("the move has its reason", "buoy history --json", "lb1 could not serve backend db")

	lb1.run("systemctl reload haproxy; systemctl restart buoy")
	lb2.run("systemctl restart buoy")
	db.staysOn(1, 90*time.Second)
	lb2.awaitWait(fsm.ReasonHasNotServed)
	lb2.awaitStatus("no finding", hasNoFinding)

	lb1.removeFirewallRules()
	lb2.run("buoy transfer lb1")
	db.awaitBalancer(0, 30*time.Second)
	db.staysOn(0, 5*time.Second)
	lb1.run("buoy drain")
	db.awaitBalancer(1, 30*time.Second)
	lb1.run("buoy undrain")
	db.awaitBalancer(0, 2*time.Minute)
	t.Log(lb1.run("buoy history"))
	db.wantNoStrangers()
}

func TestHistoryUncheckedServerIsDownOnLayer2(t *testing.T) {
	db := addDatabase(setUpLayer2(newScene(t)))
	lb2, lb3 := db.machines[1], db.machines[2]
	db.listener.Close()
	began := time.Now()
	for _, m := range []*machine{lb2, lb3} {
		m.awaitStatus("the trial of "+m.name, func(v view.Status) bool { return v.Addresses[0].Holder == m.name })
		t.Logf("%s has the address after %v", m.name, time.Since(began).Round(time.Second))
		m.awaitWait(fsm.ReasonFailedTrial)
	}
	db.startServer()
	db.awaitBalancer(2, 10*time.Second)
	db.staysOn(2, 150*time.Second)
	lb3.awaitStatus("no finding", hasNoFinding)
	history := lb3.run("buoy history --json")
	if moves := strings.Count(history, "could not serve backend db"); moves != 2 {
		t.Errorf("%d trials, want 2:\n%s", moves, history)
	}
	t.Log(lb3.run("buoy history"))
	db.wantNoStrangers()
}

// TestHistoryUncheckedServerServesOldSessions has a buoy.yaml with only the required keys, and a server that closes its
// listener while a session goes on in the old process of a reload.
func TestHistoryUncheckedServerServesOldSessions(t *testing.T) {
	h := installByHand(t, "", "")
	db := addDatabase(h.scene)
	session, err := net.Dial("tcp", anchor.String()+":5432")
	h.lb1.must(err)
	defer session.Close()
	io.WriteString(session, subscriber)
	db.running.Go(func() { io.Copy(io.Discard, session) })
	db.staysOn(0, 10*time.Second) // The port is watched by then.
	h.lb1.run("systemctl reload haproxy")
	db.staysOn(0, 5*time.Second)
	db.listener.Close()
	db.staysOn(0, 70*time.Second)

	h.lb1.addFirewallRules(lostDatabase) // The session lingers without data.
	db.startServer()
	db.awaitBalancer(1, 2*time.Minute)
	db.wantNoStrangers()
}
