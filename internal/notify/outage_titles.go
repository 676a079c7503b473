package notify

import (
	"cmp"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file words the titles that say whether clients are served.

// isAboutClients reports whether the leader's alerts of this kind say that clients are not served.
func isAboutClients(kind fsm.EventKind) bool {
	return kind == fsm.EventClientsGetErrors || kind == fsm.EventClientsCutOff
}

// describeOutage returns the verdict and its cause, or how long the outage has lasted, in one clause.
func describeOutage(a alert) string {
	var what string
	switch {
	case !a.over:
		what = describeProblem(a.problems[0])
	case len(a.problems) > 0:
		what = fmt.Sprintf("one fault has ended after %v, but %s", a.length(), describeProblem(a.problems[0]))
		a.addresses = newLook(a.status).listAddressesOf(a.problems)
	case a.wasFlapping:
		what = fmt.Sprintf("clients are served again, after %v of repeated outages", a.length())
	case a.wasCertain:
		what = fmt.Sprintf("clients are served again, after %v", a.length())
	default:
		what = fmt.Sprintf("clients are served, after %v of doubt", a.length())
	}
	return a.appendAddresses(what)
}

// describeClientsAlert is describeEvent for an alert for whose kind isAboutClients holds.
func describeClientsAlert(a alert) string {
	addresses := view.NameAddresses(a.addresses, "and")
	title := view.MeaningOfAlert(a.event.Kind).Alert.FormatTitle(a.over, addresses, len(a.addresses))
	switch {
	case a.over && len(a.problems) > 0:
		// The new cause may only hide the old one, and the alert about an outage says what it means for the clients.
		cause := describeCause(a.problems[0].Finding)
		return fmt.Sprintf("the problem of %s has changed after %v: %s", addresses, a.length(), cause)
	case a.over:
		a.since = cmp.Or(a.outageSince, a.since)
		title = fmt.Sprintf("%s, after %v", title, a.length())
		if len(a.stillFailing) > 0 {
			title += ", but not " + view.NameAddresses(a.stillFailing, "or")
		}
	case len(a.problems) > 0 && !a.problems[0].IsCertain:
		return fmt.Sprintf("clients may not be served at %s: %s", addresses, describeCause(a.problems[0].Finding))
	}
	return title
}

// describeProblem returns what problem means for the clients, and its cause.
func describeProblem(problem view.OutageProblem) string {
	if problem.IsCertain {
		return "clients are not served: " + describeCause(problem.Finding)
	}
	return "clients may not be served: " + describeCause(problem.Finding)
}

// describeCause returns f for a title.
func describeCause(f view.Finding) string {
	if f.Statement == f.Member { // A check of the host says all in its output.
		return describeFinding(f.Member, f.Output)
	}
	return describeFinding("", f.Statement)
}

// length returns how long the problem of a has lasted.
func (a alert) length() time.Duration { return max(a.until.Sub(a.since), 0).Round(time.Second) }
