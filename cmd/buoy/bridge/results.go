package bridge

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
)

// probeResult is the result of the last probe of one port of a peer.
type probeResult struct {
	dialect  dialect
	answered bool      // err is HAProxy's settled answer, so no request is needed until the peer changes
	err      error     // nil if the port can serve clients
	due      time.Time // when the next probe begins
	slow     bool      // other targets are tried first
	timeouts int       // how many probes in a row have timed out

	failingSince time.Time // zero if err is nil, or if the peer has changed since
	hasWorked    bool      // a probe has passed at some time
}

// runProbeLoop probes all ports of the peers, each when it is due, until ctx ends.
func (t *targets) runProbeLoop(ctx context.Context) error {
	for {
		t.probeDuePorts(ctx, time.Now())
		if clock.Sleep(ctx, clock.UntilNext(probeRetryInterval)) != nil {
			return nil
		}
	}
}

// probeDuePorts probes the ports that are due at now.
func (t *targets) probeDuePorts(ctx context.Context, now time.Time) {
	var probes sync.WaitGroup
	defer probes.Wait()
	for address, last := range t.findDuePorts(now) {
		probes.Go(func() {
			how, err := t.probePort(ctx, address, last)
			if ctx.Err() == nil {
				t.recordResult(address, how, err)
			}
		})
	}
}

// probePort finds out whether clients can be relayed to address. It sends a request only after the peer has changed, and
// otherwise just connects. A request may reach a server behind HAProxy, such as a database that blocks machines which often
// connect without a login.
func (t *targets) probePort(ctx context.Context, address netip.AddrPort, last probeResult) (dialect, error) {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := network.Connect(limited, address.String()); err != nil {
		return last.dialect, err
	}
	if last.answered { // it is enough that the port is open
		return last.dialect, last.err
	}
	how, err := t.prober.detectDialect(ctx, address, last.dialect)
	if network.TimedOut(err) && last.timeouts+1 >= maxTimeouts {
		err = notServedError(err.Error()) // a server that waits for something other than a request
	}
	return how, err
}

// findDuePorts returns the ports to probe at now, each with the result of its last probe.
func (t *targets) findDuePorts(now time.Time) map[netip.AddrPort]probeResult {
	t.mu.Lock()
	defer t.mu.Unlock()
	due := map[netip.AddrPort]probeResult{}
	for _, p := range t.peers {
		for _, port := range t.ports {
			address := netip.AddrPortFrom(p.address, port)
			last, probed := t.results[address]
			if !probed {
				last.dialect.tls = port == 443
			}
			if p.healthy && p.offers(port) && !last.due.After(now) && !errors.Is(last.err, errSpeaksFirst) {
				due[address] = last
			}
		}
	}
	return due
}

// markSlow records that address did not answer in time, or later than another target. It is tried last until it passes a
// probe.
func (t *targets) markSlow(address netip.AddrPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, probed := t.results[address]; probed {
		p.due = time.Now()
		p.slow = true
		t.results[address] = p
	}
}

// recordDialError records that the relay could not connect to address. The next probe decides when it is a target again.
func (t *targets) recordDialError(address netip.AddrPort, err error) {
	t.mu.Lock()
	how := t.results[address].dialect
	t.mu.Unlock()
	t.recordResult(address, how, err)
}

// recordResult stores the result of a probe, and logs a change. It ignores a shortage of local ports, which says nothing
// about the peer.
func (t *targets) recordResult(address netip.AddrPort, how dialect, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return
	case err == nil && how.noHeader && t.proxied[address.Port()]:
		err = ErrNoHeader
	}
	old, probed := t.results[address]
	now := time.Now()
	next := probeResult{dialect: how, err: err, due: now.Add(probeInterval)}
	worked := probed && old.err == nil // a single failure of a working port may be transient
	rejected := errors.Is(err, ErrNoHeader) || errors.Is(err, ErrNotServed)
	next.answered = err == nil || (rejected && !worked)
	if err != nil {
		t.scheduleOtherPorts(address, now)
	}
	if !next.answered {
		next.due = now.Add(probeRetryInterval)
	}
	if network.TimedOut(err) {
		next.timeouts = old.timeouts + 1
		if worked && next.timeouts < maxTimeouts {
			next.dialect, next.answered = old.dialect, old.answered
			next.err = nil
			next.slow = true
		}
	}
	next.hasWorked = old.hasWorked || next.err == nil
	if next.err != nil {
		next.failingSince = fsm.Earliest(old.failingSince, now)
	}
	t.results[address] = next
	switch {
	case fmt.Sprint(next.err) == fmt.Sprint(old.err):
		// Only changes are logged.
	case err != nil:
		t.log.Warn("cannot relay to this port", "address", address, "error", err)
	default:
		t.log.Info("can relay to this port again", "address", address)
	}
}

// scheduleOtherPorts makes the other working ports of the same peer due for a probe, because its HAProxy may be down.
func (t *targets) scheduleOtherPorts(address netip.AddrPort, now time.Time) {
	for other, p := range t.results {
		if other != address && other.Addr() == address.Addr() && p.err == nil {
			p.due = now
			t.results[other] = p
		}
	}
}
