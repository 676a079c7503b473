package healthcheck

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

func TestOldSessions(t *testing.T) {
	from := func(port uint16, sinceSent time.Duration) []network.Connection {
		return []network.Connection{{Remote: netip.AddrPortFrom(netip.IPv6Loopback(), port), SinceSent: sinceSent}}
	}
	const later = 20 * time.Second
	for name, test := range map[string]struct {
		open []network.Connection
		want bool
	}{
		"an old session gets data":        {from(1, time.Second), true},
		"it lingers without data":         {from(1, time.Hour), false},
		"it has only got a TLS handshake": {from(1, later-time.Second), false},
		"a new client gets a handshake":   {from(2, 0), false},
	} {
		var sessions oldSessions
		now := time.Now()
		sessions.update(from(1, 0), now)
		now = now.Add(later)
		sessions.update(test.open, now)
		if got := sessions.areServed(now); got != test.want || sessions.areServed(now.Add(fsm.ServingFor)) {
			t.Errorf("%s: served is %v, or stays true", name, got)
		}
	}
}

func TestListSessions(t *testing.T) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	open := listSessions([]uint16{netip.MustParseAddrPort(listener.Addr().String()).Port()})
	if len(open) != 1 || open[0].Remote.String() != client.LocalAddr().String() || open[0].SinceSent > time.Hour {
		t.Errorf("got %+v, want the connection from %v", open, client.LocalAddr())
	}
}
