package daemon

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
)

// Who may open the socket, but not read the secret, gets no code.
func TestOnlyWhoReadsSecretsInvites(t *testing.T) {
	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("unix", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if err := checkMayReadSecrets(withUser(t.Context(), server)); err != nil {
		t.Errorf("this user: %v", err)
	}
	for name, ctx := range map[string]context.Context{
		"another user":    context.WithValue(t.Context(), userKey{}, os.Geteuid()+1),
		"an unknown user": t.Context(),
	} {
		if _, err := (nodeAPI{}).Invite(ctx, true); err == nil {
			t.Errorf("%s gets a code", name)
		}
	}
}
