package lab

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/test/lab/wire"
)

// Network is the kind of public network that a World imitates. It determines how packets for the floating IP reach the holder.
type Network string

// The kinds of networks.
const (
	DigitalOcean Network = "DigitalOcean" // The router translates the address to the holder's anchor address.
	Hetzner      Network = "Hetzner"      // The router routes it to the holder, and each balancer has it on lo.
	Layer2       Network = "layer2"       // The holder announces it on a segment.
)

var (
	// Gateway is the router's address on the public link.
	Gateway = netip.MustParseAddr("203.0.113.1")
	// APIAddress is where a world with a public side has the cloud's API: on the internet. The next address has it too.
	APIAddress = netip.MustParseAddr("198.51.100.53")
)

const (
	// PublicNetwork has the floating IPs and the balancers' own public addresses.
	PublicNetwork = "203.0.113.0/24"
	gatewayIPv6   = "2001:db8:1::1"
	// containerIP is the address of HAProxy if it runs in a container.
	containerIP = "172.17.0.2"
)

// makePublicNetwork adds the public link to the router, and the API's addresses to the internet. The internet has no route to the VPC.
func (w *World) makePublicNetwork() error {
	if err := w.addLink(PublicLink); err != nil {
		return err
	}
	err := errors.Join(
		w.Shell(w.Router, `ip address add %s/24 dev pub; ip address add 10.17.0.1/16 dev pub
			nft 'add table ip nat; add chain ip nat in { type nat hook prerouting priority -100; }
			add chain ip nat out { type nat hook postrouting priority 100; }'`, Gateway),
		w.Internet.AddAddress("wan", netip.PrefixFrom(APIAddress, 24)),
		w.Internet.AddAddress("wan", netip.PrefixFrom(APIAddress.Next(), 24)),
		w.Internet.Route(netip.MustParsePrefix(PublicNetwork), routerWAN),
	)
	if err != nil || !w.opts.hasIPv6() {
		return err
	}
	return errors.Join(
		w.Shell(w.Router, "ip address add %s/64 dev pub; ip address add 2001:db8:c::1/64 dev wan", gatewayIPv6),
		w.Shell(w.Internet, "ip address add 2001:db8:c::2/64 dev wan; ip route add 2001:db8::/32 via 2001:db8:c::1"),
	)
}

func (o Options) hasIPv6() bool { return slices.ContainsFunc(o.floatingIPs(), netip.Addr.Is6) }

// addPublicSide gives a balancer its public interface. A witness gets only the route to the metadata.
func (b *Balancer) addPublicSide() error {
	if err := b.Host.Route(netip.PrefixFrom(metadataIP, 32), PrivateRouter); err != nil || b.Witness {
		return err
	}
	if err := errors.Join(b.connect(PublicLink), b.configurePublicSide()); err != nil || !b.world.opts.Container {
		return err
	}
	return b.addContainer()
}

// configurePublicSide gives the public interface its addresses and routes. In a cloud, the neighbours are behind the router too.
func (b *Balancer) configurePublicSide() error {
	o := b.world.opts
	bits := 32
	if o.Public == Layer2 {
		bits = 24
	}
	var script strings.Builder
	fmt.Fprintf(&script, "ip address replace %s/%d dev pub; ip route replace default via %s dev pub onlink\n", b.Public, bits, Gateway)
	if o.Public == DigitalOcean {
		fmt.Fprintf(&script, "ip address replace %s/16 dev pub\n", b.Anchor)
	}
	if o.hasIPv6() {
		fmt.Fprintf(&script, "ip address replace %s/128 dev pub; ip -6 route replace default via %s dev pub onlink\n", b.PublicIPv6, gatewayIPv6)
	}
	for _, ip := range o.floatingIPs() {
		switch {
		case ip.Is6():
			fmt.Fprintf(&script, "ip address replace %s/128 dev lo preferred_lft 0\n", ip)
		case o.Public == Hetzner && !b.world.runsKeepalived(): // keepalived adds the address itself.
			fmt.Fprintf(&script, "ip address replace %s/32 dev lo\n", ip)
		}
	}
	return b.Shell("%s", script.String())
}

// addContainer makes a network namespace for HAProxy, and forwards the ports there as Docker does.
func (b *Balancer) addContainer() (err error) {
	w := b.world
	if b.container, err = w.newHost(b.Name + "-container"); err != nil {
		return err
	}
	return errors.Join(
		wire.Veth(b.Host, "docker0", b.container, "eth0"),
		b.Shell(`ip address add 172.17.0.1/16 dev docker0
			nft 'add table ip docker; add chain ip docker in { type nat hook prerouting priority -100; }
			add rule ip docker in fib daddr type local %s dnat to %s
			add chain ip docker out { type nat hook postrouting priority 100; }; add rule ip docker out oif vpc masquerade'`, w.matchPorts(), containerIP),
		w.Shell(b.container, "ip address add %s/16 dev eth0; ip route add default via 172.17.0.1", containerIP),
	)
}

// Arrival returns the address of the balancer at which the packets for FloatingIP arrive.
func (b *Balancer) Arrival() netip.Addr {
	if b.world.opts.Public == DigitalOcean {
		return b.Anchor
	}
	return FloatingIP
}
