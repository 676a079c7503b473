package outside

import (
	"math/bits"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

const (
	steadyAfter = 10 // a probe is steady after this many answers in a row
	silentAfter = 4  // a probe is silent after this many failures in a row
	lossyAfter  = 3  // a probe is lossy after this many losses among the last steadyAfter tries
	// reachesAPIAfter is how many answers in a row show that a member's network works. A single answer may be luck.
	reachesAPIAfter = 3
	// After giveUpAfter failures in a row, a probe without a Proof is sent less often. After longSilenceAfter failures, so
	// is every other probe, except for a probe of a holder's port.
	giveUpAfter      = 10
	longSilenceAfter = 60
)

// The times between two probes of the same address and port, besides roundInterval and quickInterval.
const (
	standbyInterval = 3 * time.Second
	apiInterval     = 10 * time.Second
	silentInterval  = 30 * time.Second
	// neverAnsweredInterval is for a probe that has never worked. It is long, so that the probes do not fill a firewall's
	// log.
	neverAnsweredInterval = time.Minute + roundInterval
	// intervalTolerance is how much too early a probe may be sent. Otherwise the probe would often just miss its round.
	intervalTolerance = quickInterval / 2
)

// outcome is how one probe has ended.
type outcome int

const (
	answered outcome = iota
	refused          // refused although a program should listen there
	lost
)

// probeHistory is what one member remembers of its probes of one address and port.
type probeHistory struct {
	sentAt       time.Time // when the last probe was sent
	everAnswered bool

	// The following fields are reset when another process is behind the address.
	process  probedProcess
	answers  int    // answers in a row
	failures int    // failures in a row
	losses   uint16 // a bit for each of the last probes, the newest lowest
	refused  bool   // whether the last probe was refused
	result   fsm.ProbeResult
}

// probedProcess identifies the daemon behind a probed address: the member, and the run of its daemon.
type probedProcess struct{ member, boot string }

// resetResults forgets the results, but not whether the probe has ever worked, nor when it was last sent.
func (h *probeHistory) resetResults(s probedProcess) {
	*h = probeHistory{sentAt: h.sentAt, everAnswered: h.everAnswered, process: s}
}

// recordOutcome adds the outcome of a probe and updates the result. A refusal does not count as a loss, because a balancer
// refuses connections for a moment while it restarts.
func (h *probeHistory) recordOutcome(o outcome) {
	const lossMask = 1<<steadyAfter - 1
	h.losses = (h.losses << 1) & lossMask
	h.refused = o == refused
	if o == answered {
		h.everAnswered = true
		h.answers++
		h.failures = 0
	} else {
		h.answers = 0
		h.failures++
	}
	if o == lost {
		h.losses |= 1
	}
	switch {
	case h.answers >= steadyAfter:
		h.result = fsm.ProbeSteady
	case h.failures >= silentAfter:
		h.result = fsm.ProbeSilent
	case o != answered:
		return // The next probes decide.
	case h.result == "":
		h.result = fsm.ProbeAnswered
		h.losses = 0
	case h.result == fsm.ProbeSilent || bits.OnesCount16(h.losses) >= lossyAfter:
		h.result = fsm.ProbeLossy
	}
}

// isUndecided reports whether the last probe has failed, and it is not clear yet whether that was a single loss.
func (h *probeHistory) isUndecided() bool { return h.failures > 0 && h.failures < silentAfter }

// chooseInterval returns the time from the last probe of t to the next probe. alarm says that something may be wrong with a
// holder.
func (h *probeHistory) chooseInterval(t target, alarm bool) time.Duration {
	towardsAPI := t.port == 0
	switch {
	case !t.proven && (!h.everAnswered || h.failures >= giveUpAfter):
		return neverAnsweredInterval
	case h.isUndecided():
		return quickInterval
	case !h.everAnswered && h.failures > 0 && !t.settling:
		return neverAnsweredInterval
	case h.failures >= longSilenceAfter && (towardsAPI || !t.holds):
		return silentInterval
	case t.kind == fsm.ProbeAPIFromPublicAddress && h.answers < reachesAPIAfter && h.failures == 0:
		return quickInterval
	case alarm && h.failures == 0 && t.kind != fsm.ProbeAPIFromPublicAddress:
		return roundInterval
	case towardsAPI && h.answers >= steadyAfter:
		return apiInterval
	case !t.holds && !towardsAPI && (h.answers >= steadyAfter || h.failures > 0):
		return standbyInterval
	}
	return roundInterval
}
