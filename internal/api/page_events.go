package api

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// maxEvents is how many of the newest faults and moves the page lists below the time line.
const maxEvents = 10

// eventList is the list of faults and moves, the newest first.
type eventList struct {
	Shown   []view.Event
	Omitted int
}

// Events returns the newest faults and moves, and each older fault that lasts, or may have affected clients.
func (p page) Events() (list eventList) {
	for _, event := range slices.Backward(p.history.EventsForPeople(time.Time{}, p.Time)) {
		fault := event.Fault
		staysListed := fault != nil && (fault.Until == nil || len(fault.Outages) > 0 || fault.Code == view.NotRunning)
		if len(list.Shown) < maxEvents || staysListed {
			list.Shown = append(list.Shown, event)
		} else {
			list.Omitted++
		}
	}
	return list
}

// faultLabel begins the row of a fault in the list of events. Class is as in a mark.
type faultLabel struct{ Class, Word, Meaning string }

// LabelFault returns what the row of f is.
func (page) LabelFault(f view.Fault) faultLabel {
	isOutage := f.Health == view.HealthDegraded
	switch {
	case f.Code == view.NotRunning:
		return faultLabel{"idle", "Unknown", "Nobody knows whether clients were affected"}
	case isOutage && f.IsOnlyDoubt():
		return faultLabel{"degraded", "Possible outage", "Clients may have been affected for most of this fault"}
	case isOutage:
		return faultLabel{"degraded", "Outage", "Clients were affected for most of this fault"}
	case f.IsOnlyDoubt():
		return faultLabel{"degraded", "Fault", "Clients may have been affected for a part of this time"}
	case len(f.Outages) > 0:
		return faultLabel{"degraded", "Fault", "Clients were affected for a part of this time"}
	}
	return faultLabel{"warning", "Fault", "This fault has caused no outage of its own"}
}
