package healthcheck

import (
	"net/netip"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

const (
	// maxSessions is how many of the clients' connections are examined. The kernel lists them in a stable order.
	maxSessions = 500
	// handshakeTime is how long after a client has connected HAProxy may send it data of its own, as for TLS.
	handshakeTime = 5 * time.Second
)

// oldSessions follows the clients that were connected when all new connections to an unchecked backend began to fail.
// HAProxy's statistics do not show whether they are still served, and omit those in the old process of a reload.
type oldSessions struct {
	known    map[[2]netip.AddrPort]bool // by local and remote address; nil before the first listing
	listedAt time.Time                  // when known was listed
	servedAt time.Time                  // when one of them was last sent data
}

// update examines the connections that are open now.
func (s *oldSessions) update(open []network.Connection, now time.Time) {
	isFirst := s.known == nil
	if isFirst {
		s.known, s.listedAt = map[[2]netip.AddrPort]bool{}, now
	}
	for _, conn := range open {
		ends := [2]netip.AddrPort{conn.Local, conn.Remote}
		if isFirst {
			s.known[ends] = true
		}
		sentAt := now.Add(-conn.SinceSent)
		if s.known[ends] && sentAt.After(s.listedAt.Add(handshakeTime)) && sentAt.After(s.servedAt) {
			s.servedAt = sentAt
		}
	}
}

// areServed reports whether one of the clients has recently been sent data.
func (s *oldSessions) areServed(now time.Time) bool { return now.Sub(s.servedAt) < fsm.ServingFor }

// hasMonitorURIAt reports whether the port is that of an HTTP monitor URL. A connection there may only belong to
// somebody who polls that URL, and the statistics show the real clients.
func (h *HAProxy) hasMonitorURIAt(port uint16) bool {
	return strings.HasPrefix(h.monitorURL, "http") && port == h.monitorAddr.Port()
}

// listSessions returns the connections to these ports that have not ended. It returns nil if the kernel does not tell.
func listSessions(ports []uint16) (open []network.Connection) {
	sockets, err := network.OpenSockets()
	if err != nil { // the systemd unit may forbid netlink
		return nil
	}
	defer sockets.Close()
	var at []netip.AddrPort
	for _, port := range ports {
		at = append(at, netip.AddrPortFrom(netip.Addr{}, port))
	}
	_ = sockets.Connections(at, func(conn network.Connection) bool { // After an error, the first ones are enough.
		if conn.Idle != network.NeverActive {
			open = append(open, conn)
		}
		return len(open) < maxSessions
	})
	return open
}
