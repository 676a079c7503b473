package fsm

import (
	"net/netip"
	"time"
)

// Request is what an operator asks of the whole cluster. Every member accepts it, and the leader carries it out. It is
// the body of POST /KIND.
type Request struct {
	Kind RequestKind `json:"-"`
	// Member is the name or the ID of the member that the request is about. If it is empty, the request is about the member
	// that receives it.
	Member string `json:"member,omitempty"`
	// Target is the member to which a transfer moves the address. If it is empty, the best other member gets the address.
	Target string `json:"target,omitempty"`
	// IP is the only address to move. The zero Addr means all addresses.
	IP netip.Addr `json:"ip,omitzero"`
	// For is how long a drain lasts. With 0, it lasts until an operator undrains the member.
	For time.Duration `json:"for,omitempty"`
	// Force drains a member even if no other member could serve its clients, or removes a member that still answers. With
	// RequestMayLeave, it ends the wait for the checks of a standby.
	Force bool `json:"force,omitempty"`
	// Leaving is set by a member that removes itself, by its ID, after it has moved its addresses.
	Leaving bool `json:"leaving,omitempty"`
	// By is the name of the member that has received the request for a pause.
	By string `json:"by,omitempty"`
}

// RequestKind says what a Request asks for.
type RequestKind string

// The kinds of requests.
const (
	RequestTransfer RequestKind = "transfer"
	RequestDrain    RequestKind = "drain"
	RequestUndrain  RequestKind = "undrain"
	RequestPause    RequestKind = "pause"
	RequestResume   RequestKind = "resume"
	RequestRemove   RequestKind = "remove"
	RequestMayLeave RequestKind = "may-leave" // A member asks this before it begins to leave. It changes nothing.
)

// RequestLimits says how long the leader may work on a request of each kind.
var RequestLimits = map[RequestKind]time.Duration{
	RequestTransfer: 30 * time.Second, // A slow cloud may have to be asked twice.
	RequestDrain:    25 * time.Second, // A standby may have to recover first.
	RequestUndrain:  5 * time.Second,
	RequestPause:    10 * time.Second, // A write may be waiting for its answer.
	RequestResume:   5 * time.Second,
	RequestMayLeave: 5 * time.Second,
	RequestRemove:   50 * time.Second, // The cloud may have to move the address first.
}
