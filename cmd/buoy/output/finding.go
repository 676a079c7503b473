package output

import (
	"fmt"
	"io"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Finding prints one finding of the doctor, and its remedy if there is one.
func Finding(w io.Writer, state, check, found, remedy string) {
	const label = "%s %-13s  "
	p := paletteFor(w)
	p.entry(w, fmt.Sprintf(label, p.finding(state, fmt.Sprintf("%-8s", state)), check), oneline.CleanLines(found))
	if remedy != "" {
		p.entry(w, fmt.Sprintf(label, p.bold("remedy  "), ""), oneline.CleanLines(remedy))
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
			parts = append(parts, paletteFor(w).finding(state, fmt.Sprintf("%d %s", n, word)))
		}
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(parts, ", "))
}

func (p palette) finding(state, text string) string {
	switch state {
	case "ok":
		return p.green(text)
	case "warning":
		return p.yellow(text)
	case "problem":
		return p.red(text)
	default:
		return text
	}
}
