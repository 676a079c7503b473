package placement

import (
	"cmp"
	"slices"
)

// This file is about balancers that have the floating IPs on several interfaces. Such a balancer may serve the clients
// of one interface, and certainly not those of another. No interface is more important than another, so the order of
// the addresses plays no part here.

// isCertainlyCutOff reports whether the balancer's kernel shows that clients would not reach the address there.
func (s Standing) isCertainlyCutOff() bool { return s.ByKernel || s.LacksCarrier }

// hasNoNetwork reports whether standby could certainly serve no client of addr. With several interfaces, each of them
// has to be cut off, since the addresses move together. One address stands for its interface, as not all are watched.
func (p *placer) hasNoNetwork(addr Address, standby Candidate) bool {
	interfaces := standby.interfaces()
	if interfaces == nil {
		return addr.Reach.Standings[standby.Member.ID].ByKernel
	}
	return remember(p.isOffline, standby.Member.ID, func() bool {
		isCutOff := map[string]bool{} // by interface
		for _, each := range p.original {
			if each.Reach.Standings[standby.Member.ID].isCertainlyCutOff() {
				isCutOff[interfaces.NameOf(each.IP)] = true
			}
		}
		return len(isCutOff) == len(interfaces.ListNames())
	})
}

// findRescuableAddress is findUnreachableAddress for a move to target, which has several interfaces. It finds no
// address that is certainly cut off on target too, and none at all if the move would only trade some clients for
// others. If the holder's fault is certain, failing probes of target are no proof of that: it may have banned them.
func (p *placer) findRescuableAddress(addr Address, target Candidate) (Address, bool) {
	addresses := p.addressesMovingWith(addr)
	i := slices.IndexFunc(addresses, func(each Address) bool {
		isCutOffThere := each.Reach.Standings[target.Member.ID].isCertainlyCutOff()
		return each.Reach.MoveMayHelp && each.Holder == addr.Holder && !isCutOffThere
	})
	if i < 0 {
		return Address{}, false
	}
	isCertain := addresses[i].Reach.Standings[addr.Holder].ByKernel
	wouldBeLost := func(each Address) bool {
		// An address that is not watched has no CutOff, but the holder's own address is probed.
		isServed := each.Reach.CutOff == "" && each.Reach.Standings[addr.Holder].Unreachable == ""
		atTarget := each.Reach.Standings[target.Member.ID]
		return isServed && (atTarget.isCertainlyCutOff() || (atTarget.Unreachable != "" && !isCertain))
	}
	return addresses[i], !slices.ContainsFunc(addresses, wouldBeLost)
}

// findLostInterface returns the first Standing.LostInterface of candidate for addr and the addresses that move with it,
// or "".
func (p *placer) findLostInterface(addr Address, candidate Candidate) (name string) {
	for _, each := range p.addressesMovingWith(addr) {
		name = cmp.Or(name, each.Reach.Standings[candidate.Member.ID].LostInterface)
	}
	return name
}
