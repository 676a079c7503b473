package view

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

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

	// The following fields are not sent, so only the process that has made the Status has them.

	// Own is the state that this node has for this one address.
	Own MemberState `json:"-"`
	// LastHolder is what Holder was before a hint has replaced it. It is nil if no hint has.
	LastHolder *string `json:"-"`
	// Verdict says what the clients of the address get.
	Verdict placement.Verdict `json:"-"`
	// Reach says whether the clients of the address reach the balancers.
	Reach placement.Reach `json:"-"`
	// Unverifiable says that the provider cannot tell which machine has the address.
	Unverifiable bool `json:"-"`
	// HeldByKeepalived says that keepalived has put the address on the holder's interface, and buoy has not claimed it.
	HeldByKeepalived bool `json:"-"`
	// FormerMember is the name that Instance had as a member, if the leader has found the address at a member that was removed.
	FormerMember string `json:"-"`
	// Error is why the holder could not be confirmed; "" if it was. ErrorCause is its cause.
	Error      string     `json:"-"`
	ErrorCause ErrorCause `json:"-"`
	// MayHaveMoved says that the cloud has accepted a move of the address, and has then failed to say where the address is.
	MayHaveMoved bool `json:"-"`
	// ExternalChanges is how often this leader has recently claimed the address back. It is 0 unless something else moves
	// the address away so often that claims are delayed. ClaimAfter is when the delayed claim is due, or zero if no claim
	// waits.
	ExternalChanges int       `json:"-"`
	ClaimAfter      time.Time `json:"-"`
}

// Moving is a move that the cloud has not confirmed yet: the new holder, and when it was decided.
type Moving struct {
	To    string    `json:"to"`
	Since time.Time `json:"since"`
}

// Pin says that an operator's transfer overrules the priorities for an address. Instead is the member that the priorities
// would choose. A transfer to that member ends the pin.
type Pin struct {
	Since   time.Time `json:"since"`
	Instead string    `json:"instead"`
}

// PinOf returns the pin of ip. instead is the ID of the member that the priorities would choose; without one it returns nil.
func PinOf(ip netip.Addr, instead string, s fsm.State) *Pin {
	if instead == "" {
		return nil
	}
	since := s.Claims[ip].Since
	h := s.Handover
	if h.Requested && (h.IP == ip || !h.IP.IsValid()) {
		since = h.At
	}
	return &Pin{Since: since.UTC(), Instead: s.Members[instead].Name}
}

// Transition is one move of a floating IP.
type Transition struct {
	At time.Time  `json:"at"`
	IP netip.Addr `json:"ip"`
	// From is the previous holder: a member, an instance at the provider, or empty if there was none.
	From string `json:"from"`
	// IsFromInstance says that From is the provider's name for a machine that is not a member.
	IsFromInstance bool   `json:"from_instance,omitempty"`
	To             string `json:"to"`
	Reason         string `json:"reason"`
	StagesMS       Stages `json:"stages_ms"`
	// Cause is the Reason with the output of the failed check, if that adds anything. GET /history leaves it out.
	Cause string `json:"cause,omitempty"`
}

// DescribeFrom returns the previous holder for people, or "" if there was none.
func (t Transition) DescribeFrom() string {
	switch {
	case !t.IsFromInstance:
		return t.From
	case isMAC(t.From):
		return "MAC address " + t.From
	}
	return "instance " + t.From
}

// Explain returns why the address has moved, for people. A stored move may have a Cause that does not include the
// Reason.
func (t Transition) Explain() string {
	if t.Cause == "" || strings.HasPrefix(t.Cause, t.Reason) {
		return cmp.Or(t.Cause, t.Reason)
	}
	return t.Cause + ". " + t.Reason
}

// Stages holds how long each stage of a move took, in milliseconds.
type Stages struct {
	Detect float64 `json:"detect"`
	Elect  float64 `json:"elect"`
	// Bridge is how long the address stayed because other balancers served its clients.
	Bridge  float64 `json:"bridge"`
	Claim   float64 `json:"claim"`
	Confirm float64 `json:"confirm"`
	Total   float64 `json:"total"`
}

// String returns the stages for people. It leaves out the bridge unless that has served.
func (ms Stages) String() string {
	text := fmt.Sprintf("detect %s, elect %s, ", FormatMillis(ms.Detect), FormatMillis(ms.Elect))
	if ms.Bridge > 0 {
		text += "bridge " + FormatMillis(ms.Bridge) + ", "
	}
	return text + fmt.Sprintf("claim %s, confirm %s, total %s", FormatMillis(ms.Claim), FormatMillis(ms.Confirm), FormatMillis(ms.Total))
}

// isFromInstance reports whether move has taken the address from a machine that has no name in the cluster.
func (s Status) isFromInstance(move fsm.Transition) bool {
	_, isMember := s.Member(move.From)
	hasHeld := slices.ContainsFunc(s.History, func(other fsm.Transition) bool { return other.To == move.From })
	isNamed := isMember || hasHeld || move.FromHasLeft || move.FormerMember != ""
	return move.From != "" && !isNamed && move.Code != fsm.MoveOther // The handover from keepalived has that code.
}

// newTransition returns t as people and scripts see it.
func (s Status) newTransition(t fsm.Transition) Transition {
	return Transition{
		At: t.At.UTC(), IP: t.IP, From: cmp.Or(t.FormerMember, t.From), To: t.To, Reason: t.Reason, Cause: t.Cause,
		IsFromInstance: s.isFromInstance(t),
		StagesMS: Stages{
			Detect:  RoundToMillis(t.Stages.Detect),
			Elect:   RoundToMillis(t.Stages.Elect),
			Bridge:  RoundToMillis(t.Stages.Bridge),
			Claim:   RoundToMillis(t.Stages.Claim),
			Confirm: RoundToMillis(t.Stages.Confirm),
			Total:   RoundToMillis(t.Stages.Total()),
		},
	}
}

// Moves returns the past moves of the addresses without their causes, oldest first.
func (s Status) Moves() []Transition {
	moves := s.MovesWithCauses()
	for i := range moves {
		moves[i].Cause = ""
	}
	return moves
}

// MovesWithCauses returns the last fsm.MaxTransitions moves of the addresses, oldest first.
func (s Status) MovesWithCauses() []Transition {
	shown := s.History[max(0, len(s.History)-fsm.MaxTransitions):]
	moves := make([]Transition, 0, len(shown))
	for _, t := range shown {
		moves = append(moves, s.newTransition(t))
	}
	return moves
}

// LastMove returns the newest move of any address, or nil if no address has moved yet.
func (s Status) LastMove() *fsm.Transition {
	if len(s.History) == 0 {
		return nil
	}
	return &s.History[len(s.History)-1]
}

// RoundToMillis returns d in milliseconds, rounded to a tenth.
func RoundToMillis(d time.Duration) float64 {
	return math.Round(float64(d)/float64(100*time.Microsecond)) / 10
}

// TimeOrNil returns t in UTC, or nil if it is zero.
func TimeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return new(t.UTC())
}
