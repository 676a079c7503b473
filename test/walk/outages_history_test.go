package walk

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// This file compares the outages in the history with what clients have really got.

const (
	missedOutage   mistake = "the history shows clients as served during an outage"
	splitOutage    mistake = "the history has an outage in several rows"
	inventedOutage mistake = "the history says for certain that clients were affected, but they were served"
)

// tolerateInHistory returns by how much the history may be wrong about an outage of this length. With layer2, a leader
// whose disk has stalled drops the address almost 3 s before any status shows that.
func tolerateInHistory(length time.Duration) time.Duration { return max(3*time.Second, length/10) }

// measureOverlap returns for how much of span the clients were not served in d.
func (d downtime) measureOverlap(span view.Span) time.Duration {
	from, to := max(span.At.Sub(d.from), 0), min(span.Until.Sub(d.from), d.length())
	return max(to-from, 0)
}

// findMistakesInHistory returns what is wrong with the outages in the history. A doubt may be longer than the outage,
// because it follows the status, and an unknown time stands for any outage.
func (s story) findMistakesInHistory() (mistakes []mistake) {
	for _, d := range s.downtimes {
		var shown time.Duration
		rows, hasUnknown := 0, false
		for _, f := range s.history {
			before := shown
			for _, span := range f.Outages {
				shown += d.measureOverlap(span)
			}
			if shown-before > downtimeInterval {
				rows++
			}
			if unknown := d.measureOverlap(view.Span{At: f.At, Until: f.End(d.to)}); f.Code == view.NotRunning {
				shown, hasUnknown = shown+unknown, hasUnknown || unknown > 0
			}
		}
		if d.length()-shown > tolerateInHistory(d.length()) {
			mistakes = append(mistakes, missedOutage)
		}
		if rows > 1 && !hasUnknown {
			mistakes = append(mistakes, splitOutage)
		}
	}
	if slices.ContainsFunc(s.history, s.hasInventedOutage) {
		mistakes = append(mistakes, inventedOutage)
	}
	return mistakes
}

// hasInventedOutage reports whether f is certain of an outage for longer than clients have had one.
func (s story) hasInventedOutage(f view.Fault) bool {
	var certain, invented time.Duration
	for _, span := range f.Outages {
		if !span.IsUncertain {
			certain, invented = certain+span.Until.Sub(span.At), invented+span.Until.Sub(span.At)
			for _, d := range s.downtimes {
				invented -= d.measureOverlap(span)
			}
		}
	}
	// A leader whose disk has stalled does not notice its successor, and ends only 5 s later. Nobody sees that end.
	if n := len(f.Outages); n > 0 && f.Outages[n-1].AtLeast {
		invented -= 3 * time.Second
	}
	return invented > tolerateInHistory(certain)
}

// describeHistory returns the outages of the clients and of the history, with the seconds since the event.
func (s story) describeHistory() string {
	var text strings.Builder
	describeSpan := func(from, to time.Time) {
		fmt.Fprintf(&text, " %.1f..%.1fs", from.Sub(s.eventAt).Seconds(), to.Sub(s.eventAt).Seconds())
	}
	text.WriteString("clients:")
	for _, d := range s.downtimes {
		describeSpan(d.from, d.to)
	}
	for _, f := range s.history {
		fmt.Fprintf(&text, "\n%6.1fs %s: %s (%s)", f.At.Sub(s.eventAt).Seconds(), f.SeenBy, f.Explain(), f.FormatLength())
		for _, span := range f.Outages {
			describeSpan(span.At, span.Until)
		}
	}
	return text.String()
}

func TestJudgeFindsMistakesInHistory(t *testing.T) {
	at := func(second int) time.Time { return time.Date(2000, 1, 1, 0, 0, second, 0, time.UTC) }
	row := func(from, to int, isUncertain bool) view.Fault {
		return view.Fault{At: at(from), Outages: []view.Span{{At: at(from), Until: at(to), IsUncertain: isUncertain}}}
	}
	unknown := view.Fault{At: at(5), Until: new(at(10)), Code: view.NotRunning}
	for name, test := range map[string]struct {
		history []view.Fault
		want    []mistake
	}{
		"right":                  {[]view.Fault{row(1, 16, false)}, nil},
		"a longer doubt":         {[]view.Fault{row(0, 30, true)}, nil},
		"around an unknown time": {[]view.Fault{row(0, 5, false), unknown, row(10, 15, false)}, nil},
		"no row":                 {nil, []mistake{missedOutage}},
		"too short":              {[]view.Fault{row(6, 15, false)}, []mistake{missedOutage}},
		"two rows":               {[]view.Fault{row(0, 15, false), row(3, 11, true)}, []mistake{splitOutage}},
		"too long":               {[]view.Fault{row(0, 30, false)}, []mistake{inventedOutage}},
	} {
		s := story{downtimes: []downtime{{from: at(0), to: at(15)}}, history: test.history}
		if got := s.findMistakesInHistory(); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
