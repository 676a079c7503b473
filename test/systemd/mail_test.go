//go:build machines

package systemd

import (
	"io"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/buoy-lb/buoy/internal/view"
)

const mailURL = "smtp://" + router + ":2525/?from=buoy@example.com&to=ops@example.com&starttls=no"

// inbox is a mail server that all machines reach. It is also each of its sessions.
type inbox struct {
	t             *testing.T
	isGreylisting atomic.Bool  // the next recipient is refused once
	scanTime      atomic.Int64 // how long the server takes to confirm a mail, as a time.Duration
	mu            sync.Mutex
	subjects      []string // without the cluster's name and the severity
	texts         []string // the subject and the body of each mail, in one line
	mails         []wholeMail
}

// wholeMail is a mail as its recipient sees it.
type wholeMail struct {
	at                time.Time
	to, subject, body string
}

// subjectParts matches every subject. The previous release sends no severity.
var subjectParts = regexp.MustCompile(`^(?:buoy [^:]*: )?(?:(info|warning|critical): )?(.*)$`)

// splitSubject returns the severity in a subject, if it has one, and the title that follows.
func splitSubject(subject string) (severity view.Severity, title string) {
	parts := subjectParts.FindStringSubmatch(subject)
	return view.Severity(parts[1]), parts[2]
}

func startMailServer(t *testing.T) *inbox {
	t.Helper()
	in := &inbox{t: t}
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return in, nil }))
	l, err := net.Listen("tcp", router+":2525")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(l) })
	t.Cleanup(func() { _ = server.Close(); running.Wait() })
	return in
}

func (*inbox) Mail(string, *smtp.MailOptions) error { return nil }
func (*inbox) Reset()                               {}
func (*inbox) Logout() error                        { return nil }

// closedMailbox is a recipient that the inbox refuses.
const closedMailbox = "gone@example.com"

func (in *inbox) Rcpt(to string, _ *smtp.RcptOptions) error {
	if in.isGreylisting.Swap(false) {
		return &smtp.SMTPError{Code: 450, Message: "try again later"}
	}
	if to == closedMailbox {
		return &smtp.SMTPError{Code: 550, Message: "no such mailbox"}
	}
	return nil
}

func (in *inbox) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(quotedprintable.NewReader(m.Body))
	time.Sleep(time.Duration(in.scanTime.Load()))
	in.mu.Lock()
	defer in.mu.Unlock()
	in.t.Logf("mail: %s\n%s", m.Header.Get("Subject"), body)
	_, title := splitSubject(m.Header.Get("Subject"))
	in.subjects = append(in.subjects, title)
	in.mails = append(in.mails, wholeMail{
		at: time.Now(), to: m.Header.Get("To"), subject: m.Header.Get("Subject"), body: string(body),
	})
	in.texts = append(in.texts, strings.Join(strings.Fields(m.Header.Get("Subject")+" "+string(body)), " "))
	return err
}

// hasText reports whether a mail since the last call of clear has text.
func (in *inbox) hasText(text string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.ContainsFunc(in.texts, func(mail string) bool { return strings.Contains(mail, text) })
}

// list returns the subjects of the mails since the last call of clear, sorted.
func (in *inbox) list() []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Sorted(slices.Values(in.subjects))
}

// listMatching returns the subjects that match pattern, in the order in which they have arrived.
func (in *inbox) listMatching(pattern string) []string {
	in.mu.Lock()
	defer in.mu.Unlock()
	matches := regexp.MustCompile(pattern).MatchString
	return slices.DeleteFunc(slices.Clone(in.subjects), func(subject string) bool { return !matches(subject) })
}

// listWhole returns the mails since the last call of clear, in the order in which they have arrived.
func (in *inbox) listWhole() []wholeMail {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.mails)
}

func (in *inbox) clear() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.subjects, in.texts, in.mails = nil, nil, nil
}

// alertCommands matches the commands in the advice on alerts that follow the line with the URL.
var alertCommands = regexp.MustCompile(`(?m)^    url='.*'\n((?:    .*\n)+)`)

// pasteAlertAdvice runs the commands in the advice that setup has printed, with the URL of the inbox, and returns their output.
func (s *scene) pasteAlertAdvice(m *machine) string {
	s.t.Helper()
	found := alertCommands.FindStringSubmatch(s.advice)
	if found == nil {
		s.t.Fatalf("no advice on alerts in:\n%s", s.advice)
	}
	return m.run("url='" + mailURL + "'\n" + found[1])
}

// sendAlertsByMail gives all machines alerts, and returns their empty inbox.
func (s *scene) sendAlertsByMail() *inbox {
	s.t.Helper()
	in := startMailServer(s.t)
	for _, m := range s.machines {
		s.pasteAlertAdvice(m)
	}
	in.clear()
	return in
}
