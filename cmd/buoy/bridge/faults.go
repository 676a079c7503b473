package bridge

import (
	"errors"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// faultDelay is how long a port must have failed its probes before the daemon is told. A restart of HAProxy takes less.
const faultDelay = 10 * time.Second

// findFaults returns, for each healthy peer, the first port to which the bridge has been unable to relay for faultDelay. A
// peer may have closed the unlisted ports, as it has while the operator adds or retires them.
func (t *targets) findFaults(now time.Time, unlisted ...uint16) (found []fsm.RelayFault) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, peer := range t.peers {
		if !peer.healthy || peer.clientsFail { // The status says already what is wrong there.
			continue
		}
		for _, port := range t.ports {
			address := netip.AddrPortFrom(peer.address, port)
			p := t.results[address]
			isExcused := classifyFault(p.err) == fsm.RelayRefused && slices.Contains(unlisted, port)
			if peer.offers(port) && p.isFault(now) && !isExcused {
				text, _ := remedy.Split(p.err)
				found = append(found, fsm.RelayFault{Member: peer.name, At: address, Kind: classifyFault(p.err), Error: text, Process: peer.process})
				break
			}
		}
	}
	return found
}

// isFault reports whether the port has failed for long enough. A port that has never answered a request may speak a protocol
// that the bridge cannot relay, and nobody can repair that.
func (p probeResult) isFault(now time.Time) bool {
	if p.failingSince.IsZero() || now.Sub(p.failingSince) < faultDelay {
		return false
	}
	return p.hasWorked || classifyFault(p.err) != fsm.RelayNotServed
}

func classifyFault(err error) fsm.RelayFaultKind {
	switch {
	case errors.Is(err, ErrNoHeader):
		return fsm.RelayNoHeader
	case errors.Is(err, ErrNotServed), errors.Is(err, errSpeaksFirst):
		return fsm.RelayNotServed
	case errors.Is(err, syscall.ECONNREFUSED):
		return fsm.RelayRefused
	}
	return fsm.RelayNoAnswer
}
