package events

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// notifyRoles emits an event if the state of m, which is this node, has changed. If the addresses are spread, it emits an
// event for each address whose state has changed.
func (c *Changes) notifyRoles(s view.Status, m view.Member) {
	c.notifyRole(s, m, netip.Addr{}, !c.Spread)
	if !c.Spread {
		return
	}
	for _, a := range s.Addresses {
		s.Addresses, m.State = []view.Address{a}, a.Own
		c.notifyRole(s, m, a.IP, true)
	}
}

// notifyRole stores this node's state for ip and, if emit is set, emits an event if the state has changed.
func (c *Changes) notifyRole(s view.Status, m view.Member, ip netip.Addr, emit bool) {
	was := c.states[ip]
	state, reason := c.vrrpState(s, m, was)
	c.states[ip] = state
	if emit && state != was {
		c.emitEvent(s, fsm.Event{Kind: fsm.EventRole, IP: ip, Was: was, Reason: reason})
	}
}

// vrrpState returns the VRRP state of m, which is this node, and the reason for it. was is the previous state.
func (c *Changes) vrrpState(s view.Status, m view.Member, was fsm.VRRP) (fsm.VRRP, string) {
	switch {
	case m.State == view.StateFault && was == "" && m.Report.Health != fsm.HealthFault && m.Report.ClaimFault == "":
		return was, "" // the first checks are still running
	case m.State == view.StateFault:
		return fsm.VRRPFault, m.Reason
	case c.leaderLost && !s.HoldsAlone:
		return fsm.VRRPFault, noLeader
	case s.LeaderID == "" && !s.HoldsAlone:
		return was, ""
	case was == "" && s.ReplaysLog:
		return was, "" // a holder that was restarted would count as BACKUP
	case m.State == view.StateMaster && was == fsm.VRRPFault:
		return fsm.VRRPMaster, "it has recovered"
	case m.State == view.StateMaster:
		return fsm.VRRPMaster, lastMoveReason(s.History, m.ID)
	case was == fsm.VRRPMaster && (m.State == view.StateClaiming || (m.State == view.StateDrained && s.Holds(m))):
		return was, "" // an address that was moved away comes back, and a drain may leave it here
	case m.State == view.StateClaiming:
		return fsm.VRRPBackup, cmp.Or(m.Reason, "the address is moving here")
	}
	return fsm.VRRPBackup, cmp.Or(m.Reason, "another member holds the address")
}

// lastMoveReason returns why an address last moved to member.
func lastMoveReason(history []fsm.Transition, member string) string {
	for _, m := range slices.Backward(history) {
		if m.To == member {
			return m.Reason
		}
	}
	return "it holds the address"
}
