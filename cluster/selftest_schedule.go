package cluster

import (
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
)

// A node that does not lead tests itself every selfTestInterval. After a failure it tries again after selfTestRetryDelay.
const (
	selfTestInterval   = 5 * time.Minute
	selfTestRetryDelay = 15 * time.Second
)

// restartGap is for how long a member that has stopped serving may only be restarting its HAProxy or its daemon. The
// third tick after the last one at which it served is the first to exceed it.
const restartGap = 2*tickInterval + tickInterval/2

// selfTest is the schedule of this node's tests of itself.
type selfTest struct {
	due       time.Time
	running   bool
	failures  int
	isUrgent  bool          // clients wait for this node, so one self-test is to run before it is due
	requested bool          // a call of the Claimer has failed since the last self-test, perhaps through this node's fault
	refusals  refusedOrders // since the last self-test
	// lastServer is the other member that was last seen to serve while this node could not claim with layer2.
	lastServer   string
	lastServedAt time.Time
	// refusedOptions is set while this node counts as unable to write only because the cloud has refused all of these members.
	refusedOptions map[netip.Addr][]string
	timesBlamed    int // calls of takeBlame since a write has succeeded
}

// refusedOrders are orders that the cloud has refused, with their errors.
type refusedOrders map[fsm.Refusal]error

// requestAfter schedules a self-test at once, because an order has failed with err. If the self-test passes, the order's target
// will get the blame, unless the cloud has never seen the order. At AWS, a move cuts the leader's connections for a moment.
func (s *selfTest) requestAfter(err error, order fsm.Refusal, now time.Time) {
	if !errors.Is(err, assigner.ErrNoConnection) {
		s.refusals[order] = err
	}
	s.requested = true
	s.due = now
}

// startIfDue reports whether a self-test is to start now. Unless isNeeded is set, only a failed order starts one. A new token is
// tested at once.
func (s *selfTest) startIfDue(now time.Time, isNeeded bool, hasNewToken func() bool) bool {
	if s.running || (!isNeeded && !s.requested) {
		return false
	}
	s.running = !now.Before(s.due) || s.isUrgent || hasNewToken()
	return s.running
}

// noteResult schedules the next self-test, and returns the orders that were refused before this one ended. The delay does not grow
// while the node awaits its new public address.
func (s *selfTest) noteResult(err error, awaitsAddress bool, now time.Time) refusedOrders {
	refusals, wasAhead := s.refusals, s.isUrgent && now.Before(s.due)
	s.running, s.requested, s.isUrgent, s.refusals, s.refusedOptions = false, false, false, refusedOrders{}, nil
	if err != nil && wasAhead {
		return refusals // The schedule applies again as soon as another member serves.
	}
	if err == nil || awaitsAddress {
		s.failures = 0
	}
	s.due = now.Add(selfTestInterval)
	if err != nil { // If the self-tests of all nodes fail, no node can claim until the next one.
		s.due = now.Add(clock.Backoff(selfTestRetryDelay, time.Minute, s.failures))
		s.failures++
	}
	return refusals
}

// takeBlame notes that this node counts as unable to write, because the cloud has refused all options for ip. The next self-test
// will clear the fault although it only reads, so that test is delayed longer each time, up to two minutes.
func (s *selfTest) takeBlame(ip netip.Addr, options []string, now time.Time) {
	s.refusedOptions = map[netip.Addr][]string{ip: options}
	s.due = now.Add(clock.Backoff(selfTestRetryDelay, 2*time.Minute, s.timesBlamed))
	s.timesBlamed++
}

// hasNewOption reports whether d lets ip be at a member that was no option when this node took the blame for the refusals. The
// cloud may accept that member, so the next refusal must be attributed anew.
func (s *selfTest) hasNewOption(ip netip.Addr, d placement.Decision) bool {
	refused, wasBlamed := s.refusedOptions[ip]
	isNew := func(id string) bool { return !slices.Contains(refused, id) }
	return wasBlamed && slices.ContainsFunc(d.Addresses, func(a placement.Address) bool {
		return a.IP == ip && slices.ContainsFunc(d.Options(a), isNew)
	})
}

// findAddressWithoutTarget returns the first address that has a refused order and no member left to try, with the error of that
// order. The error is nil if there is no such address.
func (refusals refusedOrders) findAddressWithoutTarget(d placement.Decision) (placement.Address, error) {
	for _, a := range d.Addresses {
		hasTarget := slices.ContainsFunc(d.Options(a), func(id string) bool {
			_, justRefused := refusals[fsm.Refusal{IP: a.IP, Member: id}]
			_, refusedBefore := a.Refused[id]
			return !justRefused && !refusedBefore
		})
		for r, err := range refusals {
			if r.IP == a.IP && !hasTarget {
				return a, err
			}
		}
	}
	return placement.Address{}, nil
}
