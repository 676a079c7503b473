package notify

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// scriptedServer is a mail server with the faults of real ones.
type scriptedServer struct {
	refuses      string        // a recipient that gets a 550
	rejectsMails bool          // each mail gets a 554 with an ID of its own
	confirmAfter time.Duration // the delay before the 250 for a mail
	hangsUp      bool          // the connection ends after that 250
	greylists    string        // a recipient that gets a 450
	stalls       string        // a recipient that gets no answer
	greeting     string        // in place of the 220; the server hangs up after it
	// answers replaces the usual answers to commands, such as EHLO.
	answers map[string]string

	mu       sync.Mutex
	accepted []string // the recipient of each accepted mail
	// These count the connections: those that are open, the most that were open at once, and all.
	open, mostOpen, connections int
}

// start listens, and returns the targets for the recipients.
func (s *scriptedServer) start(t *testing.T, recipients string) []urlTarget {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() { s.serve(conn) })
		}
	})
	server := &mailServer{t: t, addr: l.Addr().String()}
	return server.targets("smtp://HOST/?from=buoy@example.com&starttls=no&to=" + recipients)
}

func (s *scriptedServer) serve(conn net.Conn) {
	defer conn.Close()
	reply := func(line string) { _, _ = io.WriteString(conn, line+"\r\n") }
	s.countConnection(1)
	countEnd := sync.OnceFunc(func() { s.countConnection(-1) })
	defer countEnd()
	if s.greeting != "" {
		reply(s.greeting)
		return
	}
	reply("220 mail")
	var recipients []string
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		to, isRecipient := strings.CutPrefix(lines.Text(), "RCPT TO:")
		to = strings.Trim(to, "<>")
		command, _, _ := strings.Cut(lines.Text(), " ")
		switch {
		case s.answers[command] != "":
			reply(s.answers[command])
		case isRecipient && to == s.refuses:
			reply("550 no such mailbox")
		case isRecipient && to == s.greylists:
			reply("450 try again later")
		case isRecipient && to == s.stalls:
			continue
		case isRecipient:
			recipients = append(recipients, to)
			reply("250 ok")
		case lines.Text() == "QUIT":
			countEnd()
			reply("221 bye")
		case lines.Text() != "DATA":
			reply("250 ok")
		default:
			reply("354 go on")
			for lines.Scan() && lines.Text() != "." {
				continue
			}
			reply(s.receive(recipients, conn))
			if s.hangsUp {
				return
			}
		}
	}
}

func (s *scriptedServer) countConnection(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open += change
	s.mostOpen = max(s.mostOpen, s.open)
	s.connections += max(change, 0)
}

func (s *scriptedServer) readCounts() (mostOpen, connections int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mostOpen, s.connections
}

// receive returns the answer to a mail.
func (s *scriptedServer) receive(recipients []string, conn net.Conn) string {
	if s.rejectsMails {
		return fmt.Sprintf("554 spam from %s", conn.RemoteAddr())
	}
	time.Sleep(s.confirmAfter)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted = append(s.accepted, recipients...)
	return "250 queued"
}

func (s *scriptedServer) listAccepted() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(slices.Sorted(slices.Values(s.accepted)), " ")
}

// runAlerts runs alerts in real time until the test ends.
func runAlerts(t *testing.T, targets []urlTarget) *Alerts {
	a := newAlerts(targets, hclog.NewNullLogger())
	var running sync.WaitGroup
	running.Go(func() { a.Run(t.Context(), testIdentity, healthyCluster{}) })
	t.Cleanup(running.Wait)
	return a
}

func TestARefusedRecipientSilencesNoOther(t *testing.T) {
	server := &scriptedServer{refuses: "b@example.com"}
	a := runAlerts(t, server.start(t, "a@example.com,b@example.com,c@example.com,A@example.com"))
	a.Notify(moved("lb2", "one"))
	a.Notify(moved("lb3", "two"))
	testutil.Eventually(t, "the others get each mail once, and there is a warning", func() bool {
		return server.listAccepted() == "a@example.com a@example.com c@example.com c@example.com" && len(a.Warnings("lb1")) > 0
	})
	if got := a.Warnings("lb1"); len(got) != 1 || got[0].Statement != "lb1 cannot send an alert to b@example.com" || !strings.Contains(got[0].Output, "550") {
		t.Errorf("warnings: %+v", got)
	}
}

func TestAnAcceptedMailIsSentOnce(t *testing.T) {
	server := &scriptedServer{hangsUp: true}
	if answer, err := server.start(t, "a@example.com")[0].sendMessage(t.Context(), testMessage); err != nil || !strings.Contains(answer, "queued") {
		t.Errorf("the server has hung up after its 250: %q, %v", answer, err)
	}
}

func TestAMailServerMayTakeLongerThanAWebhook(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	server := &scriptedServer{confirmAfter: sendTimeout + time.Second}
	a := newAlerts(server.start(t, "a@example.com,b@example.com"), hclog.NewNullLogger())
	if err := a.Test(t.Context(), testIdentity, fsm.Event{}, func(string) {}); err != nil || server.listAccepted() != "a@example.com b@example.com" {
		t.Errorf("%v; accepted: %s", err, server.listAccepted())
	}
}

// TestAFailingServerHasOneWarning: each of its errors is different.
func TestAFailingServerHasOneWarning(t *testing.T) {
	server := &scriptedServer{rejectsMails: true}
	a := newAlerts(server.start(t, "a@example.com,b@example.com"), hclog.NewNullLogger())
	keys := map[string]bool{}
	for range 2 {
		_ = a.Test(context.WithoutCancel(t.Context()), testIdentity, fsm.Event{}, func(string) {})
		got := a.Warnings("lb1")
		if len(got) != 1 || got[0].Statement != "lb1 cannot send an alert" {
			t.Fatalf("warnings: %+v", got)
		}
		keys[got[0].Key()] = true // The leader has one finding for each key.
	}
	if len(keys) != 1 {
		t.Errorf("keys: %v", keys)
	}
}

// TestAnEditedURLSendsNoCopies: the operator corrects the address of a refused recipient.
func TestAnEditedURLSendsNoCopies(t *testing.T) {
	refused, stays, staysAfter, corrected := &fakeTarget{hangs: true}, &fakeTarget{}, &fakeTarget{}, &fakeTarget{}
	withAlerts(t, func(a *Alerts, log *testutil.Buffer) {
		before := []urlTarget{{stays, "to=a,typo", "a", ""}, {refused, "to=a,typo", "typo", ""}}
		a.Replace(newAlerts(before, logger(log)))
		wait(time.Second)
		a.Notify(moved("lb2", "one"))
		wait(time.Second)
		a.Replace(newAlerts([]urlTarget{{staysAfter, "to=a,b", "a", ""}, {corrected, "to=a,b", "b", ""}}, logger(log)))
		wait(time.Second)
		if len(stays.titles) != 1 || len(staysAfter.titles) != 0 || len(corrected.titles) != 1 {
			t.Errorf("a got %q and %q, b got %q", stays.titles, staysAfter.titles, corrected.titles)
		}
	})
}
