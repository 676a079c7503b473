package report

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// The blocks that say what was run, on what, and what came with it.

func method(r Results) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "Measured on %s by `%s`, against a fake cloud that takes %s to move an address. ",
		r.Date.UTC().Format(time.DateOnly), r.Command, ms(r.AssignMS))
	b.WriteString("The systems take turns, and each sample has a new cluster. Percentiles are nearest ranks. " +
		"The interval of the p50 comes from the order of the samples, and assumes no distribution. " +
		"[results.json](results.json) has every sample, and the version of buoy.\n")
	return b.Bytes()
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func systems(r Results) []byte {
	g := grid{head: []string{"System", "Set-up"}, align: "ll"}
	for _, s := range r.Systems {
		g.add(escape(r.name(s.Key)), escape(s.Note))
	}
	return g.bytes()
}

// machine names what the run ran on, as far as it is known.
func machine(r Results) []byte {
	m := r.Machine
	known := []string{m.CPU}
	if m.Cores > 0 {
		known = append(known, count(m.Cores, "core"))
	}
	if m.MemoryMB > 0 {
		known = append(known, fmt.Sprintf("%d MB", m.MemoryMB))
	}
	known = append(known, m.DiskNote, m.Kernel, m.HAProxy, m.Keepalived, m.Go, fmt.Sprintf("load before the run %.2f", m.Load1))
	known = slices.DeleteFunc(known, func(s string) bool { return s == "" })
	return []byte("Machine: " + escape(strings.Join(known, "; ")) + ".\n")
}

// moves has a row for each condition without a fault, and a column for each system.
func moves(r Results) []byte {
	g := grid{head: []string{"Condition", "Watched"}, align: "lr"}
	column := map[string]int{}
	for _, s := range r.Systems {
		if !slices.ContainsFunc(r.Quiet, func(q Quiet) bool { return q.System == s.Key }) {
			continue
		}
		column[s.Key] = len(g.head)
		g.head = append(g.head, escape(r.name(s.Key)))
		g.align += "r"
	}
	rows := map[string][]string{}
	noise := 0.0
	for _, q := range r.Quiet {
		key := escape(q.Condition)
		if rows[key] == nil {
			rows[key] = append([]string{key, seconds(math.Round(q.Seconds) * 1000)}, slices.Repeat([]string{none}, len(column))...)
			g.add(rows[key]...)
		}
		rows[key][column[q.System]] = fmt.Sprintf("%d / %d / %s", q.Moves, q.Failed, ms(q.LongestGapMS))
		if q.Condition == Control && q.Moves == 0 { // a gap after a move is the system's, not the lab's
			noise = max(noise, q.LongestGapMS)
		}
	}
	b := bytes.NewBufferString("Moves / failed requests / longest gap between two answers.\n\n")
	g.markdown(b)
	if noise > 0 {
		fmt.Fprintf(b, "\nWith no condition and no move, the longest gap is %s: in all tables, smaller differences are noise.\n", ms(noise))
	}
	return b.Bytes()
}
