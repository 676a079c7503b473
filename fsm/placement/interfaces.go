package placement

import (
	"cmp"
	"maps"
	"slices"
)

// This file is about balancers that have the floating IPs on several interfaces. Such a balancer may serve the clients
// of one interface, and certainly not those of another. No interface is more important than another, so the order of
// the addresses plays no part here.

// isCertainlyCutOff reports whether the balancer's kernel shows that clients would not reach the address there.
func (s Standing) isCertainlyCutOff() bool { return s.ByKernel || s.LacksCarrier }

// hasNoNetwork reports whether standby could certainly serve no client of addr. With several interfaces, each of them
// has to be cut off, since the addresses move together. One address stands for its interface and family, as not all
// are watched.
func (p *placer) hasNoNetwork(addr Address, standby Candidate) bool {
	if standby.interfaces() == nil {
		return addr.Reach.Standings[standby.Member.ID].ByKernel
	}
	type network struct {
		name   string
		isIPv4 bool
	}
	return remember(p.isOffline, standby.Member.ID, func() bool {
		isCutOff := map[network]bool{}
		for _, each := range p.original {
			key := network{standby.interfaces().NameOf(each.IP), each.IP.Is4()}
			isCutOff[key] = isCutOff[key] || each.Reach.Standings[standby.Member.ID].isCertainlyCutOff()
		}
		return !slices.Contains(slices.Collect(maps.Values(isCutOff)), false)
	})
}

// findRescuableAddress is findUnreachableAddress for a move to target, which has several interfaces. It finds no
// address that is certainly cut off on target too, and none at all if the move might only trade some clients for
// others.
func (p *placer) findRescuableAddress(addr Address, target Candidate) (Address, bool) {
	wouldBeLost := func(each Address) bool {
		// An address that is not watched has no CutOff, but the holder's own address is probed.
		isServed := each.Reach.CutOff == "" && each.Reach.Standings[addr.Holder].Unreachable == ""
		atTarget := each.Reach.Standings[target.Member.ID]
		return isServed && (atTarget.Unreachable != "" || atTarget.LacksCarrier)
	}
	mayBeRescued := func(each Address) bool {
		isCutOffThere := each.Reach.Standings[target.Member.ID].isCertainlyCutOff()
		return each.Reach.MoveMayHelp && each.Holder == addr.Holder && !isCutOffThere
	}
	addresses := p.addressesMovingWith(addr)
	i := slices.IndexFunc(addresses, mayBeRescued)
	if i < 0 || slices.ContainsFunc(addresses, wouldBeLost) {
		return Address{}, false
	}
	return addresses[i], true
}

// findLostInterface returns the first Standing.LostInterface of candidate for addr and the addresses that move with it,
// or "".
func (p *placer) findLostInterface(addr Address, candidate Candidate) (name string) {
	for _, each := range p.addressesMovingWith(addr) {
		name = cmp.Or(name, each.Reach.Standings[candidate.Member.ID].LostInterface)
	}
	return name
}
