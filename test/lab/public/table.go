package public

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/lab"
)

var colours = map[view.Health]string{view.HealthOK: "green", view.HealthWarning: "yellow", view.HealthDegraded: "red"}

// cell says in a few words what has happened in t.
func (t Trial) cell() string {
	var parts []string
	switch {
	case t.Lasts:
		parts = append(parts, "down")
	case !t.Play.setup.NoClients:
		parts = append(parts, fmt.Sprintf("%.1f s", t.Outage.Seconds()))
	}
	if t.Moves == 1 {
		parts = append(parts, "1 move")
	} else {
		parts = append(parts, fmt.Sprint(t.Moves, " moves"))
	}
	if !t.Keepalived && t.Play.pairSite == (pairSite{}) { // The member whose status is watched may be lost.
		parts = append(parts, colours[t.Ends])
	}
	return strings.Join(parts, ", ")
}

// Table returns the plays that keepalived has played too, as a table in Markdown. It has only DigitalOcean's network.
func Table(trials []Trial) []byte {
	var b bytes.Buffer
	b.WriteString("| On the holder | keepalived with `track_interface` | buoy |\n| --- | --- | --- |\n")
	for _, theirs := range trials {
		i := slices.IndexFunc(trials, func(t Trial) bool {
			return t.Play.Key == theirs.Play.Key && t.Network == theirs.Network && !t.Keepalived
		})
		if theirs.Keepalived && theirs.Network == lab.DigitalOcean && i >= 0 {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", theirs.Play.Title, theirs.cell(), trials[i].cell())
		}
	}
	return b.Bytes()
}
