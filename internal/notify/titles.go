package notify

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file words the title of an alert. outage_titles.go and leaderless.go have those that are about the clients.

// maxStatement is how much of a finding goes into the title.
const maxStatement = 160

// formatTitle returns the title of an alert, in which what says what has happened.
func formatTitle(cluster string, severity view.Severity, what string) string {
	return fmt.Sprintf("buoy %s: %s: %s", cluster, severity, what)
}

// describeAlert returns what has happened in one clause, for the title and the first line of a message.
func (id Identity) describeAlert(a alert) string {
	what := id.describeEvent(a)
	if a.isPartialEnd && isLeaderless(a.event) {
		what += ", but " + id.Node + " is still in FAULT"
	}
	if a.outages == 0 {
		return what
	}
	unit := "outage"
	if isLeaderless(a.event) && a.loss.Kind != view.LossCertain && a.event.From != id.Node {
		unit = "time" // A standby may only have been cut off.
	}
	return fmt.Sprintf("%s (%s since the last alert)", what, view.FormatCount(a.outages, unit))
}

// describeEvent returns the newest event of a in one clause.
func (id Identity) describeEvent(a alert) string {
	e := a.event
	either := func(now, over string) string {
		if a.over {
			return over
		}
		return now
	}
	switch {
	case e.Kind == kindTest:
		return "a test: nothing has happened"
	case newAlertKey(e) == outageKey:
		return describeOutage(a)
	case isAboutClients(e.Kind):
		return describeClientsAlert(a)
	case isLeaderless(e):
		return either(id.describeLeaderless(a), id.describeLeaderlessEnd(a))
	case e.Kind == fsm.EventRole:
		return id.Node + either(" is in FAULT", " is no longer in FAULT")
	case e.Kind == fsm.EventMoved:
		return id.describeMove(a)
	case e.Kind == fsm.EventNoneEligible:
		return either("no member can hold the address", "a member can hold the address again")
	case a.over && hasLeft(e.Subject, a.status): // That ends its problems without a repair.
		return e.Subject + " is no longer a member"
	case e.Kind == fsm.EventFinding:
		return a.appendAddresses(either("", "resolved: ") + describeFinding(e.Subject, a.statement))
	}
	titles := view.MeaningOfAlert(e.Kind).Alert
	if newAlertKey(e).address.IsValid() {
		return titles.FormatTitle(a.over, view.NameAddresses(a.addresses, "and"), len(a.addresses))
	}
	title := titles.FormatTitle(a.over, e.Subject, 1)
	if m, _ := a.status.Member(e.Subject); m.Off && !a.over && e.Kind == fsm.EventUnreachable && len(a.causes) > 0 {
		title += ": " + describeCause(a.causes[0]) // It says that the member was stopped.
	}
	return a.appendAddresses(title)
}

// appendAddresses returns the clause what, which names at most the first address of a, with that address and the number
// of the others. A cluster with one address needs neither.
func (a alert) appendAddresses(what string) string {
	if len(a.addresses) == 0 || (len(a.addresses) == 1 && len(a.status.Addresses) <= 1) {
		return what
	}
	namesFirst := slices.Contains(strings.Fields(strings.ReplaceAll(what, ",", " ")), a.addresses[0].String())
	if namesFirst && len(a.addresses) == 1 {
		return what
	}
	return fmt.Sprintf("%s (%s)", what, view.NameAddresses(a.addresses, "and"))
}

// describeMove returns which addresses this node has taken, and from whom.
func (id Identity) describeMove(a alert) string {
	what := id.Node + " has taken " + view.NameAddresses(a.addresses, "and")
	switch from := a.event.From; {
	case from == "":
		what += ", which no member held"
	case from != id.Node:
		what += " from " + from
	case a.endsOutageOfAllMachines():
		what += fmt.Sprintf(" back, after an outage of at least %v", a.since.Sub(a.downSince).Round(time.Second))
	default:
		what += " back"
	}
	if len(a.stillMoving) > 0 {
		what += fmt.Sprintf(" (%d still moving)", len(a.stillMoving))
	}
	return what
}

// describeFinding returns the statement of a finding for a title, which must name the member.
func describeFinding(member, statement string) string {
	// One character outside of ASCII would encode the whole subject, and hide it from simple filters.
	statement = strings.ReplaceAll(oneline.Within(statement, maxStatement), "…", "...")
	if !strings.Contains(statement, member) {
		return member + ": " + statement
	}
	return statement
}

// hasLeft reports whether the subject of an alert is the name of a member that status no longer has.
func hasLeft(subject string, status view.Diagnosis) bool {
	_, notAddress := netip.ParseAddr(subject)
	_, isMember := status.Member(subject)
	return subject != "" && notAddress != nil && !isMember && len(status.Members) > 0
}
