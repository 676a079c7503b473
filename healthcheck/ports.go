package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// portTimeout bounds the tests of all ports together. Only a refusal counts, and this machine's kernel sends that at once.
const portTimeout = 200 * time.Millisecond

// portState is the result of one test of a clients' port.
type portState int

const (
	portUnclear portState = iota // no answer
	portOpen
	portRefused // at Site.Host; HAProxy may listen at another address
	portClosed  // at all of HAProxy's addresses
)

// lookAtPorts tests the clients' ports. listeners is where HAProxy listened when it started; nil if that is not known.
func lookAtPorts(ctx context.Context, site Site, listeners []netip.AddrPort) map[uint16]portState {
	if len(site.Ports) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	listens := func(netip.AddrPort) bool { return false }
	if sockets, err := network.OpenSockets(); err == nil { // a unit may forbid netlink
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
			states[port] = portUnclear
		case len(listeners) == 0:
			states[port] = portRefused
		default:
			states[port] = portClosed
		}
	}
	return states
}

// portHistory is what the tests of the clients' ports have shown. It has no entry for a port that buoy cannot see.
type portHistory map[uint16]portRecord

type portRecord struct {
	wasOpen     bool
	closedSince time.Time // zero while it is open
}

// next returns the history after these tests.
func (h portHistory) next(states map[uint16]portState, now time.Time) portHistory {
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

// facts returns the ports as backends. HAProxy counts no request at a closed port, so clients are taken to miss it.
func (h portHistory) facts(now time.Time) []fsm.Backend {
	var ports []fsm.Backend
	for _, port := range slices.Sorted(maps.Keys(h)) {
		record := h[port]
		b := fsm.Backend{Name: fmt.Sprint("port ", port), Port: true, State: fsm.BackendUnknown, Proven: record.wasOpen}
		switch {
		case record.closedSince.IsZero():
			b.State = fsm.BackendWorks
		case now.Sub(record.closedSince) >= fsm.BrokenAfter:
			b.State, b.Missed, b.Failing = fsm.BackendBroken, true, true
		}
		ports = append(ports, b)
	}
	return ports
}
