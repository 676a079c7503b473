package view

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file says when a finding does not prove what it suggests. The doubt belongs to the Outcome, which wakes people.
// The finding stays red: a silent holder is usually dead.

// mayHideFailingClients reports whether the warning f would look the same whether clients fail or not. An expired
// certificate may be the one that all visitors use, or belong to a retired site.
func (s Status) mayHideFailingClients(f Finding) bool {
	isExpiredOnHolder := f.Code == Certificate && f.Cause == CauseExpired && s.Holds(Member{ID: f.Member})
	return isExpiredOnHolder || f.Code == ClientsMissing
}

// mayServeDespite reports whether clients may be served although the status has this problem. ip is the address that
// the problem is about, or else zero.
func (s Status) mayServeDespite(problem Finding, ip Address) bool {
	member, _ := s.Member(problem.Member)
	switch {
	case ip.IsOnlyLastSeen(), s.IsDuplicate(ip):
		return true
	case problem.Code == Unheld && member.State == StateWitness: // A witness cannot look where the address is.
		hasLostItsBalancers := !slices.ContainsFunc(s.Members, func(m Member) bool { return m.Role != fsm.RoleWitness })
		return hasLostItsBalancers || slices.ContainsFunc(s.Members, s.mayHoldWithoutCluster)
	case problem.Code == Unheld && problem.Cause == CauseNoAddress(problem.Address):
		// The token may belong to another account, so only the probes can tell that the address is gone.
		return ip.CutOff == ""
	case problem.Code != HolderDown && problem.Code != NoServer, member.PortFails:
		return false
	case member.State == StateUnreachable: // Even after a clean stop of its daemon, the machine may only be cut off.
		return s.mayHoldWithoutCluster(member)
	}
	return member.MayListen || member.failsOnlyMonitorURL()
}

// mayBeOutOfDate reports whether the other members may have repaired a fault without this node's knowledge.
func (s Status) mayBeOutOfDate() bool {
	return s.isOwnView() || slices.ContainsFunc(s.Problems, func(f Finding) bool { return f.Code == NoNetwork })
}

// mayHoldWithoutCluster reports whether an address may stay at m while m does not lead, or hears no other member. A
// cloud leaves the address where it is. During a pause, keepalived may be in charge of it.
func (s Status) mayHoldWithoutCluster(m Member) bool {
	return !s.OnOwnNetwork() || m.KeepsAddresses || s.Paused != nil
}

// failsOnlyMonitorURL reports whether HAProxy runs on m, and fails its check only at the monitor URL. A deployment
// that removes the URL's bind line has that effect, and the finding about haproxy.cfg takes up to 20 s.
func (m Member) failsOnlyMonitorURL() bool {
	failsWith := func(causes ...string) bool {
		return slices.ContainsFunc(m.Checks, func(c Check) bool { return !c.OK && slices.Contains(causes, c.Cause) })
	}
	return failsWith(fsm.CauseDataPath) && !failsWith(fsm.CauseGone, fsm.CauseHung, fsm.CauseStopping)
}
