package layer2

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
)

// links are the interfaces of a Provider. The set does not change.
type links struct {
	all    []*link              // Options.Interface comes first
	others map[netip.Addr]*link // as Options.OtherInterfaces
}

// openLinks opens the interfaces in o, and tells each its floating IPs.
func openLinks(o Options) (links, error) {
	ls := links{others: map[netip.Addr]*link{}}
	byName := map[string]*link{}
	otherNames := slices.Compact(slices.Sorted(maps.Values(o.OtherInterfaces)))
	for _, name := range slices.Concat([]string{o.Interface}, otherNames) {
		l, err := openLink(name)
		if err != nil {
			ls.close()
			return links{}, err
		}
		l.isMember = o.IsMember
		ls.all, byName[name] = append(ls.all, l), l
	}
	for ip, name := range o.OtherInterfaces {
		ls.others[ip.Unmap()] = byName[name]
	}
	for _, ip := range o.IPs {
		l := ls.of(ip)
		l.ips = append(l.ips, ip.Unmap())
	}
	return ls, nil
}

// main returns the interface whose MAC address names this machine.
func (ls links) main() *link { return ls.all[0] }

// of returns the interface on which ip belongs.
func (ls links) of(ip netip.Addr) *link { return cmp.Or(ls.others[ip.Unmap()], ls.main()) }

// selectOn returns those of ips that belong on l.
func (ls links) selectOn(l *link, ips []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return ls.of(ip) != l })
}

// checkClaimable returns an error if an interface cannot get its floating IPs. A missing carrier is no error, and
// neither is an interface that is down while another is usable.
func (ls links) checkClaimable() error {
	for _, l := range ls.all {
		if err := l.checkClaimable(ls.awaitsCarrier(l)); err != nil {
			return err
		}
	}
	return nil
}

// checkUsable returns an error if any interface is missing, down or without a carrier.
func (ls links) checkUsable() error {
	for _, l := range ls.all {
		if _, err := l.readUsableAttrs(); err != nil {
			return err
		}
	}
	return nil
}

// awaitsCarrier reports whether l is down or has no carrier, while another interface is usable. The addresses of l are
// then claimed all the same, so that they are served as soon as the carrier returns.
func (ls links) awaitsCarrier(l *link) bool {
	if len(ls.all) == 1 {
		return false
	}
	isUsable := func(other *link) bool {
		_, err := other.readUsableAttrs()
		return err == nil
	}
	attrs, err := l.readUsableAttrs()
	return attrs != nil && err != nil && slices.ContainsFunc(ls.all, isUsable)
}

func (ls links) close() {
	for _, l := range ls.all {
		l.close()
	}
}
