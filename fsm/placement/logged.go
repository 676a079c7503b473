package placement

import (
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// LoggedAddresses builds the Address for each of the floating IPs from the state in the Raft log. spread is true if
// they are distributed over the balancers. The caller adds what it has learned from the cloud: Unverified, Away and
// FoundAt.
func LoggedAddresses(state fsm.State, ips []netip.Addr, spread bool, now time.Time) []Address {
	addrs, indexOf := make([]Address, len(ips)), make(map[netip.Addr]int, len(ips))
	for i, ip := range ips {
		addrs[i], indexOf[ip] = newLoggedAddress(state, ip, spread), i
	}
	for _, refusal := range state.Refusals {
		if i, isWanted := indexOf[refusal.IP]; isWanted && refusal.RemainingTime(now) > 0 {
			addrs[i].Refused[refusal.Member] = now.Add(refusal.RemainingTime(now))
		}
	}
	flaps := make([]fsm.Flaps, len(ips))
	firstSinceTransfer := len(state.Transitions) - len(state.MovesSinceTransfer())
	for position := range state.Transitions {
		move := &state.Transitions[position]
		i, isWanted := indexOf[move.IP]
		if !isWanted {
			continue
		}
		addrs[i].LastMove.Add(move, now)
		if position >= firstSinceTransfer {
			addrs[i].noteMove(move, now)
			flaps[i].Add(move, now)
			addrs[i].Flaps = flaps[i].Times
		}
	}
	return addrs
}

// newLoggedAddress returns the Address for ip without its refusals and its past moves.
func newLoggedAddress(state fsm.State, ip netip.Addr, spread bool) Address {
	addr := Address{
		IP: ip, From: state.Claims[ip].Holder, Pinned: state.Pinned,
		LastMove: fsm.LastMove{Next: state.Orders[ip].Code},
		Refused:  map[string]time.Time{}, Trials: map[fsm.Symptom]fsm.Transition{},
		CutOffAt: map[string]time.Time{}, SilentAt: map[string]time.Time{},
	}
	if spread {
		addr.Pinned = state.Pins[ip]
	}
	addr.Holder, addr.Moving = state.HolderOf(ip)
	open, _ := state.OpenOrder(ip)
	addr.Ordered = open.To
	return addr
}

// noteMove updates the fields that remember which faults have made the address leave which members (Trials, CutOffAt and
// SilentAt) with one past move. It must be called for the oldest move first.
func (a *Address) noteMove(move *fsm.Transition, now time.Time) {
	delete(a.CutOffAt, move.To)
	delete(a.SilentAt, move.To)
	if move.Code.IsReachabilityFault() && !move.FromHasLeft {
		a.CutOffAt[move.From] = now.Add(-move.Age(now))
	}
	if move.Code == fsm.ReasonAddressSilent && !move.FromHasLeft {
		a.SilentAt[move.From] = now.Add(-move.Age(now))
	}
	if move.Failure != (fsm.Failure{}) {
		a.Trials[move.Failure.Symptom] = *move
	}
}
