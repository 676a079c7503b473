package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	outsideCheck = "outside"
	// probeWarmup is how long the probes may take to begin working after a move or the first claim.
	probeWarmup = 30 * time.Second
	// blindStandbyRisk is what a pair risks if its standby cannot compare itself with a silent holder.
	blindStandbyRisk = "if the members lose contact, it may take the address from a holder that serves, or take it late from a lost one"
)

// probeDescriptions says in words what it means that a kind of probe works.
var probeDescriptions = map[fsm.ProbeKind]string{
	fsm.ProbeFloatingIP:        "members reach the address",
	fsm.ProbePublicAddress:     "members reach the holder's own public address",
	fsm.ProbeAPIFromFloatingIP: "the holder reaches the cloud's API from the address",
}

// examineOutside reports how buoy would notice that clients do not reach the holder. Whether they reach it now is among
// the daemon's findings.
func (d *doctor) examineOutside(context.Context) []Finding {
	if !wiring.HasOutside(d.Config) {
		return nil
	}
	status, err := d.status()
	switch {
	case !d.Config.Outside && status.Pair:
		return []Finding{newWarning(outsideCheck, "remove outside: false from "+d.Path,
			"as the standby, this node does not probe the holder from outside: %s", blindStandbyRisk)}
	case !d.Config.Outside:
		return []Finding{newSkipped(outsideCheck, "outside: false in "+d.Path+": buoy does not notice when clients cannot reach the holder")}
	case err != nil || status.Raft.Leader == "":
		return nil // examineMembers says why.
	}
	return examineProbes(status)
}

// examineProbes returns a finding about the probes of each address. It adds a warning if an eligible balancer does not
// probe, because failed probes then move no address.
func examineProbes(s view.Status) (found []Finding) {
	var idle, public []string
	own, _ := s.Own()
	awaitsAddress := slices.ContainsFunc(s.Members, func(m view.Member) bool { return m.AwaitsAddress })
	for _, m := range s.Members {
		if m.Eligible && !m.WatchesOutside {
			idle = append(idle, m.ID)
		}
		for _, ip := range m.PublicAddresses {
			public = append(public, ip.String())
		}
	}
	if len(idle) > 0 {
		found = append(found, newWarning(outsideCheck, "upgrade buoy there, and remove outside: false from its buoy.yaml",
			"the address does not move when clients cannot reach the holder, because %s does not watch that", strings.Join(idle, " and ")))
	}
	for _, ip := range s.Addresses {
		add := func(f Finding) { found = append(found, f.about(ip.IP)) }
		var working []string
		for _, kind := range ip.WorkingProbes {
			working = append(working, cmp.Or(probeDescriptions[kind], string(kind)))
		}
		isWarmingUp := ip.Since == nil || s.Time.Sub(*ip.Since) < probeWarmup || len(s.Members) == 1 || awaitsAddress
		switch {
		case ip.IsUnprobed:
			const fact = "%s is not probed: buoy watches the carrier of %s"
			add(newOK(outsideCheck, fact, ip.IP, ip.Interface))
		case s.Pair && !isReachedByMembers(ip) && slices.ContainsFunc(s.Problems, func(f view.Finding) bool { return f.Code == view.PairBlind }):
			continue // The daemon's finding says it.
		case s.Pair && !isWarmingUp && len(idle) == 0 && !isReachedByMembers(ip):
			add(newWarning(outsideCheck, adviseOnProbes(clouds.Of(own.Provider), public),
				"the standby does not reach %s from outside: %s", ip.IP, blindStandbyRisk))
		case len(working) > 0:
			add(newOK(outsideCheck, "probes of %s work: %s", ip.IP, strings.Join(working, "; ")))
		case len(idle) > 0:
			continue
		case isWarmingUp:
			add(newSkipped(outsideCheck, fmt.Sprintf("the probes of %s have not begun to work yet", ip.IP)))
		default:
			add(newWarning(outsideCheck, adviseOnProbes(clouds.Of(own.Provider), public),
				"buoy is blind from outside: no probe of %s has worked, so it notices only a lost link, route or address", ip.IP))
		}
	}
	return found
}

// isReachedByMembers reports whether a probe from another member to the holder of ip has worked.
func isReachedByMembers(ip view.Address) bool {
	return slices.Contains(ip.WorkingProbes, fsm.ProbeFloatingIP) || slices.Contains(ip.WorkingProbes, fsm.ProbePublicAddress)
}

// adviseOnProbes returns the remedy that lets the balancers of a cloud, which have these public addresses, probe each other.
func adviseOnProbes(cloud clouds.Cloud, public []string) string {
	switch {
	case len(public) == 0 && cloud.Advice.PublicAddress != "":
		return "the balancers need public addresses of their own, from which they can probe each other: " + cloud.Advice.PublicAddress
	case len(public) == 0:
		return "give the balancers public addresses of their own, from which they can probe each other"
	case cloud.ReplacesPublicAddress:
		return diagnosis.AdviceOnChangingAddresses
	}
	return "in the firewalls of all balancers, let " + strings.Join(public, ", ") + " connect to the ports of your site"
}
