package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/view"
)

// ListForPeople returns the findings that are not hidden, with one finding for all addresses that share a fate. ips
// are the floating IPs of the configuration, and status is that of the daemon, if it answers.
func ListForPeople(all []Finding, ips []netip.Addr, status view.Status) (shown []Finding) {
	visible := slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return f.IsHidden })
	for _, group := range view.GroupByFate(slices.Concat(ips, status.ListIPs()), visible, Finding.describeFate) {
		first := group.Items[0]
		switch {
		case first.inStatus != nil && first.State != Problem && status.RepeatsWriteFault(*first.inStatus):
			continue
		case len(group.IPs) > 1:
			first = first.extendToGroup(group.AddressGroup, status)
		}
		shown = append(shown, first)
	}
	return shown
}

// describeFate returns what f says about a floating IP.
func (f Finding) describeFate() view.Fate {
	if f.inStatus != nil { // The State does not count, because the first of equal warnings may have become a problem.
		fate := f.inStatus.Fate()
		fate.Kind += f.Check
		return fate
	}
	return view.Fate{Address: f.subject, Kind: fmt.Sprintln(f.Check, f.State, f.Code), Text: f.Fact() + f.Remedy}
}

// extendToGroup returns f, which is about the first address of group, with the words for all of them.
func (f Finding) extendToGroup(group view.AddressGroup, status view.Status) Finding {
	if f.inStatus != nil {
		extended := status.ExtendToGroup(*f.inStatus, group)
		f.Brief = extended.Fact()
		if f.Remedy == f.inStatus.Remedy {
			f.Remedy = extended.Remedy
		}
		return f
	}
	fact := group.Mention(f.Fact())
	if fact == f.Fact() {
		fact = group.Mention(f.subject.String()) + ": " + fact
	}
	f.Brief = fact
	if strings.Contains(f.Remedy, f.subject.String()) {
		f.Remedy += ". Do the same for the other addresses"
		if ranges, isShort := view.FormatRanges(group.IPs[1:]); isShort {
			f.Remedy += ": " + ranges
		} else {
			f.Remedy += `, which this lists: "sudo buoy doctor --json"`
		}
	}
	return f
}

// about returns f as a finding about the floating IP ip.
func (f Finding) about(ip netip.Addr) Finding {
	f.subject = ip
	return f
}
