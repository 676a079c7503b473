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

// notServed is what was seen instead of an answer. It is ErrNotServed.
type notServed string

func (n notServed) Error() string { return string(n) }

func (n notServed) Is(err error) bool { return err == ErrNotServed }

// errSpeaksFirst means that the port cannot be tested. The bridge never tries again: MySQL adds up connections without a
// login, however rare they are, and on a balancer without the address no client resets that count.
var errSpeaksFirst = remedy.Add(notServed("the server speaks first there, as with SMTP or MySQL"),
	"such a port cannot be tested, and its clients are not relayed")

// get sends a request for the monitor URL. The error says why the answer does not show that it was understood.
func (p prover) get(conn net.Conn, address netip.AddrPort) error {
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: buoy-bridge\r\nConnection: close\r\n\r\n", p.path, address); err != nil {
		return err
	}
	r := bufio.NewReader(conn)
	first, err := r.Peek(len("HTTP"))
	if err != nil {
		return err
	}
	if err := recognize(first); err != nil {
		return err
	}
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode == http.StatusBadRequest {
		return notServed("HTTP status 400")
	}
	return nil
}

// recognize returns an error if an answer that begins with these bytes is not in HTTP.
func recognize(first []byte) error {
	const alert = "\x15\x03" // the type of a TLS record, and the version
	switch {
	case string(first[:len("HTTP")]) == "HTTP":
		return nil
	case string(first[:len(alert)]) == alert:
		return notServed("TLS instead of HTTP")
	case first[0] == '<':
		return notServed("an error page without an HTTP header")
	}
	return errSpeaksFirst
}

// outcome returns the result of a request that ended with err. The text does not depend on the connection.
func (d dialect) outcome(err error) error {
	protocol := "HTTP"
	if d.tls {
		protocol = "TLS"
	}
	remote, failed := errors.AsType[*net.OpError](err)
	other, foreign := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case err == nil, errors.Is(err, ErrNotServed):
		return err
	case network.TimedOut(err):
		return fmt.Errorf("no answer in %s: %w", protocol, os.ErrDeadlineExceeded)
	case failed && remote.Op == "remote error":
		return errAlert
	case foreign && errors.Is(recognize(other.RecordHeader[:]), errSpeaksFirst):
		return errSpeaksFirst
	case foreign:
		return notServed("HTTP instead of TLS")
	}
	return notServed("connection closed after a request in " + protocol)
}
