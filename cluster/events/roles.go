package events

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// notifyRoles emits an event if the state of own, which is this node, has changed. If the addresses are spread, it
// emits an event for each address whose state has changed.
func (c *Changes) notifyRoles(status *diagnosis.Facts, own view.Member) {
	c.notifyRole(status, own, netip.Addr{}, !c.Spread)
	if !c.Spread {
		return
	}
	single := *status // as if the cluster had only one of the addresses
	for _, addr := range status.Addresses {
		single.Addresses, own.State = []view.Address{addr}, status.OfAddress(addr.IP).Own
		c.notifyRole(&single, own, addr.IP, true)
	}
}

// notifyRole stores this node's state for ip and, if emit is set, emits an event if the state has changed.
func (c *Changes) notifyRole(status *diagnosis.Facts, own view.Member, ip netip.Addr, emit bool) {
	was := c.states[ip]
	state, reason := c.vrrpState(status, own, was)
	c.states[ip] = state
	if emit && state != was {
		c.emitEvent(status, fsm.Event{Kind: fsm.EventRole, IP: ip, Was: was, Reason: reason, MayBeOlder: was == ""})
	}
}

// vrrpState returns the VRRP state of own, which is this node, and the reason for it. was is the previous state.
func (c *Changes) vrrpState(status *diagnosis.Facts, own view.Member, was fsm.VRRP) (fsm.VRRP, string) {
	switch report := status.OfMember(own.ID).Report; {
	case own.State == view.StateFault && was == "" && report.Health != fsm.HealthFault && report.ClaimFault == "":
		return was, "" // the first checks are still running
	case own.State == view.StateFault:
		return fsm.VRRPFault, own.Reason
	case c.leaderLost && !status.HoldsAlone:
		return fsm.VRRPFault, noLeader
	case status.LeaderID == "" && !status.HoldsAlone:
		return was, ""
	case was == "" && status.ReplaysLog:
		return was, "" // a holder that was restarted would count as BACKUP
	case own.State == view.StateMaster && was == fsm.VRRPFault:
		return fsm.VRRPMaster, "it has recovered"
	case own.State == view.StateMaster:
		return fsm.VRRPMaster, lastMoveReason(status.History, own.ID)
	case was == fsm.VRRPMaster &&
		(own.State == view.StateClaiming || (own.State == view.StateDrained && status.IsLastHolder(own))):
		return was, "" // an address that was moved away comes back, and a drain may leave it here
	case own.State == view.StateClaiming:
		return fsm.VRRPBackup, cmp.Or(own.Reason, "the address is moving here")
	}
	return fsm.VRRPBackup, cmp.Or(own.Reason, "another member holds the address")
}

// lastMoveReason returns why an address last moved to member.
func lastMoveReason(history []fsm.Transition, member string) string {
	for _, move := range slices.Backward(history) {
		if move.To == member {
			return move.Reason
		}
	}
	return "it holds the address"
}
