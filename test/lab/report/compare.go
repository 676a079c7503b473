package report

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"time"
)

// The blocks with the figures.

// askedTable has a row for each fault and system, with the time until the cloud is asked, which is the systems' own.
func askedTable(r Results) []byte {
	g := grid{head: []string{"Fault", "System", "Samples", "p50", "95 % interval of p50", "p95", "Longest", "Outage, p50"}, align: "llrrrrrr"}
	for _, f := range r.Faults {
		title := escape(f.Title)
		for _, system := range r.Systems {
			trials := r.trials(f.Key, system.Key)
			if len(trials) == 0 {
				continue
			}
			s := measure(trials, asked)
			interval, p95, longest := none, none, ms(s.Max)
			if s.HasInterval && s.never < s.N {
				interval = formatTwo(s.Low, " to ", s.High)
			}
			if s.N >= minTrialsForP95 {
				p95 = ms(s.P95)
			}
			if s.never > 0 {
				longest = s.failures()
			}
			g.add(title, escape(r.name(system.Key)), strconv.Itoa(s.N), s.median(), interval, p95, longest, measure(trials, outage).median())
			title = "" // It is written once for each fault.
		}
	}
	return g.bytes()
}

// median writes the p50 or, if that never came, how long it was waited for.
func (s spread) median() string {
	if math.IsInf(s.P50, 1) {
		return s.bounded()
	}
	return ms(s.P50)
}

// costs has a row for each set-up, and says when they were measured.
func costs(r Results) []byte {
	g := grid{head: []string{"At rest", "Watched", "Holder, % of a core", "Each standby", "Holder's own memory", "Program files"}, align: "lrrrrr"}
	for _, c := range r.Costs {
		g.add(escape(c.System), seconds(c.Seconds*1000), fmt.Sprintf("%.2f", c.HolderPercent), fmt.Sprintf("%.2f", c.StandbyPercent),
			fmt.Sprintf("%.0f MB", c.HolderMB), fmt.Sprintf("%.0f MB", c.HolderFilesMB))
	}
	b := bytes.NewBuffer(g.bytes())
	if len(r.Costs) > 0 {
		fmt.Fprintf(b, "\nMeasured on %s by `%s`.\n", r.Date.UTC().Format(time.DateOnly), r.Command)
	}
	return b.Bytes()
}
