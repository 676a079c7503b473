package daemon

import (
	"context"
	"net"
	"os"
	"syscall"

	"github.com/buoy-lb/buoy/fsm"
)

type userKey struct{}

// withUser is for http.Server.ConnContext: it adds the ID of the user at the other end of a unix socket.
func withUser(ctx context.Context, c net.Conn) context.Context {
	socket, ok := c.(*net.UnixConn)
	if !ok {
		return ctx
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return ctx
	}
	var peer *syscall.Ucred
	controlErr := raw.Control(func(fd uintptr) {
		peer, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if controlErr != nil || err != nil {
		return ctx
	}
	return context.WithValue(ctx, userKey{}, int(peer.Uid))
}

// mayReadSecrets refuses users who administer the node through the socket but cannot read its secrets.
func mayReadSecrets(ctx context.Context) error {
	if user, ok := ctx.Value(userKey{}).(int); !ok || user != 0 && user != os.Geteuid() {
		return fsm.Refusef("a code gives access to the cluster's secrets, so only root can get one: run \"sudo buoy invite\"")
	}
	return nil
}
