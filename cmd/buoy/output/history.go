package output

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// History prints one line for each move.
func History(w io.Writer, moves []view.Move) { printHistory(w, detectPalette(w), moves) }

func printHistory(w io.Writer, p palette, moves []view.Move) {
	t := table{{
		"WHEN", "ADDRESS", "FROM", "TO", "TOTAL", "DETECT", "ELECT", "BRIDGE", "WAIT", "CLAIM", "CONFIRM", "REASON",
	}}
	for _, m := range moves {
		ms := m.StagesMS
		row := []string{m.At.Local().Format(time.DateTime), nameMoved(m), cmp.Or(m.DescribeFrom(), "-"), m.To}
		for _, stage := range []float64{ms.Total, ms.Detect, ms.Elect, ms.Bridge, ms.Wait, ms.Claim, ms.Confirm} {
			row = append(row, view.FormatMillis(stage))
		}
		t = append(t, append(row, m.Explain()))
	}
	if !slices.ContainsFunc(moves, func(m view.Move) bool { return m.StagesMS.Bridge > 0 }) {
		t = t.withoutColumns("BRIDGE")
	}
	if !slices.ContainsFunc(moves, func(m view.Move) bool { return m.StagesMS.Wait > 0 }) {
		t = t.withoutColumns("WAIT")
	}
	// The stages are left out together, because a part of them would not add up to TOTAL.
	p.printTable(w, t.formatLines(p.width, "ADDRESS", "DETECT ELECT BRIDGE WAIT CLAIM CONFIRM"))
}

// nameMoved returns the address of m for a column, or their number if it has several.
func nameMoved(m view.Move) string {
	if len(m.Addresses) > 1 {
		return fmt.Sprint(len(m.Addresses), " addresses")
	}
	return m.IP.String()
}

// Events prints one line for each move and each fault.
func Events(w io.Writer, events []view.Event) {
	p := detectPalette(w)
	t := table{{"WHEN", "KIND", "LASTED", "WHAT"}}
	for _, e := range events {
		when := e.At.Local().Format(time.DateTime)
		if m := e.Move; m != nil {
			from := cmp.Or(m.DescribeFrom(), "nobody")
			what := fmt.Sprintf("%s from %s to %s: %s", nameMoved(*m), from, m.To, m.Explain())
			t = append(t, []string{when, "move", view.FormatMillis(m.StagesMS.Total), what})
		} else {
			kind := "fault"
			if e.Fault.Code == view.NotRunning {
				kind = "unknown"
			}
			t = append(t, []string{when, kind, e.Fault.FormatLength(), e.Fault.Explain()})
		}
	}
	p.printTable(w, t.formatLines(p.width, "KIND"))
}
