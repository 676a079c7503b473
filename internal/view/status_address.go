package view

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// SlowMoveThreshold is how long a move may take before it is a problem. `buoy transfer` waits as long.
const SlowMoveThreshold = time.Minute

// AddressState is the state of a floating IP.
type AddressState string

// The states of a floating IP.
const (
	// AddressClaimed: the cloud has confirmed the holder.
	AddressClaimed AddressState = "claimed"
	// AddressClaiming: the address is being moved.
	AddressClaiming AddressState = "claiming"
	// AddressLost: according to the cloud another machine, or none, has the address.
	AddressLost AddressState = "lost"
	// AddressUnverified: the holder has not been verified with the cloud, or the last attempt is too old or has failed.
	AddressUnverified AddressState = "unverified"
	// AddressPaused: an operator has paused its moves.
	AddressPaused AddressState = "paused"
)

// Address is one floating IP and its holder.
type Address struct {
	IP netip.Addr `json:"ip"`
	// Holder is the member that has the address, as far as is known; empty if there is none. Instance is the provider's
	// name for it.
	Holder   string       `json:"holder"`
	Instance string       `json:"instance"`
	State    AddressState `json:"state"`
	// Interface is the holder's interface for the address, if the holder has other_interfaces. IsUnprobed says that it
	// is one of those, of which buoy watches only the carrier.
	Interface  string `json:"interface,omitempty"`
	IsUnprobed bool   `json:"unprobed,omitempty"`
	// VerifiedAt is when the cloud last confirmed the holder; null if it never did.
	VerifiedAt *time.Time `json:"verified_at"`
	// Term and Since are the term and the time in which the holder got the address.
	Term  uint64     `json:"term"`
	Since *time.Time `json:"since"`
	// Moving is the move in progress; null if there is none.
	Moving *Moving `json:"moving"`
	// Pinned is set if only an operator's transfer keeps the address at its holder. Otherwise it is null.
	Pinned *Pin `json:"pinned"`
	// Wait is missing unless the address waits for a move, or for the return of a member that outranks its holder.
	Wait *Wait `json:"wait,omitempty"`
	// Succession is missing without a leader.
	Succession *Succession `json:"succession,omitempty"`
	// Kept says that Holder is known to have the address on an own network, although the node that answers has no leader.
	// The holder has kept it with keep_without_majority, or keepalived or an operator has put it there.
	Kept bool `json:"kept,omitempty"`
	// IsReached says that the node that answers, a witness without a leader, gets a connection to the address, or to
	// another one of the same Holder. So some machine has the address. Holder is the member on which it was last seen.
	IsReached bool `json:"reached,omitempty"`
	// IsUnconfirmed says that the cloud fails to say where the address is. Holder is then the member in SeenOn if that
	// has exactly one, and otherwise the member on which the address was last seen.
	IsUnconfirmed bool `json:"unconfirmed,omitempty"`
	// SeenOn names the members whose metadata or interface shows the address. It is set only with IsUnconfirmed, without
	// a leader, or if several machines on an own network have the address. A stranger is named by its MAC address.
	SeenOn []string `json:"seen_on,omitempty"`
	// NotOn names the members whose metadata lacks the address. It is set only with IsUnconfirmed, or without a leader.
	NotOn []string `json:"not_on,omitempty"`
	// CannotMove says that the address is on the one member in SeenOn, and that no member can write to the cloud.
	CannotMove bool `json:"cannot_move,omitempty"`
	// CutOff says why clients do not reach the holder; it is empty if they do, as far as is known.
	CutOff string `json:"cut_off,omitempty"`
	// ServedBy is the best standby that serves what the holder's clients miss. It is missing if there is none.
	ServedBy string `json:"served_by,omitempty"`
	// WorkingProbes are the kinds of probes from outside that have worked for this address, so that their silence counts.
	WorkingProbes []fsm.ProbeKind `json:"working_probes,omitempty"`
	// MissingClients is set from the warning ClientsMissing until a client has arrived.
	MissingClients *MissingClients `json:"missing_clients,omitempty"`
}

// Moving is a move that the cloud has not confirmed yet: the new holder, and when it was decided.
type Moving struct {
	To    string    `json:"to"`
	Since time.Time `json:"since"`
	// IsBlocked says that no member can write to the cloud, so that the move makes no progress.
	IsBlocked bool `json:"blocked,omitempty"`
}

// Pin says that an operator's transfer overrules the priorities for an address. Instead is the member that the priorities
// would choose. A transfer to that member ends the pin.
type Pin struct {
	Since   time.Time `json:"since"`
	Instead string    `json:"instead"`
}

// Wait says why an address does not move yet, or does not return to a member that outranks its holder.
type Wait struct {
	Code   fsm.Code `json:"code"`
	Reason string   `json:"reason"`
	// Member is the member that would get the address. It is missing if the address waits for its holder to recover.
	Member string `json:"member,omitempty"`
	// Interface is set if the address waits for the carrier of this interface of Member.
	Interface string `json:"interface,omitempty"`
	// Until is when the wait ends at the latest, unless something new happens. It is null if the wait ends with an event.
	Until *time.Time `json:"until"`
	// IsBlocked says that the address will not move at the end of the wait, because of a pause, or because no member
	// can write to the cloud.
	IsBlocked bool `json:"blocked,omitempty"`
}

// MissingClients says that an address on an own network had regular clients before a move, and that no client has
// reached it since.
type MissingClients struct {
	// SeenBy is the member that had the clients. It is empty if there is no warning, because the address is or was on
	// a member that does not look for clients.
	SeenBy string `json:"seen_by,omitempty"`
	// WasAlerted says that an earlier holder, or an earlier daemon of this holder, has sent the alert.
	WasAlerted bool `json:"alerted,omitempty"`
}

// isSettled reports whether ip is at a member and is to stay there.
func (ip Address) isSettled() bool {
	return (ip.State == AddressClaimed || ip.State == AddressPaused) && ip.Holder != ""
}

// IsOnlyLastSeen reports whether neither the cloud nor the members know that the Holder still has ip.
func (ip Address) IsOnlyLastSeen() bool {
	return (ip.IsUnconfirmed || ip.IsReached) && len(ip.SeenOn) != 1 && ip.Holder != "" && ip.State != AddressLost
}

// isOnSomeMachine reports whether a node on an own network, which has no leader, knows that a machine has ip.
func (ip Address) isOnSomeMachine() bool { return ip.Kept || ip.IsReached }

// IsOnStoppedHolder reports whether ip stays on a holder that accepts clients although its daemon is stopped.
func (ip Address) IsOnStoppedHolder() bool {
	return ip.Wait != nil && ip.Wait.Code.KeepsStoppedHolder()
}

// IsWaitingForDamped reports whether ip would move to a member if that were not damped.
func (ip Address) IsWaitingForDamped() bool {
	return ip.Wait != nil && ip.Wait.Code == fsm.ReasonDamped
}

// HasAddress reports whether addr is one of the Addresses, and matches.
func (s Status) HasAddress(addr netip.Addr, matches func(Address) bool) bool {
	return slices.ContainsFunc(s.Addresses, func(ip Address) bool { return ip.IP == addr && matches(ip) })
}

// IsDuplicate reports whether several machines on an own network have ip.
func (s Status) IsDuplicate(ip Address) bool { return len(ip.SeenOn) > 1 && s.OnOwnNetwork() }

// IsManual reports whether the holder of ip has it because an operator has added it by hand.
func (s Status) IsManual(ip Address) bool {
	holder, _ := s.Member(ip.Holder)
	return holder.State != StateUnreachable && slices.Contains(holder.Manual, ip.IP)
}

// isOnlyManual reports whether ip is manual, and no claim is about to take it over.
func (s Status) isOnlyManual(ip Address) bool {
	return s.IsManual(ip) && (s.Raft.Leader == "" || s.Paused != nil)
}

// KnowsOnlyLastHolder reports whether the holder of ip may have dropped it for lack of a leader.
func (s Status) KnowsOnlyLastHolder(ip Address) bool {
	if !s.OnOwnNetwork() || s.Raft.Leader != "" || ip.Kept {
		return false
	}
	isConfirmedByOthers := ip.State == AddressClaimed // This node is isolated, and shows the view of their leader.
	return ip.Holder == s.Self || (!s.Electing() && !isConfirmedByOthers)
}

// MayLackAddress reports whether this node, which has no leader, is on an own network and knows of no machine that has an address.
func (s Status) MayLackAddress() bool {
	return s.OnOwnNetwork() && (len(s.Addresses) == 0 || len(s.ListUnkeptAddresses()) > 0)
}

// ListUnkeptAddresses returns the addresses that no machine is known to have.
func (s Status) ListUnkeptAddresses() (unkept []string) {
	for _, ip := range s.Addresses {
		if !ip.isOnSomeMachine() {
			unkept = append(unkept, ip.IP.String())
		}
	}
	return unkept
}

// TimeOrNil returns t in UTC, or nil if it is zero.
func TimeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return new(t.UTC())
}
