package cloudhttp

import (
	"errors"
	"io"
	"net"
	"testing"

	"go.uber.org/goleak"

	"github.com/buoy-lb/buoy/test/testutil"
)

func TestMain(m *testing.M) {
	testutil.UnsetProxyVariables()
	goleak.VerifyTestMain(m)
}

// allowWrite is the check of a ticket that never expires.
func allowWrite() error { return nil }

// TestPermitIsForOneConnection: net/http uses a second connection after the first one has carried bytes. No server
// can cause that reliably.
func TestPermitIsForOneConnection(t *testing.T) {
	var first, second discard
	p := &permit{check: allowWrite}
	a, b := &guardedConn{Conn: &first}, &guardedConn{Conn: &second}
	armConn(a, p)
	armConn(b, p)
	if n, err := a.Write([]byte("POST")); n != 4 || err != nil {
		t.Fatal(n, err)
	}
	if n, err := b.Write([]byte("POST")); n != 0 || !errors.Is(err, errPermitUsedUp) || second.n != 0 {
		t.Errorf("second connection: %d, %v; want refused", n, err)
	}
	if _, err := a.Write([]byte(" / HTTP/1.1")); err != nil {
		t.Errorf("the rest of the request on the first connection: %v", err)
	}
	p.expire(true)
	if _, err := a.Write([]byte("more")); !errors.Is(err, errPermitUsedUp) {
		t.Errorf("after the answer: %v; want refused", err)
	}
	armConn(a, nil)
	if _, err := a.Write([]byte("GET")); err != nil {
		t.Errorf("a read on the same connection: %v", err)
	}
}

type discard struct {
	net.Conn
	n int
}

func (d *discard) Write(b []byte) (int, error) { d.n += len(b); return len(b), nil }

// TestUnguardableConnectionIsClosed: a connection that is not a guardedConn is never written to.
func TestUnguardableConnectionIsClosed(t *testing.T) {
	a, b := net.Pipe()
	defer b.Close()
	armConn(a, &permit{check: allowWrite})
	if _, err := a.Write([]byte("POST")); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("write: %v; want a closed connection", err)
	}
}

// TestNothingIsWrittenAfterTheEnd: a blocked Write has ended when end returns, and no other one succeeds.
func TestNothingIsWrittenAfterTheEnd(t *testing.T) {
	ours, theirs := net.Pipe() // unbuffered: Write blocks until it is read
	defer theirs.Close()
	p := &permit{}
	c := &guardedConn{Conn: ours}
	armConn(c, p)
	writing := make(chan struct{})
	p.check = func() error { close(writing); return nil }
	wrote := make(chan error, 1)
	go func() {
		_, err := c.Write([]byte("POST"))
		wrote <- err
	}()
	<-writing
	p.expire(false)
	p.check = func() error { t.Error("checked after the end"); return nil }
	if _, err := c.Write([]byte("POST")); !errors.Is(err, errPermitUsedUp) {
		t.Errorf("write after the end: %v", err)
	}
	if err := <-wrote; err == nil {
		t.Error("the blocked write has succeeded")
	}
}
