package layer2

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/assigner"
)

// This file is about manual addresses: floating IPs that an operator has added to the interface by hand, as a last
// resort while the cluster has no leader. Such an entry never expires, so buoy must take it over or remove it.

// ListManual returns the manual addresses that the last call of Hint has found. It implements cluster.ManualAddresses.
func (p *Provider) ListManual() []netip.Addr {
	if manual := p.manual.Load(); manual != nil {
		return *manual
	}
	return nil
}

// RemoveManual removes the entries that an operator has added for ips. It implements cluster.ManualAddresses.
func (p *Provider) RemoveManual(ips ...netip.Addr) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return errClosed
	}
	var errs []error
	for _, l := range p.links.all {
		errs = append(errs, p.removeManualOn(l, p.links.selectOn(l, ips)))
	}
	return errors.Join(errs...)
}

// removeManualOn is RemoveManual for one interface. The caller holds p.mu.
func (p *Provider) removeManualOn(l *link, ips []netip.Addr) error {
	attrs, err := l.readAttrs()
	if err != nil {
		return err
	}
	list, err := l.listAddresses()
	if err != nil {
		return err
	}
	for _, entry := range l.findManualEntries(attrs.Index, list, ips) {
		if err := l.deleteEntry(entry); err != nil {
			return err
		}
		p.log.Info("removed an address that was added by hand", "ip", entry.IPNet, "interface", l.name)
	}
	return nil
}

// Announce begins a new series of announcements for each of ips that this machine has claimed. It implements
// cluster.ManualAddresses.
func (p *Provider) Announce(ips ...netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ip := range ips {
		if k := p.findKeeper(ip); k != nil {
			k.mustAnnounce.Store(true)
		}
	}
}

// FindAddable returns the floating IPs that would count as manual addresses if an operator added them now, each with
// the name of its interface.
func (p *Provider) FindAddable() map[netip.Addr]string {
	found := map[netip.Addr]string{}
	for _, l := range p.links.all {
		for _, ip := range l.listAddable() {
			found[ip] = l.name
		}
	}
	return found
}

// listAddable returns the floating IPs of FindAddable that belong on this interface.
func (l *link) listAddable() []netip.Addr {
	attrs, err := l.readUsableAttrs()
	if err != nil {
		return nil
	}
	list, _ := l.listAddresses() // After an error, the interface has no address of its own.
	addable := slices.DeleteFunc(slices.Clone(l.ips), func(ip netip.Addr) bool {
		return !l.hasOwnAddress(attrs.Index, ip, list)
	})
	return l.dropKeepalivedIPs(addable)
}

// listManual returns the manual addresses in list of the interface with this index, in ascending order.
func (l *link) listManual(index int, list []netlink.Addr) (ips []netip.Addr) {
	for _, entry := range l.findManualEntries(index, list, l.ips) {
		ips = append(ips, toNetipAddr(entry))
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	return slices.Compact(ips)
}

// findManualEntries returns the entries in list for floatingIPs that are manual addresses of the interface with this
// index.
func (l *link) findManualEntries(index int, list []netlink.Addr, floatingIPs []netip.Addr) (found []netlink.Addr) {
	var ips []netip.Addr
	for i, entry := range list {
		ip := toNetipAddr(entry)
		isWanted := entry.LinkIndex == index && isForeign(entry) && slices.Contains(floatingIPs, ip)
		if isWanted && !l.isFirstAddress(list, i) {
			found, ips = append(found, entry), append(ips, ip)
		}
	}
	if len(found) == 0 || l.isMember == nil || !l.isMember() {
		return nil
	}
	ips = l.dropKeepalivedIPs(ips)
	return slices.DeleteFunc(found, func(entry netlink.Addr) bool { return !slices.Contains(ips, toNetipAddr(entry)) })
}

// isFirstAddress reports whether the machine may depend on the entry at this position of list, because it is the first
// address of its family on its interface. An address from the network configuration looks like a manual one.
//
// The same goes for the first IPv4 address of a subnet in which the machine has an address of its own, because Linux
// deletes the others with the first.
func (l *link) isFirstAddress(list []netlink.Addr, position int) bool {
	entry, ip := list[position], toNetipAddr(list[position])
	if ip.Is6() { // The kernel lists the newest IPv6 address first.
		return !l.hasOwnAddress(entry.LinkIndex, ip, list[position+1:])
	}
	dependsOnEntry := func(other netlink.Addr) bool {
		isSecondary := other.Flags&unix.IFA_F_SECONDARY != 0 && entry.Flags&unix.IFA_F_SECONDARY == 0
		return isSecondary && other.LinkIndex == entry.LinkIndex && entry.Contains(other.IP) && l.isOwnAddress(other)
	}
	return !l.hasOwnAddress(entry.LinkIndex, ip, list[:position]) || slices.ContainsFunc(list, dependsOnEntry)
}

// hasOwnAddress reports whether list has an address of the machine's own, of the family of ip, on the interface with
// this index.
func (l *link) hasOwnAddress(index int, ip netip.Addr, list []netlink.Addr) bool {
	return slices.ContainsFunc(list, func(entry netlink.Addr) bool {
		return entry.LinkIndex == index && toNetipAddr(entry).Is4() == ip.Is4() && l.isOwnAddress(entry)
	})
}

// isOwnAddress reports whether entry is configured on this machine, and is not a floating IP.
func (l *link) isOwnAddress(entry netlink.Addr) bool {
	return isConfigured(entry) && !slices.Contains(l.ips, toNetipAddr(entry))
}

// isManual reports whether ip is a manual address of the interface with this index.
func (l *link) isManual(index int, ip netip.Addr) bool {
	list, _ := l.listRecent(ip) // After an error, none is found.
	return len(l.findManualEntries(index, list.foreign, []netip.Addr{ip})) > 0
}

// hasOnlyManualEntry reports whether ListManual has ip, and the interface with this index has that entry but none of
// a claim.
func (p *Provider) hasOnlyManualEntry(index int, ip netip.Addr) bool {
	if !slices.Contains(p.ListManual(), ip) {
		return false
	}
	found, _ := p.links.of(ip).findAddress(ip) // After an error, none is found.
	isClaimed := func(entry netlink.Addr) bool { return entry.LinkIndex == index && !isForeign(entry) }
	return findEntry(found, index, ip) != nil && !slices.ContainsFunc(found, isClaimed)
}

// prepareTakeover is called before the claim of a manual address. The claim overwrites the entry, or adds its own
// beside an IPv4 entry with a shorter prefix, so the address is never missing. Only an IPv6 entry that has not passed
// duplicate address detection is removed first, because it would stay unusable.
func (l *link) prepareTakeover(index int, ip netip.Addr) error {
	found, err := l.findAddress(ip)
	if entry := findEntry(found, index, ip); entry != nil && entry.Flags&unix.IFA_F_TENTATIVE != 0 {
		return l.deleteEntry(*entry)
	}
	return err
}

// describeManualHolding returns the answer of Holder if this machine has the address only because an operator has
// added it.
func (p *Provider) describeManualHolding(ctx context.Context) (assigner.Holding, error) {
	if !assigner.IsRoutine(ctx) {
		return assigner.Holding{}, nil
	}
	self, err := p.Self(ctx)
	return assigner.Holding{Instance: self}, err
}
