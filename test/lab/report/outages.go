package report

import (
	"bytes"
	"fmt"
	"time"
)

// Outages are how long clients were not served while the cloud moved the address.
type Outages struct {
	Date    time.Time
	Version string // of buoy
	Machine Machine
	Systems []string
	Rows    []OutageRow
}

// OutageRow is one fault with one cloud.
type OutageRow struct {
	Fault   string
	Cloud   time.Duration // until the address has moved
	Systems [][]Trial     // in the order of Outages.Systems
}

// Markdown returns the table, and how it was measured.
func (o Outages) Markdown() []byte {
	g := grid{head: []string{"On the holder", "The cloud takes"}, align: "lr"}
	for _, name := range o.Systems {
		g.head = append(g.head, name)
		g.align += "r"
	}
	trials := 0
	for _, row := range o.Rows {
		cells := []string{row.Fault, row.Cloud.String()}
		for _, t := range row.Systems {
			cells = append(cells, outageCell(t))
			trials = max(trials, len(t))
		}
		g.add(cells...)
	}
	var b bytes.Buffer
	g.markdown(&b)
	fmt.Fprintf(&b, "\nThe longest time without an answer, as p50 / longest of %s, and medians of the failed requests and the moves. "+
		"A client sends a request each 5 ms, on a new connection, and waits 250 ms. "+
		"Measured on %s with buoy %s on %d cores, load %.1f, by `make outages`.\n",
		count(trials, "sample"), o.Date.Format(time.DateOnly), o.Version, o.Machine.Cores, o.Machine.Load1)
	return b.Bytes()
}

func outageCell(trials []Trial) string {
	s := measure(trials, outage)
	if s.never == s.N {
		return s.bounded()
	}
	median := func(of func(Trial) int) float64 {
		values := make([]float64, len(trials))
		for i, t := range trials {
			values[i] = float64(of(t))
		}
		return Summarise(values).P50
	}
	failed := median(func(t Trial) int { return t.Failed })
	moves := median(func(t Trial) int { return t.Moves })
	return fmt.Sprintf("%s<br>%.0f failed, %s", pair(s.Summary), failed, count(int(moves), "move"))
}
