package cluster

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/fsm"
)

// Five things say who has an address. At rest they agree. They differ while the address moves, and after something else
// has moved it. None of them says where it belongs: that is address.target.
//
// Three come from the log. So every member has them, and they outlast the leader, but they know nothing of a drift.
// They differ in how early they name the target of a move:
//
//   - fsm.State.HolderOf names it first: when an operator has requested the move and there is no pause, or else when
//     the cloud has accepted the order. Ask it whom to treat as the holder when deciding, so that no decision undoes
//     such a move.
//   - effectiveClaim names it only when the cloud has accepted the order, whoever has requested the move. Ask it
//     which instance has the address as far as the log knows, for example to take the address from there.
//   - fsm.State.Claims names it last: when the cloud has confirmed the move. Ask it who is MASTER, and where the
//     address stays if an order comes to nothing.
//
// Two are about the cloud's answers. Only a leader collects them, and does not pass them on:
//
//   - observedLocation is the cloud's last answer, which may name a machine that is not a member. Ask it where the
//     address really is, and whether it has reached its target. Until the cloud has answered, it knows nothing.
//     If the provider cannot tell the holder, it repeats the log or the last claim, and has no verifiedAt.
//   - assigner.Memory has the last move that the cloud has accepted, if the cloud may keep naming the former holders
//     for a while. Ask it only whether an answer is outdated in that way. The rest of it is for the Claimer.
//     A new leader takes that move from the log.

// effectiveClaim returns the record of ip's holder. Once the cloud has accepted an order, the holder is the order's
// target, even before the move is confirmed.
func effectiveClaim(state fsm.State, ip netip.Addr) fsm.Holding {
	record := state.Claims[ip]
	if order := state.Orders[ip]; !order.Accepted.IsZero() {
		record.Holder, record.Instance = order.To, state.Members[order.To].Instance
		record.Since = order.Accepted
	}
	return record
}

// observedLocation is what the cloud last said about an address.
// Its member is reset when the address gets a new target.
type observedLocation struct {
	instance   string    // where the address is
	member     string    // ID of the target that the address has reached; "" if it was found elsewhere
	verifiedAt time.Time // when the cloud said so; zero if the provider cannot tell the holder
	known      bool      // the cloud has answered in this term
	isAlsoHere bool      // on an own network, this machine had the address too when instance answered for it
}

// loadMemory returns what the next claim of ip must know about earlier claims. The first call in a term builds that
// from the moves in the log.
func (l *loop) loadMemory(ip netip.Addr, state fsm.State) assigner.Memory {
	addr := l.lead.addresses[ip]
	memory, isKnown := l.lead.claimMemory[ip]
	switch {
	case !isKnown:
		memory = l.buildMemory(ip, state)
	case addr.hintsAgreed && !addr.drift.since.IsZero():
		// The hints have shown that the last move has arrived, and now show the address elsewhere. If the cloud names a
		// former holder, that answer is therefore not outdated: that machine has the address again.
		memory.Move = assigner.Move{}
	}
	l.lead.claimMemory[ip] = memory
	return memory
}

// buildMemory returns what the moves in the log say about the earlier claims of ip.
func (l *loop) buildMemory(ip netip.Addr, state fsm.State) assigner.Memory {
	var memory assigner.Memory
	if l.cfg.claimsOnlyForItself() {
		return memory // Each leader claims only for itself, so this leader has no former leader's move to follow.
	}
	moves := state.Transitions
	if order := state.Orders[ip]; !order.Accepted.IsZero() {
		// This move is not in the history yet. The shared slice has no spare capacity, so append copies it.
		moves = append(moves, order.ToTransition(l.replica.NameOf(order.To), time.Time{}))
	}
	for _, move := range moves {
		if move.IP == ip {
			// A former leader has made the move, so it was over when this leader became ready. Its age gives the time
			// by this node's clock.
			acceptedAt := l.lead.readyAt.Add(-max(0, move.Age(l.lead.readyAt)))
			// Next makes this the last move, and keeps the former holders of the moves just before it.
			memory.Move = memory.Next(instanceOf(state, move.From), instanceOf(state, move.To), acceptedAt)
		}
	}
	return memory
}

// instanceOf returns the instance of the member called name. If there is no such member it returns name, which may be
// an instance already.
func instanceOf(state fsm.State, name string) string {
	for id, member := range state.Members {
		if name == cmp.Or(member.Name, id) {
			return member.Instance
		}
	}
	return name
}

// noteLastSeenAt records whether instance, which has ip, is another machine than this one. The record stays while no
// machine has the address, and outlasts the term, because an election may fall into that machine's reboot.
func (l *loop) noteLastSeenAt(ip netip.Addr, instance string) {
	if instance != "" {
		l.wasElsewhere[ip] = instance != l.cfg.Member.Instance
	}
}
