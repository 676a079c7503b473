package healthcheck

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// maxAnswer is how many bytes of an answer are read.
const maxAnswer = 64 << 10

// RequestOptions say for which site a URL is requested, and which certificates are accepted. The zero value is right for
// a URL with the name of the site.
type RequestOptions struct {
	Host       string // the Host header; if "", the host of the URL
	ServerName string // the name in the certificate; if "", the host of the URL
	CAFile     string // the certificates (PEM) to trust, read for each request; if "", the system's certificates
	Insecure   bool   // accept any certificate
}

// fetchStatus sends a GET, reads the answer up to maxAnswer and returns the status code. It follows no redirects and uses
// no proxy. The text of an error is meant for the operator. For tcp://host:port it only tests whether the port is open, and
// returns the status 0.
func (o RequestOptions) fetchStatus(ctx context.Context, address string) (int, error) {
	if target, ok := strings.CutPrefix(address, "tcp://"); ok {
		return 0, network.Connect(ctx, target)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return 0, redactedError{err}
	}
	req.Host, req.Close = o.Host, true
	req.Header.Set("User-Agent", "buoy-healthcheck")
	status, err := o.roundTrip(ctx, req)
	if err != nil {
		return 0, fmt.Errorf("GET %s: %w%s", redact.URL(address), redactedError{err}, suggestRequestRemedy(err))
	}
	return status, nil
}

// redactedError is an error without the secrets in its text. The error for a malformed answer quotes the answer, which
// may repeat the request.
type redactedError struct{ error }

func (e redactedError) Error() string { return redact.Text(e.error.Error()) }

func (e redactedError) Unwrap() error { return e.error }

// roundTrip sends req on a new connection and returns the status code. A reused connection would keep an old HAProxy worker
// alive, and an http.Transport would start three goroutines for each request.
func (o RequestOptions) roundTrip(ctx context.Context, req *http.Request) (int, error) {
	conn, err := o.dialServer(ctx, req.URL)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	defer network.InterruptWith(ctx, conn)()
	if err := req.Write(conn); err != nil {
		return 0, err
	}
	answer := bufio.NewReader(io.LimitReader(conn, maxAnswer))
	for {
		resp, err := http.ReadResponse(answer, req)
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		switch {
		case err != nil && !errors.Is(err, io.ErrUnexpectedEOF): // the server or maxAnswer may cut the body off
			return 0, fmt.Errorf("status %d, but reading the body failed: %w", resp.StatusCode, err)
		case resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols: // not an early hint
			return resp.StatusCode, nil
		}
	}
}

// dialServer connects to the server of u.
func (o RequestOptions) dialServer(ctx context.Context, u *url.URL) (net.Conn, error) {
	plain := &net.Dialer{KeepAlive: -1} // saves system calls
	if u.Scheme != "https" {
		return plain.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80")))
	}
	config := &tls.Config{ServerName: o.ServerName, InsecureSkipVerify: o.Insecure}
	if o.CAFile != "" {
		pem, err := textfile.Read(o.CAFile, textfile.MaxCertificate)
		if err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("ca_file: %s has no certificate in PEM format", o.CAFile)
		}
	}
	secure := tls.Dialer{NetDialer: plain, Config: config}
	return secure.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
}

// probeWithInvalidRequest sends a line that is not HTTP to the server of address. It reports whether the server answers, and
// whether it closes the connection instead.
func (o RequestOptions) probeWithInvalidRequest(ctx context.Context, address string) (answers, closes bool) {
	u, err := url.Parse(address)
	if err != nil {
		return false, false
	}
	conn, err := o.dialServer(ctx, u)
	if err != nil {
		return false, false
	}
	defer conn.Close()
	defer network.InterruptWith(ctx, conn)()
	if _, err := io.WriteString(conn, "buoy\r\n\r\n"); err != nil {
		return false, false
	}
	_, err = conn.Read(make([]byte, 1))
	return err == nil, errors.Is(err, io.EOF)
}

// suggestRequestRemedy returns a remedy to append to the text of err, or "" if err needs no explanation.
func suggestRequestRemedy(err error) string {
	switch {
	case errors.As(err, &x509.HostnameError{}):
		return "; set server_name to a name in the certificate"
	case errors.As(err, &x509.UnknownAuthorityError{}):
		return "; name its CA in ca_file, or set insecure: true"
	case errors.As(err, &tls.RecordHeaderError{}):
		return "; does this port serve plain HTTP?"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), strings.Contains(err.Error(), "malformed HTTP"):
		return "; does this port expect TLS, HTTP/2 or the PROXY protocol? A second, plain bind on 127.0.0.1 can be checked"
	}
	return ""
}
