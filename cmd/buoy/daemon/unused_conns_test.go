package daemon

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// TestSilentConnections: a server stops although clients have sent nothing, or half a request.
func TestSilentConnections(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{Handler: http.NotFoundHandler()}
	closeUnusedOnShutdown(s)
	accepted := make(chan bool, 2)
	track := s.ConnState
	s.ConnState = func(c net.Conn, state http.ConnState) {
		track(c, state)
		accepted <- true
	}
	go func() { _ = s.Serve(l) }()
	for _, sent := range []string{"", "GET / HT"} {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := io.WriteString(c, sent); err != nil {
			t.Fatal(err)
		}
		<-accepted
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second) // net/http itself gives up after five
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Errorf("%v after %v", err, time.Since(began))
	}
}
