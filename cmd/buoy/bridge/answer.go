package bridge

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// notServedError describes what a probe has received instead of an answer. It matches ErrNotServed.
type notServedError string

func (n notServedError) Error() string { return string(n) }

func (n notServedError) Is(err error) bool { return err == ErrNotServed }

// errSpeaksFirst means that the port cannot be probed. The bridge never tries again: MySQL counts connections without a
// login and blocks their source, however rare they are. On a balancer without the address, no client resets that count.
var errSpeaksFirst = remedy.Add(notServedError("the server speaks first there, as with SMTP or MySQL"),
	"such a port cannot be tested, and its clients are not relayed")

// requestMonitorURL sends a request for the monitor URL on conn. It returns an error unless the answer shows that HAProxy
// has understood the request.
func (p prober) requestMonitorURL(conn net.Conn, address netip.AddrPort) error {
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: buoy-bridge\r\nConnection: close\r\n\r\n", p.path, address); err != nil {
		return err
	}
	r := bufio.NewReader(conn)
	first, err := r.Peek(len("HTTP"))
	if err != nil {
		return err
	}
	if err := requireHTTP(first); err != nil {
		return err
	}
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode == http.StatusBadRequest {
		return notServedError("HTTP status 400")
	}
	return nil
}

// requireHTTP returns an error if an answer that begins with these bytes is not HTTP.
func requireHTTP(first []byte) error {
	const alert = "\x15\x03" // the type of a TLS record, and the version
	switch {
	case string(first[:len("HTTP")]) == "HTTP":
		return nil
	case string(first[:len(alert)]) == alert:
		return notServedError("TLS instead of HTTP")
	case first[0] == '<':
		return notServedError("an error page without an HTTP header")
	}
	return errSpeaksFirst
}

// normalizeError translates the error of a request into the result of a probe. The text leaves out the connection's
// addresses, so that repeated failures have the same text.
func (d dialect) normalizeError(err error) error {
	protocol := "HTTP"
	if d.tls {
		protocol = "TLS"
	}
	opErr, isOpErr := errors.AsType[*net.OpError](err)
	recordErr, notTLS := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case err == nil, errors.Is(err, ErrNotServed):
		return err
	case network.TimedOut(err):
		return fmt.Errorf("no answer in %s: %w", protocol, os.ErrDeadlineExceeded)
	case isOpErr && opErr.Op == "remote error":
		return errAlert
	case notTLS && errors.Is(requireHTTP(recordErr.RecordHeader[:]), errSpeaksFirst):
		return errSpeaksFirst
	case notTLS:
		return notServedError("HTTP instead of TLS")
	}
	return notServedError("connection closed after a request in " + protocol)
}
