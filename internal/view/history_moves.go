package view

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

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
	// Code is the kind of the Reason, a key of fsm.Moves. GET /history leaves it out too.
	Code fsm.Code `json:"code,omitempty"`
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
	Bridge float64 `json:"bridge"`
	// Wait is how long the address stayed although the fault was certain.
	Wait    float64 `json:"wait,omitzero"`
	Claim   float64 `json:"claim"`
	Confirm float64 `json:"confirm"`
	Total   float64 `json:"total"`
}

// String returns the stages for people. It leaves out the bridge and the wait, unless they have taken time.
func (ms Stages) String() string {
	text := fmt.Sprintf("detect %s, elect %s, ", FormatMillis(ms.Detect), FormatMillis(ms.Elect))
	if ms.Bridge > 0 {
		text += "bridge " + FormatMillis(ms.Bridge) + ", "
	}
	if ms.Wait > 0 {
		text += "wait " + FormatMillis(ms.Wait) + ", "
	}
	return text + fmt.Sprintf("claim %s, confirm %s, total %s", FormatMillis(ms.Claim), FormatMillis(ms.Confirm), FormatMillis(ms.Total))
}

// RoundToMillis returns d in milliseconds, rounded to a tenth.
func RoundToMillis(d time.Duration) float64 {
	return math.Round(float64(d)/float64(100*time.Microsecond)) / 10
}
