package healthcheck

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// portTimeout limits the probes of all ports together. Only a refusal counts, and the local kernel refuses at once.
const portTimeout = 200 * time.Millisecond

// portState is the result of one probe of a clients' port.
type portState int

const (
	portInconclusive portState = iota // the probe got no answer
	portOpen
	portRefused // refused at Site.Host, but HAProxy may listen at another address
	portClosed  // closed at all of HAProxy's addresses
)

// probePorts returns the state of each port that clients use. listeners is where HAProxy listened when it started, or nil
// if that is not known.
func probePorts(ctx context.Context, site Site, listeners []netip.AddrPort) map[uint16]portState {
	if len(site.Ports) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	listens := func(netip.AddrPort) bool { return false }
	if sockets, err := network.OpenSockets(); err == nil { // the systemd unit may forbid netlink
		defer sockets.Close()
		listens = func(at netip.AddrPort) bool {
			_, listening, _ := sockets.Queue(at)
			return listening
		}
	}
	states := map[uint16]portState{}
	for _, port := range site.Ports {
		at := netip.AddrPortFrom(site.Host, port)
		if listens(at) || slices.ContainsFunc(listeners, func(l netip.AddrPort) bool { return l.Port() == port && listens(l) }) {
			states[port] = portOpen
			continue
		}
		switch err := network.Connect(ctx, at.String()); { // Docker may redirect the port
		case err == nil:
			states[port] = portOpen
		case !errors.Is(err, unix.ECONNREFUSED):
			states[port] = portInconclusive
		case len(listeners) == 0:
			states[port] = portRefused
		default:
			states[port] = portClosed
		}
	}
	return states
}

// portHistory is what the probes of the clients' ports have shown. It has no entry for a port that buoy cannot see.
type portHistory map[uint16]portRecord

type portRecord struct {
	wasOpen     bool
	closedSince time.Time // zero while the port is open
}

// withStates returns the history after the probes that found these states.
func (h portHistory) withStates(states map[uint16]portState, now time.Time) portHistory {
	next := portHistory{}
	for port, state := range states {
		record, known := h[port]
		switch {
		case state == portOpen:
			record = portRecord{wasOpen: true}
		case state == portClosed, state == portRefused && known:
			record.closedSince = fsm.Earliest(record.closedSince, now)
		case !known:
			continue
		}
		next[port] = record
	}
	return next
}

// toBackends returns the ports as backends. HAProxy cannot count requests at a closed port, so clients are assumed to need
// every closed port.
func (h portHistory) toBackends(now time.Time) []fsm.Backend {
	var ports []fsm.Backend
	for _, port := range slices.Sorted(maps.Keys(h)) {
		record := h[port]
		b := fsm.Backend{Name: fsm.PortName(port), Port: true, State: fsm.BackendUnknown, Proven: record.wasOpen}
		switch {
		case record.closedSince.IsZero():
			b.State = fsm.BackendWorks
		case now.Sub(record.closedSince) >= fsm.BrokenAfter:
			b.State = fsm.BackendBroken
			b.Missed, b.Failing = true, true
		}
		ports = append(ports, b)
	}
	return ports
}
