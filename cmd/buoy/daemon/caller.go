package daemon

import (
	"context"
	"net"
	"os"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// userKey is the context key for the user ID of a client of the unix socket.
type userKey struct{}

// withUser adds to ctx the ID of the user at the other end of a unix socket. It is an http.Server.ConnContext.
func withUser(ctx context.Context, c net.Conn) context.Context {
	socket, ok := c.(*net.UnixConn)
	if !ok {
		return ctx
	}
	peer, err := network.PeerCredentials(socket)
	if err != nil {
		return ctx
	}
	return context.WithValue(ctx, userKey{}, int(peer.Uid))
}

// checkMayReadSecrets returns a refusal unless the client is root or the daemon's user. Other users may administer the
// node through the socket, but must not get its secrets.
func checkMayReadSecrets(ctx context.Context) error {
	if user, ok := ctx.Value(userKey{}).(int); !ok || (user != 0 && user != os.Geteuid()) {
		return fsm.Refusef("a code gives access to the cluster's secrets, so only root can get one: run \"sudo buoy invite\"")
	}
	return nil
}
