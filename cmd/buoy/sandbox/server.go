package sandbox

import (
	"context"
	"io"
	"net/http"
	"time"
)

// Server is an application behind a HAProxy. It can be stopped, and started again at the same address.
type Server struct {
	Address string // host:port
	// Handler answers the requests from the next Start on.
	Handler http.Handler

	http *http.Server // nil while it is stopped
}

// NewServer starts a server that answers every request with status 200. Close stops it.
func (c *Cluster) NewServer() (*Server, error) {
	s := &Server{
		Address: c.net.formatAddress(cloudHost, 0),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello from the backend\n") }),
	}
	c.onClose(s.Stop)
	return s, s.Start(context.Background())
}

// Start starts the server, unless it is running.
func (s *Server) Start(ctx context.Context) error {
	if s.http != nil {
		return nil
	}
	l, err := listenTCP(ctx, s.Address)
	if err != nil {
		return err
	}
	server := &http.Server{Handler: s.Handler, ReadHeaderTimeout: time.Second}
	s.Address, s.http = l.Addr().String(), server
	go func() { _ = server.Serve(l) }() // Serve returns when Stop closes the server.
	return nil
}

// Stop closes the server's port and its connections.
func (s *Server) Stop() {
	if s.http != nil {
		_ = s.http.Close()
		s.http = nil
	}
}
