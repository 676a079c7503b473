package daemon

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
)

// At rest, only the leader talks to the other members, over connections that may be months old. An election needs new ones, also
// between standbys. A firewall that lets established connections pass would otherwise go unnoticed until then.

const (
	connectionInterval     = time.Minute
	connectionConfirmDelay = 5 * time.Second
	// One test makes up to connectionAttempts attempts, one in each connectionAttemptTime. That outlasts lost packets, and the
	// leader has the time to notice that a daemon has ended.
	connectionAttempts    = 3
	connectionAttemptTime = 2 * time.Second
)

// connectionTester finds out whether this node can open new connections to the other members.
type connectionTester struct {
	status func(context.Context) view.Diagnosis // the leader's view, if it answers
	dial   api.Dialer
	// ownView returns this node's own view, which has the members' raft IDs.
	ownView func() *diagnosis.Facts
}

// newConnectionCheck returns the host check that runs c periodically, and after each signal on wake.
func newConnectionCheck(c connectionTester, wake <-chan struct{}) *hostCheck {
	return &hostCheck{run: c.findFaults, interval: connectionInterval, confirmDelay: connectionConfirmDelay, wake: wake}
}

// findFaults returns a warning for each member that accepts no new connection, although it is up before and after the test.
func (c connectionTester) findFaults(ctx context.Context) (found []view.Finding) {
	own, before := c.ownView(), c.status(ctx)
	failures := make([]error, len(own.Members))
	var tests sync.WaitGroup
	for i, m := range own.Members {
		if m.ID != own.Self && isKnownToBeUp(before, m.ID) {
			tests.Go(func() { failures[i] = c.connect(ctx, m.Address, own.OfMember(m.ID).RaftID) })
		}
	}
	tests.Wait()
	if errors.Join(failures...) == nil {
		return nil
	}
	after := c.status(ctx)
	for i, m := range own.Members {
		switch err := failures[i]; {
		case err == nil, !isKnownToBeUp(after, m.ID):
			continue
		case isBlocked(err):
			found = append(found, diagnosis.ClosedPortFinding(own.Self, m))
		default:
			found = append(found, diagnosis.FailedHandshakeFinding(own.Self, m, err))
		}
	}
	return found
}

// connect opens a connection to the member id at address, with the TLS handshake, and closes it again. It returns the
// error of the last attempt.
func (c connectionTester) connect(ctx context.Context, address, id string) error {
	for attempt := 1; ; attempt++ {
		end := time.Now().Add(connectionAttemptTime)
		limited, cancel := context.WithDeadline(ctx, end)
		conn, err := c.dial(limited, address, id)
		cancel()
		if err == nil {
			_ = conn.Close() // The test has passed already.
			return nil
		}
		if attempt == connectionAttempts || clock.Sleep(ctx, time.Until(end)) != nil {
			return err
		}
	}
}

// isKnownToBeUp reports whether the member called name leads, or answers the leader and has not just returned.
func isKnownToBeUp(s view.Diagnosis, name string) bool {
	switch {
	case s.Raft.Leader == name:
		return true
	case s.Raft.Leader == "", lacksLeaderView(s):
		return false // Only the leader knows who answers.
	}
	m, isMember := s.Member(name)
	return isMember && m.State != view.StateUnreachable && !m.CatchingUp
}

// lacksLeaderView reports whether this node has a leader, but could not ask it for its view.
func lacksLeaderView(s view.Diagnosis) bool {
	return slices.ContainsFunc(s.Problems, func(f view.Finding) bool { return f.Code == view.OwnView })
}

// isBlocked reports whether err means that the network has dropped or rejected the packets of a connection.
func isBlocked(err error) bool {
	opErr, isOpError := errors.AsType[*net.OpError](err)
	isDialError := isOpError && opErr.Op == "dial"
	return isDialError || errors.Is(err, syscall.ECONNREFUSED) || network.TimedOut(err)
}
