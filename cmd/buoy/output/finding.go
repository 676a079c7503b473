package output

import (
	"fmt"
	"io"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// findingLabel begins each line of the doctor, with a word of eight letters and the name of the check.
const findingLabel = "%s %-13s  "

// Finding prints one finding of the doctor, and its remedy if there is one.
func Finding(w io.Writer, state, check, found, remedy string) {
	p := detectPalette(w)
	p.printEntry(w, fmt.Sprintf(findingLabel, p.colourAs(state, fmt.Sprintf("%-8s", state)), check), oneline.CleanLines(found))
	if remedy != "" {
		p.printEntry(w, fmt.Sprintf(findingLabel, p.formatBold("remedy  "), ""), oneline.CleanLines(remedy))
	}
}

// Details prints the raw errors behind the last finding, if it has any.
func Details(w io.Writer, details string) {
	if details != "" {
		detectPalette(w).printEntry(w, fmt.Sprintf(findingLabel, "details ", ""), oneline.CleanLines(details))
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
