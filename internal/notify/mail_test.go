package notify

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"math/big"
	"net"
	"net/mail"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	mailUser     = "alerts@example.com"
	mailPassword = "p@ss/word hush"
)

// mailServer is an SMTP server on loopback, from another library than the client. It accepts mail only after a
// login inside TLS.
type mailServer struct {
	t     *testing.T
	roots *x509.CertPool
	addr  string
	open  bool // accepts mail without a login

	logins   atomic.Int32 // attempts, whether accepted or not
	isLocked atomic.Bool  // even the right password is refused

	mu    sync.Mutex
	mails []receivedMail
}

// receivedMail is a mail as the server has received it.
type receivedMail struct {
	secure bool
	hello  string
	from   string
	to     []string
	data   string
}

// newMailServer listens; change may alter the server first.
func newMailServer(t *testing.T, implicit bool, change func(*mailServer, *smtp.Server)) *mailServer {
	t.Helper()
	m := &mailServer{t: t, roots: x509.NewCertPool()}
	cert := certificate(t, m.roots, "127.0.0.1")
	s := smtp.NewServer(smtp.BackendFunc(func(c *smtp.Conn) (smtp.Session, error) {
		return &session{m: m, c: c}, nil
	}))
	s.Domain, s.TLSConfig, s.ErrorLog = "mail.example.com", &tls.Config{Certificates: []tls.Certificate{cert}}, quiet{}
	if change != nil {
		change(m, s)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m.addr = l.Addr().String()
	if implicit {
		l = tls.NewListener(l, s.TLSConfig)
	}
	done := make(chan struct{})
	go func() { defer close(done); _ = s.Serve(l) }()
	t.Cleanup(func() { _ = s.Close(); <-done })
	return m
}

// certificate returns a self-signed certificate for ip and adds it to roots.
func certificate(t *testing.T, roots *x509.CertPool, ip string) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "mail"}, NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.ParseIP(ip)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

type quiet struct{}

func (quiet) Printf(string, ...any) {}
func (quiet) Println(...any)        {}

// session is one connection to a mailServer.
type session struct {
	m    *mailServer
	c    *smtp.Conn
	in   bool
	mail receivedMail
}

func (s *session) AuthMechanisms() []string { return []string{sasl.Plain} }

func (s *session) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		s.m.logins.Add(1)
		if user != mailUser || password != mailPassword || s.m.isLocked.Load() {
			return &smtp.SMTPError{Code: 535, Message: "no such user " + user + " with " + password}
		}
		s.in = true
		return nil
	}), nil
}

func (s *session) Mail(from string, _ *smtp.MailOptions) error {
	if !s.in && !s.m.open {
		return smtp.ErrAuthRequired
	}
	_, s.mail.secure = s.c.TLSConnectionState()
	s.mail.from, s.mail.hello = from, s.c.Hostname()
	return nil
}

func (s *session) Rcpt(to string, _ *smtp.RcptOptions) error {
	s.mail.to = append(s.mail.to, to)
	return nil
}

func (s *session) Data(r io.Reader) error {
	data, err := io.ReadAll(r)
	s.mail.data = string(data)
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.mails = append(s.m.mails, s.mail)
	return err
}

func (s *session) Reset()        { s.mail = receivedMail{} }
func (s *session) Logout() error { return nil }

// target returns the target for the first recipient of url.
func (m *mailServer) target(url string) *mailer {
	m.t.Helper()
	return m.targets(url)[0].target.(*mailer)
}

// targets returns the target for each recipient of url. They trust the server's certificate.
func (m *mailServer) targets(url string) []urlTarget {
	m.t.Helper()
	parsed, err := parseTarget(strings.NewReplacer("HOST", m.addr, "USER", "alerts%40example.com", "PASSWORD", "p%40ss%2Fword%20hush").Replace(url))
	if err != nil {
		m.t.Fatal(err)
	}
	parsed.(*mailer).roots = m.roots
	return splitByRecipient(parsed, url)
}

const mailURL = "smtp://USER:PASSWORD@HOST/?from=buoy@example.com&to=ops@example.com,on-call+web@example.com"

var testMessage = testIdentity.newMessage(alert{
	event: fsm.Event{
		Kind: fsm.EventMoved, Subject: "203.0.113.10", From: "lb2", Reason: "lb2 ist tot – “Ausfall”", State: fsm.VRRPMaster,
		Term: 7, Leader: "lb1", At: time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC),
	},
	severity: view.SeverityWarning, addresses: testIdentity.FloatingIPs[:1],
	times: 1, since: time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC),
})

func TestMailByTLSWithAPassword(t *testing.T) {
	for _, implicit := range []bool{false, true} {
		m := newMailServer(t, implicit, nil)
		url := mailURL
		if implicit {
			url = strings.Replace(url, "smtp:", "smtps:", 1)
		}
		if _, err := m.target(url).sendMessage(t.Context(), testMessage); err != nil {
			t.Fatalf("implicit %v: %v", implicit, err)
		}
		if len(m.mails) != 1 {
			t.Fatalf("%d letters", len(m.mails))
		}
		got := m.mails[0]
		if !got.secure || got.from != "buoy@example.com" || strings.Join(got.to, " ") != "ops@example.com" {
			t.Errorf("envelope %+v", got)
		}
		read, err := mail.ReadMessage(strings.NewReader(got.data))
		if err != nil {
			t.Fatal(err)
		}
		if s := read.Header.Get("Subject"); s != "buoy web: warning: lb1 has taken 203.0.113.10 from lb2" {
			t.Errorf("subject %q", s)
		}
		if to, err := read.Header.AddressList("To"); err != nil || len(to) != 2 || len(read.Header["To"]) != 1 || read.Header.Get("Bcc") != "" {
			t.Errorf("want one header with both recipients (%v):\n%s", err, got.data)
		}
		for _, header := range []string{"Message-Id", "Date", "From", "Auto-Submitted"} {
			if read.Header.Get(header) == "" {
				t.Errorf("no %s in\n%s", header, got.data)
			}
		}
		if id := read.Header.Get("Message-Id"); !strings.Contains(got.hello, ".") || !strings.HasSuffix(id, "@"+got.hello+">") {
			t.Errorf("EHLO %s, and the Message-ID %s: want the same full name", got.hello, id)
		}
		if !strings.Contains(got.data, "Why: lb2 ist tot") {
			t.Errorf("text\n%s", got.data)
		}
	}
}

func TestFullName(t *testing.T) {
	for _, tc := range []struct{ host, from, want string }{
		{"lb1", "buoy@example.com", "lb1.example.com"},
		{"lb1.internal", "buoy@example.com", "lb1.internal"},
		{"lb1", `"a@b"@example.com`, "lb1.example.com"},
		{"lb1", "buoy@[10.0.0.1]", "lb1"},
	} {
		if got := qualifyHostname(tc.host, tc.from); got != tc.want {
			t.Errorf("%s of %s is %s, want %s", tc.host, tc.from, got, tc.want)
		}
	}
}

// TestMailKeepsThePassword: the password is not sent to a server without a valid certificate or without TLS,
// and is not in an error.
func TestMailKeepsThePassword(t *testing.T) {
	refused := func(name, url, want string, m *mailServer, trusted bool) {
		t.Helper()
		to := m.target(url)
		if !trusted {
			to.roots = nil
		}
		_, err := to.sendMessage(t.Context(), testMessage)
		if err == nil || !strings.Contains(err.Error(), want) || len(m.mails) > 0 {
			t.Errorf("%s: %v, want %q; %d letters", name, err, want, len(m.mails))
		}
		if err != nil && (strings.Contains(err.Error(), "hush") || strings.Contains(err.Error(), "cEBzcy93b3JkIGh1c2g")) {
			t.Errorf("%s: the error holds the password: %v", name, err)
		}
	}
	refused("unknown issuer", mailURL, "certificate", newMailServer(t, false, nil), false)
	refused("unknown issuer, implicit", strings.Replace(mailURL, "smtp:", "smtps:", 1), "certificate", newMailServer(t, true, nil), false)
	refused("another's certificate", mailURL, "127.0.0.2", newMailServer(t, false, func(m *mailServer, s *smtp.Server) {
		s.TLSConfig.Certificates[0] = certificate(t, m.roots, "127.0.0.2")
	}), true)
	refused("no STARTTLS", mailURL, "STARTTLS", newMailServer(t, false, func(_ *mailServer, s *smtp.Server) {
		s.TLSConfig, s.AllowInsecureAuth = nil, true
	}), true)
	refused("wrong password", strings.Replace(mailURL, "PASSWORD", "PASSWORDhush", 1), "535", newMailServer(t, false, nil), true)
	refused("no password", "smtp://HOST/?from=buoy@example.com&to=ops@example.com", "authenticate", newMailServer(t, false, nil), true)
}

func TestMailToALocalRelay(t *testing.T) {
	m := newMailServer(t, false, func(m *mailServer, s *smtp.Server) { m.open, s.TLSConfig = true, nil })
	if _, err := m.target("smtp://HOST/?from=buoy@example.com&to=ops@example.com&starttls=no").sendMessage(t.Context(), testMessage); err != nil {
		t.Fatal(err)
	}
	if len(m.mails) != 1 || m.mails[0].secure {
		t.Errorf("got %+v", m.mails)
	}
}

func TestMailToAnIPv6Address(t *testing.T) {
	// An IPv4 address in IPv6 notation needs the brackets too, and works on a machine without IPv6.
	m := newMailServer(t, false, func(m *mailServer, s *smtp.Server) { m.open, s.TLSConfig = true, nil })
	m.addr = strings.Replace(m.addr, "127.0.0.1", "[::ffff:127.0.0.1]", 1)
	if _, err := m.target("smtp://HOST/?from=buoy@example.com&to=ops@example.com&starttls=no").sendMessage(t.Context(), testMessage); err != nil {
		t.Fatal(err)
	}
	if len(m.mails) != 1 {
		t.Errorf("got %+v", m.mails)
	}
}

// TestMailToAServerThatHangs: if the server accepts and then sends nothing, the end of the context ends the
// attempt and closes the connection.
func TestMailToAServerThatHangs(t *testing.T) {
	for _, url := range []string{"smtp://HOST/?from=a@example.com&to=b@example.com", "smtps://HOST/?from=a@example.com&to=b@example.com"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			c, err := l.Accept()
			if err == nil {
				defer c.Close()
				cancel()
				_, err = io.Copy(io.Discard, c)
			}
			ended <- err
		}()
		m := &mailServer{t: t, addr: l.Addr().String()}
		if _, err := m.target(url).sendMessage(ctx, testMessage); err == nil {
			t.Error("sent")
		}
		select {
		case err := <-ended:
			if err != nil && !errors.Is(err, net.ErrClosed) && !strings.Contains(err.Error(), "reset") {
				t.Error(err)
			}
		case <-time.After(2 * time.Minute):
			t.Error("the connection is left open")
		}
		_ = l.Close()
	}
}

// TestMailToAServerThatRefuses: the connection is closed although the server waits.
func TestMailToAServerThatRefuses(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ended := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err == nil {
			defer c.Close()
			_ = c.SetDeadline(time.Now().Add(30 * time.Second))
			_, _ = io.WriteString(c, "220 mail\r\n")
			lines := bufio.NewScanner(c)
			for lines.Scan() {
				_, _ = io.WriteString(c, "554 not today\r\n")
			}
			err = lines.Err()
		}
		ended <- err
	}()
	m := &mailServer{t: t, addr: l.Addr().String()}
	_, err = m.target(mailURL).sendMessage(t.Context(), testMessage)
	if err == nil || !strings.Contains(err.Error(), "554") {
		t.Errorf("got %v", err)
	}
	var timeout net.Error
	if err := <-ended; errors.As(err, &timeout) && timeout.Timeout() {
		t.Error("the connection is left open")
	}
}

func TestMailWithoutAServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := l.Addr().(*net.TCPAddr).Port
	_ = l.Close()
	m := &mailServer{t: t, addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port))}
	_, err = m.target(mailURL).sendMessage(t.Context(), testMessage)
	if err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("got %v", err)
	}
}

// TestBlockedPort: a mail server that does not answer at a port which DigitalOcean blocks.
func TestBlockedPort(t *testing.T) {
	late := &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
	for _, tc := range []struct {
		port int
		err  error
		want string
	}{
		{587, late, "such as 2525, or a webhook"},
		{25, context.DeadlineExceeded, "DigitalOcean 25, 465 and 587; Hetzner 25 and 465; AWS 25"},
		{2525, late, ""},
		{25, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, ""},
	} {
		if _, todo := remedy.Split(explainBlockedPort(tc.port, tc.err)); !strings.Contains(todo, tc.want) || (tc.want == "" && todo != "") {
			t.Errorf("port %d, %v: %q, want %q", tc.port, tc.err, todo, tc.want)
		}
	}
	if explainBlockedPort(25, nil) != nil {
		t.Error("an error without a reason")
	}
}
