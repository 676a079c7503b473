package cluster

import (
	"net/netip"

	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// memberState returns the state of member, such as MASTER or BACKUP, considering only the given addresses.
func (b statusBuilder) memberState(member placement.Candidate, addresses []view.Address) view.MemberState {
	id := member.Member.ID
	report := member.Report
	switch {
	case !member.Reachable && id != b.leaderID:
		return view.StateUnreachable
	case member.Member.Role == fsm.RoleWitness:
		return view.StateWitness
	case member.Drained:
		return view.StateDrained // A drain hides a fault, because checks are expected to fail during maintenance.
	case report == nil || report.Health == fsm.HealthUnknown:
		return view.StateFault // No check has shown yet that the balancer works.
	case report.Health == fsm.HealthFault:
		return view.StateFault
	case report.ClaimFault != "" && !report.CanHold:
		return view.StateFault // The member cannot claim an address, and no other member can do so on its behalf.
	case report.Stops():
		return view.StateFault // The member is about to give up its addresses.
	}
	if id == b.cfg.Member.ID && !b.hasRecentLeader() {
		// This node's log may be out of date, so only the cloud can confirm that no other member has taken over.
		if !b.holdsAlone() {
			return view.StateBackup
		}
		if b.leaderID != "" && !b.caughtUp {
			// A leader has returned, and the log that is being replayed may not name the holder yet.
			return view.StateMaster
		}
	}
	return b.stateByAddresses(id, addresses)
}

// stateByAddresses returns whether the working balancer id is MASTER, CLAIMING or BACKUP for the given addresses.
func (b statusBuilder) stateByAddresses(id string, addresses []view.Address) view.MemberState {
	var holds, awaits bool
	for i, addr := range addresses {
		target, moving := b.targetOf(addr.IP)
		switch {
		case b.isConfirmedHolder(id, addr):
			holds = true
			if moving && target == id {
				awaits = true // The holder is claiming its own address again.
			}
		case target == id:
			awaits = true
		case i == 0 && !b.cfg.Spread:
			return view.StateBackup // The first address is elsewhere, and the others follow it.
		}
	}
	switch {
	case holds && b.cfg.Spread:
		return view.StateMaster // Spread addresses are independent, so one is enough.
	case awaits:
		return view.StateClaiming // Addresses that move together must all have arrived.
	case holds:
		return view.StateMaster
	}
	return view.StateBackup
}

// targetOf returns the ID of the member that has the address ip or is about to get it,
// and whether a move has been ordered.
func (b statusBuilder) targetOf(ip netip.Addr) (id string, moving bool) {
	id, moving = b.state.HolderOf(ip)
	if order, open := b.state.OpenOrder(ip); open {
		// The target is CLAIMING even before the cloud accepts the order.
		id = order.To
		moving = true
	}
	if id != "" {
		return id, moving
	}
	if b.lead != nil && b.state.Paused == nil {
		id = b.lead.addresses[ip].target // The leader knows the target before its first order is in the log.
	}
	return id, moving
}

// isConfirmedHolder reports whether the member id has addr, and the former holder has had time to leave MASTER.
func (b statusBuilder) isConfirmedHolder(id string, addr view.Address) bool {
	record := b.state.Claims[addr.IP]
	if record.Holder != id {
		return false
	}
	if addr.Holder != b.state.Members[id].Name {
		return false // The leader has found the address elsewhere, so the log is out of date.
	}
	if record.Silent {
		// A former holder that did not answer may count itself as the holder until it notices that it has no leader.
		return b.storeTimes.SinceSilentOrder() >= election.LeaderlessGrace
	}
	return true
}
