package notify

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// mailer sends alerts as mail.
type mailer struct {
	scheme         string // smtp with STARTTLS, which is required, or smtps
	host           string
	port           int
	noTLS          bool // smtp without STARTTLS; never with a password
	user, password string
	from           string
	to             []string
	redact         func(error) error
	roots          *x509.CertPool // nil for the system's certificate authorities
}

func (m *mailer) displayName() string {
	return m.scheme + "://" + m.serverAddress()
}

func (m *mailer) serverAddress() string {
	return net.JoinHostPort(m.host, strconv.Itoa(m.port))
}

// sendMessage sends one mail to all recipients.
func (m *mailer) sendMessage(ctx context.Context, alert message) (string, error) {
	letter, err := m.buildMail(alert)
	if err != nil {
		return "", m.redact(err)
	}
	// The library leaves the connection open on some errors and ignores the end of ctx, so send closes
	// the connection itself.
	ctx, closeConn := context.WithCancel(ctx)
	defer closeConn()
	// The address that the library passes lacks the brackets around an IPv6 address, so dial ignores it.
	dial := func(context.Context, string, string) (net.Conn, error) {
		conn, err := m.dialServer(ctx)
		if err == nil {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
		}
		return conn, explainBlockedPort(m.port, err)
	}
	client, err := mail.NewClient(m.host, append(m.clientOptions(), mail.WithDialContextFunc(dial))...)
	if err != nil {
		return "", m.redact(err)
	}
	err = client.DialAndSendWithContext(ctx, letter)
	if err == nil {
		return m.redact(fmt.Errorf("%s answered %q", m.displayName(), strings.TrimSpace(letter.ServerResponse()))).Error(), nil
	}
	return "", m.redact(err)
}

// explainBlockedPort returns err, the error of a connection to port. After a timeout on a port that clouds block, it adds
// a remedy.
func explainBlockedPort(port int, err error) error {
	netErr, ok := errors.AsType[net.Error](err)
	if !ok || !netErr.Timeout() || !slices.Contains([]int{25, 465, 587}, port) {
		return err
	}
	return remedy.Add(err, "clouds block mail ports (DigitalOcean 25, 465 and 587; Hetzner 25 and 465; AWS 25): "+
		"use another port of the mail service, such as 2525, or a webhook")
}

// buildMail returns alert as a mail.
func (m *mailer) buildMail(alert message) (*mail.Msg, error) {
	letter := mail.NewMsg()
	letter.Subject(alert.Title)
	letter.SetDate()
	letter.SetMessageIDWithValue(rand.Text() + "@" + m.localHostname())
	letter.SetGenHeader("Auto-Submitted", "auto-generated") // prevents automatic answers (RFC 3834)
	letter.SetBodyString(mail.TypeTextPlain, alert.Text)
	return letter, errors.Join(letter.From(m.from), letter.To(m.to...))
}

// localHostname returns this machine's name with a domain, for HELO and the Message-ID.
func (m *mailer) localHostname() string {
	name, _ := os.Hostname() // If there is no hostname, mail.NewClient fails.
	return qualifyHostname(name, m.from)
}

// qualifyHostname returns host with a domain, because some mail servers accept no name without a domain. If host has no
// domain, it gets the domain of the mail address from.
func qualifyHostname(host, from string) string {
	domain := from[strings.LastIndexByte(from, '@')+1:]
	if strings.Contains(host, ".") || strings.HasPrefix(domain, "[") { // an IP address is no domain
		return host
	}
	return host + "." + domain
}

func (m *mailer) clientOptions() []mail.Option {
	options := []mail.Option{
		mail.WithPort(m.port), mail.WithTimeout(sendTimeout), mail.WithTLSConfig(m.tlsConfig()), mail.WithHELO(m.localHostname()),
	}
	switch {
	case m.scheme == "smtps":
		options = append(options, mail.WithSSL())
	case m.noTLS:
		options = append(options, mail.WithTLSPolicy(mail.NoTLS))
	default:
		options = append(options, mail.WithTLSPolicy(mail.TLSMandatory))
	}
	if m.user != "" { // always inside TLS, where every server accepts a plain password
		options = append(options, mail.WithUsername(m.user), mail.WithPassword(m.password),
			mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlain, mail.SMTPAuthLogin, mail.SMTPAuthSCRAMSHA256, mail.SMTPAuthCramMD5))
	}
	return options
}

func (m *mailer) tlsConfig() *tls.Config {
	return &tls.Config{ServerName: m.host, MinVersion: tls.VersionTLS12, RootCAs: m.roots}
}

// dialServer connects to the server. With smtps it has verified the certificate when it returns.
func (m *mailer) dialServer(ctx context.Context) (net.Conn, error) {
	if m.scheme == "smtps" {
		return (&tls.Dialer{Config: m.tlsConfig()}).DialContext(ctx, "tcp", m.serverAddress())
	}
	return new(net.Dialer).DialContext(ctx, "tcp", m.serverAddress())
}
