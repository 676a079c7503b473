package lab

import (
	"errors"
	"net/netip"
)

// publicAddressOf returns a balancer's own public address. Its last byte is that of the private address, so numberOf fits both.
func publicAddressOf(b *Balancer) netip.Addr {
	return netip.AddrFrom4([4]byte{192, 0, 2, b.ip.As4()[3]})
}

// addPublicAddress gives the member of a pair a way to its partner that leads through the cloud, as the way of clients does. The
// standby compares itself with a silent holder on that way.
func (b *Balancer) addPublicAddress() error {
	public, cloud := publicAddressOf(b), b.world.cloudHost
	return errors.Join(
		b.host.AddAddress("lo", netip.PrefixFrom(public, 32)),
		b.host.RouteFrom(public, everywhere, router),
		cloud.Route(netip.PrefixFrom(public, 32), b.ip),
		// Otherwise the router would tell the members to take the direct way.
		cloud.Sysctl("net.ipv4.conf.all.send_redirects", "0"),
		cloud.Sysctl("net.ipv4.conf.vpc.send_redirects", "0"),
	)
}

// leaderBeside returns the member that leads while all is at rest and holder has the address.
func (w *World) leaderBeside(holder *Balancer) *Balancer {
	for _, b := range w.members() {
		if w.opts.Pair && b != holder {
			return b
		}
	}
	return holder
}
