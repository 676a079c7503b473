//go:build machines

package systemd

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/mail"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// stalledMailbox is a recipient for which a strictServer gives no answer.
const stalledMailbox = "stalled@example.com"

// strictServer is a mail server that allows three connections, like Microsoft 365, and records each recipient's mails.
type strictServer struct {
	t *testing.T

	mu         sync.Mutex
	scanTime   time.Duration // how long the server takes to confirm a mail
	isReopened bool          // closedMailbox accepts mail
	open       int           // connections
	overLimit  int           // mails that were refused because of too many connections
	refusals   []time.Time   // of closedMailbox
	mails      []string      // "recipient: subject"
}

func startStrictServer(t *testing.T) *strictServer {
	t.Helper()
	s := &strictServer{t: t}
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) {
		s.locked(func() { s.open++ })
		return &strictSession{server: s}, nil
	}))
	l, err := net.Listen("tcp", router+":2525")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(l) })
	t.Cleanup(func() { _ = server.Close(); running.Wait() })
	return s
}

func (s *strictServer) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// awaitMails waits until each of recipients has exactly n mails whose subject contains text.
func (s *strictServer) awaitMails(n int, text string, recipients ...string) {
	s.t.Helper()
	testutil.Eventually(s.t, "the mails with "+text, func(context.Context) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, to := range recipients {
			isOther := func(m string) bool { return !strings.HasPrefix(m, to+": ") || !strings.Contains(m, text) }
			if got := len(slices.DeleteFunc(slices.Clone(s.mails), isOther)); got != n {
				return fmt.Errorf("%s has %d, want %d: %q", to, got, n, s.mails)
			}
		}
		return nil
	})
}

func (s *strictServer) listRefusals() (refusals []time.Time) {
	s.locked(func() { refusals = slices.Clone(s.refusals) })
	return refusals
}

// strictSession is one connection to a strictServer.
type strictSession struct {
	server *strictServer
	to     string
}

func (c *strictSession) Reset() {}

func (c *strictSession) Logout() error {
	c.server.locked(func() { c.server.open-- })
	return nil
}

func (c *strictSession) Mail(string, *smtp.MailOptions) error { return nil }

func (c *strictSession) Rcpt(to string, _ *smtp.RcptOptions) (err error) {
	s := c.server
	if c.to = to; to == stalledMailbox {
		<-s.t.Context().Done()
	}
	s.locked(func() {
		if to == closedMailbox && !s.isReopened {
			s.refusals = append(s.refusals, time.Now())
			err = &smtp.SMTPError{Code: 550, Message: "no such mailbox"}
		}
	})
	return err
}

func (c *strictSession) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	s := c.server
	var scanTime time.Duration
	s.locked(func() { scanTime = s.scanTime })
	time.Sleep(scanTime)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open > 3 {
		s.overLimit++
		return &smtp.SMTPError{Code: 432, Message: "concurrent connections limit exceeded"}
	}
	s.t.Logf("%s: mail to %s: %s", time.Now().Format(time.TimeOnly), c.to, m.Header.Get("Subject"))
	s.mails = append(s.mails, c.to+": "+m.Header.Get("Subject"))
	return nil
}

// mailTo gives all machines alerts, with one URL for each list of recipients.
func (s *scene) mailTo(lists ...string) {
	urls := ""
	for _, list := range lists {
		urls += strings.Replace(mailURL, "ops@example.com", list, 1) + "\n"
	}
	s.installAlerts(urls)
}

// installAlerts gives all machines a file of alerts with the lines in urls.
func (s *scene) installAlerts(urls string) {
	runOnAll(s.machines, "printf %s '"+urls+"' | install -m 600 -o buoy /dev/stdin /etc/buoy/alerts\n"+
		`sed -i -e '$a alerts: [file:/etc/buoy/alerts]' -e '/^alerts:/d' /etc/buoy/buoy.yaml; buoy reload`)
}

func listRecipients(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("r%d@example.com", i))
	}
	return all
}

func TestHistoryRecipientsWithSpaces(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	server, lb1 := startStrictServer(t), s.machines[0]
	s.mailTo("ops+lb@example.com, a@example.com ,\tb@example.com,%20c@example.com, a@example.com, ")
	lb1.runs("buoy alert test; buoy transfer lb2")
	for _, text := range []string{"a test", "lb2 has taken"} {
		server.awaitMails(1, text, "ops+lb@example.com", "a@example.com", "b@example.com", "c@example.com")
	}
	lb1.run("sed -i 's/to=/to=on call@example.com,/' /etc/buoy/alerts")
	lb1.wantFailure("buoy reload", "line 1: to: missing or not a mail address")
}

func TestHistoryRecipientsThroughThreeConnections(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	server, lb1, lb2 := startStrictServer(t), s.machines[0], s.machines[1]
	server.locked(func() { server.scanTime = time.Second })
	five := listRecipients(5)
	s.mailTo(strings.Join(five, ","))
	runOnAll(s.machines[:2], "buoy alert test")
	server.awaitMails(2, "a test", five...)
	lb1.run("buoy transfer lb2")
	server.awaitMails(1, "lb2 has taken", five...)

	s.mailTo(five...)
	lb2.run("buoy transfer lb1")
	server.awaitMails(1, "lb1 has taken", five...)

	server.locked(func() { server.scanTime = 4 * time.Second }) // The whole test takes longer than one mail may.
	s.mailTo(strings.Join(listRecipients(20), ","))
	lb1.runs("buoy alert test")
	server.awaitMails(1, "a test", listRecipients(20)[5:]...)
	lb1.wantNoFindingFor(5*time.Second, view.CannotAlert)
	server.locked(func() {
		if server.overLimit > 0 {
			t.Errorf("%d mails have exceeded the limit", server.overLimit)
		}
	})

	// The server now drops all packets. Twenty timeouts in a row would outlast the wait for the command.
	lb1.addFirewallRules("input tcp sport 2525 drop")
	began := time.Now()
	lb1.wantFailure("buoy alert test", "20 of 20 targets", "i/o timeout")
	t.Logf("the test of a dead server has taken %v", time.Since(began))
	lb1.removeFirewallRules()
}

func TestHistoryRecipientsBesideAClosedMailbox(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	server, lb1, lb2 := startStrictServer(t), s.machines[0], s.machines[1]
	s.mailTo(closedMailbox + ",ops@example.com")
	lb1.run("buoy transfer lb2")
	server.awaitMails(1, "lb2 has taken", "ops@example.com")
	lb2.awaitStatusText("lb2 cannot send an alert to " + closedMailbox)
	lb2.run("buoy reload")
	s.machines[2].killBuoyForGood()
	server.awaitMails(1, "lb3 does not answer", "ops@example.com")

	time.Sleep(time.Until(server.listRefusals()[0].Add(5 * time.Minute)))
	testutil.Eventually(t, "the mailbox is tried again", func() bool { return len(server.listRefusals()) > 1 })
	if refusals := server.listRefusals(); len(refusals) != 2 || refusals[1].Sub(refusals[0]) < 5*time.Minute {
		t.Fatalf("the refusals were at %v", refusals)
	}
	lb2.wantFailure("buoy alert test", "550", "1 of 2 targets")

	server.locked(func() { server.isReopened = true })
	lb2.runs("buoy alert test")
	server.awaitMails(1, "lb2 has taken", closedMailbox)
	server.awaitMails(1, "lb3 does not answer", closedMailbox)
}

func TestHistoryRecipientsBesideAStalledMailbox(t *testing.T) {
	s, _ := onDigitalOcean(t, time.Second)
	s.setUp()
	s.awaitGreen()
	server, five := startStrictServer(t), listRecipients(5)
	s.mailTo(stalledMailbox + "," + strings.Join(five, ","))
	s.machines[0].run("buoy transfer lb2")
	server.awaitMails(1, "lb2 has taken", five...)
	s.machines[1].wantNoFindingFor(time.Second, view.CannotAlert) // The stalled mail has not even timed out yet.
}
