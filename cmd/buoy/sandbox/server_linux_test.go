package sandbox

import (
	"net/http"
	"testing"
)

// TestServerRestartsWhileItsSocketHasACopy keeps a copy of the listening socket open, as a child process does between fork and exec.
func TestServerRestartsWhileItsSocketHasACopy(t *testing.T) {
	server := &Server{Address: "127.0.0.1:0", Handler: http.NotFoundHandler()}
	if err := server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer server.Stop()
	socketCopy, err := server.listener.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socketCopy.Close()

	server.Stop()
	if err := server.Start(t.Context()); err != nil {
		t.Errorf("the server does not start again at %s: %v", server.Address, err)
	}
}
