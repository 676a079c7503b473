package notify

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file composes the text of an alert: the event with its cause and its remedy, and then the times and the present.

const (
	// maxParagraph leaves room for a fact and the output of a check. A command is never cut.
	maxParagraph = 1000
	// maxCauses is how many different causes a text explains.
	maxCauses = 3
	// maxListedAddresses is how many addresses a text lists, apart from those that are still moving.
	maxListedAddresses = 20

	timeStamp = "2006-01-02 15:04:05 MST"
)

// composeText returns the text of a. what is the clause of its title.
func (id Identity) composeText(a alert, what string) string {
	paragraphs := []string{
		strings.Join(a.explainEvent(what), "\n"),
		strings.Join(slices.Concat(a.describeTimes(), a.describePresent()), "\n"),
		fmt.Sprintf("Sent by %s of cluster %s.\n", id.Node, id.Cluster),
	}
	return oneline.CleanLines(strings.Join(paragraphs, "\n\n"))
}

// explainEvent returns the lines that say what has happened, why, and what to do.
func (a alert) explainEvent(what string) []string {
	event, causes := a.status.FormatSentence(what), a.selectCauses()
	if a.event.Subject != "" && strings.HasPrefix(what, a.event.Subject) { // It may be a former member.
		event = what + "."
	}
	if len(causes) == 0 {
		lines := []string{event}
		if reason := oneline.Of(a.event.Reason); !a.over && reason != "" && !strings.Contains(what, reason) {
			lines = append(lines, "Why: "+strings.TrimSuffix(reason, ".")+".")
		}
		if a.event.Outage > 0 {
			length := view.FormatMillis(view.RoundToMillis(a.event.Outage))
			lines = append(lines, fmt.Sprintf("Clients were affected for %s before the move was complete.", length))
		}
		return lines
	}
	// The title often quotes the first cause, or is quoted by it. The text must not say that twice.
	var lines []string
	switch first := &causes[0]; {
	case strings.Contains(what, first.Statement) && first.Statement != first.Member:
		first.Statement = what
	case first.Output != "" && strings.Contains(what, first.Output):
		first.Statement, first.Output = what, ""
	case !strings.Contains(first.Statement, what):
		lines = append(lines, event)
	}
	for i, cause := range causes {
		if i > 0 {
			lines = append(lines, "")
		}
		for _, line := range a.status.NewNotice(cause).Lines {
			if !line.IsCommand {
				line.Text = oneline.Within(line.Text, maxParagraph)
			}
			lines = append(lines, line.String())
		}
	}
	return lines
}

// selectCauses returns the findings that the text explains: one for each fault, however many addresses have it.
func (a alert) selectCauses() (selected []view.Finding) {
	candidates := a.causes
	if len(a.problems) > 0 {
		candidates = nil
		for _, problem := range a.problems {
			candidates = append(candidates, problem.Finding)
		}
	}
	var seen []view.Finding
	for _, f := range candidates {
		isSameFault := func(other view.Finding) bool {
			isAlike := f.Cause == other.Cause || f.Address != other.Address // A Cause may name the address.
			return f.Code == other.Code && f.Member == other.Member && isAlike
		}
		if len(selected) == maxCauses || slices.ContainsFunc(seen, isSameFault) {
			continue
		}
		seen = append(seen, f)
		if shown := a.status.FindExplanation(f); !slices.ContainsFunc(selected, shown.IsSame) {
			selected = append(selected, shown.WithoutRemoval())
		}
	}
	return selected
}

// describePresent returns the lines that say what clients get now, and which addresses are concerned.
func (a alert) describePresent() (lines []string) {
	switch {
	case a.status.Self == "": // A test has no status.
	case len(a.problems) == 0, isLeaderless(a.event) && a.loss.Kind != view.LossPossible:
		lines = append(lines, "Now: "+a.status.Verdict()+".")
	case len(a.status.Addresses) > 0 && !isLeaderless(a.event): // The first line has said what clients get.
		lines = append(lines, "Now: "+a.status.Headline()+".")
	}
	if listed := a.addresses[:len(a.addresses)-len(a.stillMoving)]; len(a.addresses) > 1 && !a.isPartialEnd {
		names := formatAddresses(listed[:min(len(listed), maxListedAddresses)])
		if more := len(listed) - maxListedAddresses; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		lines = append(lines, "Addresses concerned: "+names+".")
	}
	if len(a.stillMoving) > 0 {
		lines = append(lines, "Still moving: "+formatAddresses(a.stillMoving)+".")
	}
	return lines
}

func formatAddresses(addresses []netip.Addr) string {
	var names []string
	for _, addr := range addresses {
		names = append(names, addr.String())
	}
	return strings.Join(names, ", ")
}

// describeTimes returns the lines that say when a has happened, and how often.
func (a alert) describeTimes() []string {
	since, atLeast := a.since.UTC().Format(timeStamp), ""
	if !a.outageSince.IsZero() {
		since = a.outageSince.UTC().Format(timeStamp)
	} else if a.mayBeOlder {
		since, atLeast = since+", or earlier", "at least "
	}
	lines := []string{"Since: " + since + "."}
	hasLengthInTitle := a.event.Finding == codeOutage || isAboutClients(a.event.Kind) || isLeaderless(a.event)
	switch until := a.until.UTC().Format(timeStamp); {
	case a.over && hasLengthInTitle:
		lines = append(lines, "Until: "+until+".")
	case a.over:
		lines = append(lines, fmt.Sprintf("Until: %s, %s%v later.", until, atLeast, a.length()))
	}
	if a.times > 1 && a.times != a.outages {
		lines = append(lines, fmt.Sprintf("It has happened %d times since the last alert about it.", a.times))
	}
	return lines
}
