package notify

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/wneessen/go-mail"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// mailTimeout bounds one conversation with a mail server, which may scan a mail before it confirms it.
const mailTimeout = time.Minute

// mailLogin is how to connect to a mail server, and to log in.
type mailLogin struct {
	scheme         string // smtp with STARTTLS, which is required, or smtps
	host           string
	port           int
	noTLS          bool // smtp without STARTTLS; never with a password
	user, password string
}

// mailer sends alerts as mail to one recipient. So each recipient has its own queue, and one that is refused delays no
// other.
type mailer struct {
	mailLogin
	account   *mailAccount // shared by all mailers with this login
	from      string
	to        []string // all recipients of the URL, for the header
	recipient string   // the only one in the envelope
	redact    func(error) error
	roots     *x509.CertPool // nil for the system's certificate authorities
}

func (m *mailer) displayName() string {
	return m.scheme + "://" + m.serverAddress()
}

func (m *mailer) serverAddress() string {
	return net.JoinHostPort(m.host, strconv.Itoa(m.port))
}

// refusedRecipientError is the error of a mail server that works, but does not accept the recipient.
type refusedRecipientError struct{ error }

// permanentRefusalError is an answer with a code from 500 on, at any step before DATA. The server has not seen the mail
// by then, so it would refuse any other mail too.
type permanentRefusalError struct {
	error
	at time.Time // when the server answered
}

func (e permanentRefusalError) Unwrap() error { return e.error }

// retryAt returns when the server may be asked again.
func (e permanentRefusalError) retryAt() time.Time { return e.at.Add(refusalDelay) }

func isPermanentRefusal(err error) bool {
	_, ok := errors.AsType[permanentRefusalError](err)
	return ok
}

// sendMessage sends one mail, when it is its turn. It succeeds once the server has accepted the mail, however the
// conversation ends. It does not connect while a refusal of the login or the sender applies.
func (m *mailer) sendMessage(ctx context.Context, alert message) (string, error) {
	letter, err := m.buildMail(alert)
	if err != nil {
		return "", m.redact(err)
	}
	release, err := m.account.awaitTurn(ctx)
	if err != nil {
		return "", err
	}
	var serverErr error
	defer func() { release(serverErr) }()
	if err := m.account.findRefusal(m.from, alert); err != nil {
		return "", err
	}
	// The library leaves the connection open on some errors and ignores the end of ctx, so send closes
	// the connection itself.
	ctx, closeConn := context.WithTimeout(ctx, mailTimeout)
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
	if letter.IsDelivered() {
		m.account.forgetRefusals(m.from)
		answer := fmt.Errorf("%s answered %q for %s", m.displayName(), strings.TrimSpace(letter.ServerResponse()), m.recipient)
		return m.redact(answer).Error(), nil
	}
	failure := m.describeFailure(ctx, err)
	if isAboutServer(err) && !errors.Is(ctx.Err(), context.Canceled) {
		serverErr = failure
	}
	if refusal, ok := errors.AsType[permanentRefusalError](failure); ok {
		switch step, isAboutMail := errors.AsType[*mail.SendError](err); {
		case !isAboutMail:
			m.account.recordRefusal(anySender, refusal)
		case step.Reason == mail.ErrSMTPMailFrom:
			m.account.recordRefusal(m.from, refusal)
		}
	}
	return "", failure
}

// describeFailure returns the error, without secrets, for the library's error err. ctx is that of the conversation.
func (m *mailer) describeFailure(ctx context.Context, err error) error {
	step, isAboutMail := errors.AsType[*mail.SendError](err)
	answer, isAnswer := errors.AsType[*textproto.Error](err)
	isAboutRecipient := isAboutMail && step.Reason == mail.ErrSMTPRcptTo
	switch {
	case isAboutRecipient && step.ErrorCode() >= 500:
		return permanentRefusalError{refusedRecipientError{m.redact(step)}, time.Now()}
	case isAboutRecipient:
		return refusedRecipientError{m.redact(step)}
	case isAboutMail && step.Reason == mail.ErrSMTPMailFrom && step.ErrorCode() >= 500:
		return permanentRefusalError{m.redact(step), time.Now()}
	case !isAboutMail && isAnswer && answer.Code >= 500: // the greeting, EHLO, STARTTLS or AUTH
		return permanentRefusalError{m.redact(err), time.Now()}
	case errors.Is(ctx.Err(), context.DeadlineExceeded): // err only says that the connection is closed.
		return fmt.Errorf("the server has not accepted the mail within %.0f s", mailTimeout.Seconds())
	}
	return m.redact(err)
}

// isAboutServer reports whether the next mail would meet the library's error err too: the conversation has failed
// before it came to the mail, and the server has not called that temporary.
func isAboutServer(err error) bool {
	if _, isAboutMail := errors.AsType[*mail.SendError](err); isAboutMail {
		return false
	}
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) { // A busy server drops only some connections.
		return false
	}
	answer, ok := errors.AsType[*textproto.Error](err)
	return !ok || answer.Code >= 500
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
	letter.SetDateWithValue(alert.madeAt)
	letter.SetMessageIDWithValue(alert.id + "@" + m.localHostname())
	letter.SetGenHeader("Auto-Submitted", "auto-generated") // prevents automatic answers (RFC 3834)
	letter.SetBodyString(mail.TypeTextPlain, alert.Text)
	// The library puts each address of To into the envelope, unless it is given the header as text.
	letter.SetGenHeaderPreformatted("To", "<"+strings.Join(m.to, ">,\r\n <")+">")
	return letter, errors.Join(letter.From(m.from), letter.Bcc(m.recipient))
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
		mail.WithPort(m.port), mail.WithTimeout(mailTimeout), mail.WithTLSConfig(m.tlsConfig()), mail.WithHELO(m.localHostname()),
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

// dialServer connects to the server. A blocked port is not a slow server, so it gets only sendTimeout. With smtps, the first read
// verifies the certificate.
func (m *mailer) dialServer(ctx context.Context) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: sendTimeout}).DialContext(ctx, "tcp", m.serverAddress())
	if err == nil && m.scheme == "smtps" {
		return tls.Client(conn, m.tlsConfig()), nil
	}
	return conn, err
}
