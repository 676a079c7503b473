package doctor

import (
	"cmp"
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
		switch first := group.Items[0]; {
		case first.inStatus != nil && first.State != Problem && status.RepeatsWriteFault(*first.inStatus):
			continue
		case len(group.Items) == 1:
			shown = append(shown, first)
		case first.inStatus != nil:
			shown = append(shown, mergeStatusFindings(group, status))
		default:
			shown = append(shown, mergeOwnFindings(group))
		}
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
	kind := fmt.Sprintln(f.Check, f.State, f.Code)
	return view.Fate{Address: f.subject, Kind: kind, Text: f.Fact() + "\n" + f.Remedy}
}

// mergeStatusFindings returns one finding for a group of findings that are in the words of the status.
func mergeStatusFindings(group view.Group[Finding], status view.Status) Finding {
	inStatus := view.Group[view.Finding]{AddressGroup: group.AddressGroup}
	for _, f := range group.Items {
		inStatus.Items = append(inStatus.Items, *f.inStatus)
	}
	f, merged := group.Items[0], status.MergeFindings(inStatus)
	f.Brief, f.Remedy = merged.Fact(), cmp.Or(merged.Remedy, f.Remedy)
	return f
}

// mergeOwnFindings returns one finding for a group of findings that only the doctor has.
func mergeOwnFindings(group view.Group[Finding]) Finding {
	f := group.Items[0]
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
