package output

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// findingLabel begins each line of the doctor, with a word of eight letters and the name of the check.
const findingLabel = "%s %-13s  "

// Finding prints one finding of the doctor, and its remedy if there is one.
func Finding(w io.Writer, state, check, found, remedy string) {
	p := detectPalette(w)
	p.printColumn(w, fmt.Sprintf(findingLabel, p.colourAs(state, fmt.Sprintf("%-8s", state)), check), found)
	if remedy != "" {
		p.printColumn(w, fmt.Sprintf(findingLabel, p.formatBold("remedy  "), ""), remedy)
	}
}

// Details prints the raw errors behind the last finding, if it has any.
func Details(w io.Writer, details string) {
	if details != "" {
		detectPalette(w).printColumn(w, fmt.Sprintf(findingLabel, "details ", ""), details)
	}
}

// printColumn prints all lines of text in the column beside label. Commands and lines from files are never broken, so
// that they can be copied. If any of them is too long for the column, they all begin at the left margin.
func (p palette) printColumn(w io.Writer, label, text string) {
	indent, lines := visibleWidth(label), strings.Split(oneline.CleanLines(text), "\n")
	needsMargin := p.width > 0 && slices.ContainsFunc(lines, func(line string) bool {
		return verbatimLine.MatchString(line) && indent+visibleWidth(line) > p.width
	})
	for i, line := range lines {
		if i > 0 && (line == "" || (needsMargin && verbatimLine.MatchString(line))) {
			label = ""
		}
		p.printEntry(w, label, line)
		label = strings.Repeat(" ", indent)
	}
}

// FindingCount prints how many findings there are of each state, the worst first.
func FindingCount(w io.Writer, count map[string]int) {
	var parts []string
	for _, state := range []string{"problem", "warning", "skipped", "ok"} {
		n, word := count[state], state
		if n > 1 && (state == "problem" || state == "warning") {
			word += "s"
		}
		if n > 0 {
			parts = append(parts, detectPalette(w).colourAs(state, fmt.Sprintf("%d %s", n, word)))
		}
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(parts, ", "))
}
