package sandbox

import (
	"context"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"
)

// Server is an application behind a HAProxy. It can be stopped, and started again at the same address.
type Server struct {
	Address string // host:port
	// Handler answers the requests from the next Start on.
	Handler http.Handler

	http     *http.Server // nil while it is stopped
	listener *net.TCPListener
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
	s.Address, s.http, s.listener = l.Addr().String(), server, l.(*net.TCPListener)
	go func() { _ = server.Serve(l) }() // Serve returns when Stop closes the server.
	return nil
}

// Stop closes the server's port and its connections.
func (s *Server) Stop() {
	if s.http == nil {
		return
	}
	// Closing the server does not always free the port: Serve may not have begun yet, and a child process that is being started
	// holds a copy of the socket until it calls exec. On Linux, shutting the socket down stops all copies from listening.
	if socket, err := s.listener.SyscallConn(); err == nil {
		_ = socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
	}
	_ = s.http.Close()
	s.http, s.listener = nil, nil
}
