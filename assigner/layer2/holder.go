package layer2

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"

	"github.com/buoy-lb/buoy/assigner"
)

// This file finds out which machine has an address. It changes no address.

// Instance returns the IP addresses that this machine's neighbour table has for the MAC address instance.
func (p *Provider) Instance(_ context.Context, instance string) (assigner.Instance, error) {
	m := assigner.Instance{Name: "the machine " + instance}
	for _, l := range p.links.all {
		a, err := l.readAttrs()
		if err != nil {
			return m, err
		}
		neighbours, err := l.nl.NeighList(a.Index, netlink.FAMILY_ALL)
		for _, n := range neighbours {
			if ip, ok := netip.AddrFromSlice(n.IP); ok && n.HardwareAddr.String() == instance {
				m.Addresses = append(m.Addresses, ip.Unmap())
			}
		}
		if err != nil {
			return m, err
		}
	}
	return m, nil
}

// Self returns the MAC address that Options.Interface had at the first call. It names this machine in the cluster, so
// it stays the same if the interface gets another one, as a bond does.
func (p *Provider) Self(context.Context) (string, error) {
	a, err := p.links.main().readAttrs()
	if err != nil {
		return "", err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.self = cmp.Or(p.self, a.HardwareAddr.String())
	return p.self, nil
}

// ListOtherMACs returns the MAC addresses with which this machine answers on Options.OtherInterfaces.
func (p *Provider) ListOtherMACs() (macs []string) {
	for _, l := range p.links.all[1:] {
		if a, err := l.readAttrs(); err == nil {
			macs = append(macs, a.HardwareAddr.String())
		}
	}
	return macs
}

// nameMachine returns the name of the other machine that has answered with mac.
func (p *Provider) nameMachine(mac net.HardwareAddr) string {
	if p.instanceOf == nil {
		return mac.String()
	}
	return p.instanceOf(mac.String())
}

// Holder returns the name of another machine that answers for ip or, if this machine holds ip, the result of Self.
// It takes 150 ms unless another machine answers. Locked means that this machine has just claimed ip, and that the
// former holder is about to lose it.
//
// If keepalived or an operator has put ip on this machine, or if ip is only kept, only a routine verification names
// this machine, so that a claim still starts a keeper. Only a routine verification sets Vacant, because that takes a
// look at keepalived's files.
func (p *Provider) Holder(ctx context.Context, ip netip.Addr) (assigner.Holding, error) {
	ip = ip.Unmap()
	l := p.links.of(ip)
	a, source, err := l.findProbeSource(ip)
	if err != nil {
		return p.findHolderWithoutProbe(ctx, ip, err)
	}
	p.mu.Lock()
	isKept := p.isKept(ip)
	p.mu.Unlock()
	switch { // The guard is asking for a kept address already, and there must be no further broadcasts.
	case isKept && !assigner.IsRoutine(ctx):
		return assigner.Holding{}, nil
	case isKept:
		self, err := p.Self(ctx)
		return assigner.Holding{Instance: self, Vacant: !l.isLeftToOthers(a.Index, ip)}, err
	}
	other, err := l.probeAddress(ctx, a, source, ip, nil)
	if err != nil {
		return assigner.Holding{}, err
	}
	p.mu.Lock()
	k := p.findKeeper(ip)
	p.mu.Unlock()
	isHeldByKeepalived := false
	switch {
	case other != nil:
		return assigner.Holding{Instance: p.nameMachine(other), Locked: k.hasJustClaimed()}, nil
	case p.hasOnlyManualEntry(a.Index, ip):
		return p.describeManualHolding(ctx)
	case k == nil && assigner.IsRoutine(ctx) && l.hasForeignEntry(a.Index, ip) && l.keepalivedManages(ip):
		isHeldByKeepalived = true
	case k == nil: // if the interface has ip, a former process has left it, and it is about to expire
		return assigner.Holding{Vacant: assigner.IsRoutine(ctx) && !l.isLeftToOthers(a.Index, ip)}, nil
	}
	found, err := l.findAddress(ip)
	// The keeper has the address on lo while the interface is flushed.
	if slices.ContainsFunc(found, func(f netlink.Addr) bool { return f.LinkIndex == a.Index || !isForeign(f) }) {
		self, err := p.Self(ctx)
		return assigner.Holding{Instance: self, HeldByKeepalived: isHeldByKeepalived}, err
	}
	return assigner.Holding{}, err
}

// findHolderWithoutProbe is Holder for an address that cannot be probed because of probeErr. It returns that error, but
// lets a claim begin and end while the interface awaits its carrier.
func (p *Provider) findHolderWithoutProbe(
	ctx context.Context, ip netip.Addr, probeErr error,
) (assigner.Holding, error) {
	if assigner.IsRoutine(ctx) || !p.links.awaitsCarrier(p.links.of(ip)) {
		return assigner.Holding{}, probeErr
	}
	p.mu.Lock()
	k := p.findKeeper(ip)
	p.mu.Unlock()
	switch {
	case k == nil || k.isKept.Load():
		return assigner.Holding{}, nil
	case k.hasJustClaimed():
		self, err := p.Self(ctx)
		return assigner.Holding{Instance: self}, err
	}
	return assigner.Holding{}, probeErr
}

// Hint lists the addresses that this process, an earlier buoy process or keepalived has added to the interfaces. It
// lists none of an interface that is down or has no carrier; Holder then returns the reason. It also updates
// ListManual.
//
// The daemon calls Hint each second, so Hint also runs the flush timer. A claim then does not wait for an interface
// that never has an address.
func (p *Provider) Hint(context.Context) (held []netip.Addr, err error) {
	var manual []netip.Addr
	listOnce := sync.OnceValues(p.links.main().listAddresses) // The list has the addresses of all interfaces.
	for _, l := range p.links.all {
		a, linkErr := l.readUsableAttrs()
		if linkErr != nil {
			l.flush.reset()
			continue
		}
		var list []netlink.Addr
		list, err = listOnce()
		l.flush.noteAddresses(a.Index, list)
		manualHere := l.listManual(a.Index, list)
		manual = append(manual, manualHere...)
		held = append(held, l.listHeld(a.Index, list, manualHere)...)
	}
	p.manual.Store(&manual)
	return held, err
}

// listHeld returns the addresses in list that buoy or keepalived has added to the interface with this index. manual
// are its manual addresses.
func (l *link) listHeld(index int, list []netlink.Addr, manual []netip.Addr) (held []netip.Addr) {
	for _, entry := range list {
		ip := toNetipAddr(entry)
		isKeepalived := func() bool {
			return slices.Contains(l.ips, ip) && !slices.Contains(manual, ip) && l.keepalivedManages(ip)
		}
		if entry.LinkIndex == index && (!isForeign(entry) || isKeepalived()) {
			held = append(held, ip)
		}
	}
	return held
}
