package doctor

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	outsideCheck = "outside"
	// probesWorkAfter is how long the probes may need after a move, or after the first claim, until they count.
	probesWorkAfter = 30 * time.Second
)

// probeNames says in words what the probes are that can work for an address.
var probeNames = map[fsm.ProbeKind]string{
	fsm.ProbeFloatingIP:        "members reach the address",
	fsm.ProbePublicAddress:     "members reach the holder's own public address",
	fsm.ProbeAPIFromFloatingIP: "the holder reaches the cloud's API from the address",
}

// outside says how buoy would notice that clients do not reach the holder. The daemon's findings say whether they do.
func (d *doctor) outside(context.Context) []Finding {
	if !wiring.HasOutside(d.Config) {
		return nil
	}
	if !d.Config.Outside {
		return []Finding{skipped(outsideCheck, "outside: false in "+d.Path+": buoy does not notice when clients cannot reach the holder")}
	}
	status, err := d.status()
	if err != nil || status.Raft.Leader == "" {
		return nil // d.members says why.
	}
	return describeProbes(status)
}

// describeProbes returns a finding for each address, and one if a balancer keeps the probes from moving anything.
func describeProbes(s view.Status) (found []Finding) {
	var idle, public []string
	for _, m := range s.Members {
		if m.Eligible && !m.WatchesOutside {
			idle = append(idle, m.ID)
		}
		for _, ip := range m.PublicAddresses {
			public = append(public, ip.String())
		}
	}
	if len(idle) > 0 {
		found = append(found, warning(outsideCheck, "upgrade buoy there, and remove outside: false from its buoy.yaml",
			"the address does not move when clients cannot reach the holder, because %s does not watch that", strings.Join(idle, " and ")))
	}
	for _, ip := range s.Addresses {
		var working []string
		for _, kind := range ip.WorkingProbes {
			working = append(working, cmp.Or(probeNames[kind], string(kind)))
		}
		switch {
		case len(working) > 0:
			found = append(found, fine(outsideCheck, "probes of %s work: %s", ip.IP, strings.Join(working, "; ")))
		case len(idle) > 0:
			continue
		case ip.Since == nil || s.Time.Sub(*ip.Since) < probesWorkAfter || len(s.Members) == 1:
			found = append(found, skipped(outsideCheck, fmt.Sprintf("the probes of %s have not begun to work yet", ip.IP)))
		default:
			found = append(found, warning(outsideCheck, allowProbes(public),
				"buoy is blind from outside: no probe of %s has worked, so it notices only a lost link, route or address", ip.IP))
		}
	}
	return found
}

func allowProbes(public []string) string {
	if len(public) == 0 {
		return "give the balancers public addresses of their own, from which they can probe each other"
	}
	return "in the firewalls of all balancers, let " + strings.Join(public, ", ") + " connect to the ports of your site"
}
