package bridge

import "time"

// Mode is what the bridge does with new connections.
type Mode string

// The modes.
const (
	Off        Mode = "off"        // HAProxy here gets them
	On         Mode = "on"         // another balancer gets them
	Impossible Mode = "impossible" // HAProxy here is down, and there is no other balancer: they are refused at once
)

const (
	// minOnTime is the shortest time for which the bridge stays on.
	minOnTime = time.Second
	// minPassedChecks is how many checks in a row HAProxy must pass before it gets connections again.
	minPassedChecks = 2
)

// decision is the current mode, and the state on which the next mode depends.
type decision struct {
	mode   Mode
	since  time.Time
	passed int // how many checks in a row HAProxy has passed
	usage  usage
}

// afterCheck returns the decision after a check at now. down means that the local HAProxy does not serve, and hasTarget
// that another balancer can serve.
func (d decision) afterCheck(down, hasTarget bool, now time.Time) decision {
	d.passed++
	if down {
		d.passed = 0
	}
	mode := d.mode
	switch {
	case d.mode == Off && !down:
		// HAProxy still serves, so the bridge stays off.
	case d.passed >= minPassedChecks && (d.mode == Impossible || now.Sub(d.since) >= minOnTime):
		mode = Off
	case hasTarget:
		mode = On
	default:
		mode = Impossible
	}
	if mode != d.mode {
		d.usage = d.usage.afterSwitch(d.mode, mode, now.Sub(d.since))
		d.mode, d.since = mode, now
	}
	return d
}
