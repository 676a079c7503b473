package notify

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"

	"github.com/buoy-lb/buoy/internal/view"
)

// look is the cluster at the moment at which alerts are due. Many addresses may have a problem at once, so it computes
// each of its indexes once, when that is first needed.
type look struct {
	view.Diagnosis
	causes func() view.AlertCauses
	// problems has the problems behind the verdict. The zero address has those that concern all addresses.
	problems func() map[netip.Addr][]view.OutageProblem
	// alertable has the Key of each finding for which the leader sends an alert.
	alertable func() map[string]bool
	// positions has the index of each of the Addresses.
	positions map[netip.Addr]int
	// toldByOthers has the causes of the other members' open alerts about an address, if they were asked.
	toldByOthers map[netip.Addr]toldCause
}

func newLook(status view.Diagnosis) *look {
	l := &look{Diagnosis: status, positions: map[netip.Addr]int{}, toldByOthers: map[netip.Addr]toldCause{}}
	for i, ip := range status.Addresses {
		l.positions[ip.IP] = i
	}
	l.causes = sync.OnceValue(status.IndexAlertCauses)
	l.problems = sync.OnceValue(func() map[netip.Addr][]view.OutageProblem {
		byAddress := map[netip.Addr][]view.OutageProblem{}
		for _, problem := range status.ListOutageProblems() {
			byAddress[problem.Address] = append(byAddress[problem.Address], problem)
		}
		return byAddress
	})
	l.alertable = sync.OnceValue(func() map[string]bool {
		keys := map[string]bool{}
		for _, f := range status.ListProblemsToAlert() {
			keys[f.Key()] = true
		}
		return keys
	})
	return l
}

// findAddress returns the entry of addr, which is zero if the cluster does not have addr.
func (l *look) findAddress(addr netip.Addr) view.Address {
	if i, isKnown := l.positions[addr]; isKnown {
		return l.Addresses[i]
	}
	return view.Address{}
}

// compareAddresses orders addresses as the configuration does.
func (l *look) compareAddresses(a, b netip.Addr) int {
	return cmp.Or(cmp.Compare(l.positions[a], l.positions[b]), a.Compare(b))
}

// sortAddresses returns each of the addresses once, in the order of the configuration. The zero address stands for all.
func (l *look) sortAddresses(addresses []netip.Addr) []netip.Addr {
	addresses = slices.Clone(addresses)
	if slices.Contains(addresses, netip.Addr{}) {
		addresses = nil
		for _, ip := range l.Addresses {
			addresses = append(addresses, ip.IP)
		}
	}
	slices.SortFunc(addresses, l.compareAddresses)
	return slices.Compact(addresses)
}

// listAddressesOf returns the addresses that the problems concern.
func (l *look) listAddressesOf(problems []view.OutageProblem) []netip.Addr {
	var addresses []netip.Addr
	for _, problem := range problems {
		addresses = append(addresses, problem.Address)
	}
	return l.sortAddresses(addresses)
}

// listProblemsAt returns the problems behind the verdict that concern one of the addresses, the certain ones first.
func (l *look) listProblemsAt(addresses []netip.Addr) []view.OutageProblem {
	problems := slices.Clone(l.problems()[netip.Addr{}])
	for _, addr := range addresses {
		problems = append(problems, l.problems()[addr]...)
	}
	return putCertainFirst(problems)
}

func putCertainFirst(problems []view.OutageProblem) []view.OutageProblem {
	doubts := slices.DeleteFunc(slices.Clone(problems), func(p view.OutageProblem) bool { return p.IsCertain })
	return append(slices.DeleteFunc(problems, func(p view.OutageProblem) bool { return !p.IsCertain }), doubts...)
}
