package notify

import (
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// A target may accept a message hours after it was due. People still want to know what has happened, so the message is sent, but it
// must not pass for the present.

// markIfLate returns m, which is next in the queue, with the time that it is about if that has passed.
func (d *destination) markIfLate(m message, now time.Time) message {
	isOutdated := d.isOutdated(m)
	if now.Sub(m.madeAt) < settleTime && !isOutdated {
		return m
	}
	dueAt := m.madeAt.UTC().Format(timeStamp)
	if isOutdated {
		m.Title += fmt.Sprintf(" (outdated, from %s)", dueAt)
	}
	m.Text = fmt.Sprintf("This alert was delayed. It describes the situation at %s.\n\n%s", dueAt, m.Text)
	return m
}

// isOutdated reports whether m is no longer true: a newer message says the opposite, or this node has lost the address that m says it
// has taken.
func (d *destination) isOutdated(m message) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m.Kind == string(fsm.EventMoved) {
		return d.leftMasterAt.After(m.madeAt)
	}
	return slices.ContainsFunc(d.waiting, func(newer message) bool { return newer.key == m.key && newer.Over != m.Over })
}

// noteRole records the change of this node's state that e reports.
func (d *destination) noteRole(e fsm.Event, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case e.State == fsm.VRRPMaster:
		d.leftMasterAt = time.Time{}
	case e.Was == fsm.VRRPMaster:
		d.leftMasterAt = now
	}
}
