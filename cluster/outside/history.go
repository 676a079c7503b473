package outside

import (
	"math/bits"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

const (
	steadyAfter = 10 // answers in a row
	silentAfter = 4  // failures in a row
	lossyAfter  = 3  // lost probes among the last steadyAfter
	// reachesAPIAfter answers in a row show that a member's network works. A single one may be luck.
	reachesAPIAfter = 3
	// giveUpAfter failures in a row slow down a probe whose silence means nothing, and longSilence any other probe that
	// need not be quick.
	giveUpAfter = 10
	longSilence = 60
)

// The times between two probes of the same address and port, besides roundInterval and quickInterval.
const (
	standbyInterval = 3 * time.Second
	apiInterval     = 10 * time.Second
	silentInterval  = 30 * time.Second
	// uselessInterval is for a probe that has never worked, so that no firewall's log fills.
	uselessInterval = time.Minute + roundInterval
	// earliness is how much too early a probe may go. Otherwise it would often just miss its round.
	earliness = quickInterval / 2
)

// outcome is how one probe has ended.
type outcome int

const (
	answered outcome = iota
	refused          // although a program should listen there
	lost
)

// probeHistory is what one member remembers of its probes of one address and port.
type probeHistory struct {
	sent         time.Time // the last probe
	everAnswered bool

	// The rest starts anew with another subject.
	subject  subject
	answers  int    // in a row
	failures int    // in a row
	losses   uint16 // a bit for each of the last probes, the newest lowest
	refused  bool   // the last probe
	result   fsm.ProbeResult
}

// subject is the process of the member that is probed.
type subject struct{ member, boot string }

// restart forgets the results, but not whether the probe has ever worked, nor when it was last sent.
func (h *probeHistory) restart(s subject) {
	*h = probeHistory{sent: h.sent, everAnswered: h.everAnswered, subject: s}
}

// record adds the outcome of a probe. A refusal is no loss: a balancer that is restarted refuses for a moment.
func (h *probeHistory) record(o outcome) {
	h.losses, h.refused = h.losses<<1&(1<<steadyAfter-1), o == refused
	if o == answered {
		h.everAnswered, h.answers, h.failures = true, h.answers+1, 0
	} else {
		h.answers, h.failures = 0, h.failures+1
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
		h.result, h.losses = fsm.ProbeAnswered, 0
	case h.result == fsm.ProbeSilent || bits.OnesCount16(h.losses) >= lossyAfter:
		h.result = fsm.ProbeLossy
	}
}

// isUndecided reports whether the last probe has failed, and it is not clear yet whether that was a single loss.
func (h *probeHistory) isUndecided() bool { return h.failures > 0 && h.failures < silentAfter }

// interval returns the time from the last probe of t to the next one. alarm says that something may be wrong with a holder.
func (h *probeHistory) interval(t target, alarm bool) time.Duration {
	towardsAPI := t.port == 0
	switch {
	case !t.proven && (!h.everAnswered || h.failures >= giveUpAfter):
		return uselessInterval
	case h.isUndecided():
		return quickInterval
	case !h.everAnswered && h.failures > 0 && !t.settling:
		return uselessInterval
	case h.failures >= longSilence && (towardsAPI || !t.holds):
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
