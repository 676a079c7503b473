package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/buoy-lb/buoy/test/lab/checker"
	"github.com/buoy-lb/buoy/test/lab/wire"
)

// The addresses of the lab's network: a VPC (RFC 1918), public networks that are meant for documentation (RFC 5737 and 3849), and
// the usual one for metadata.
var (
	// FloatingIP is what the client usually asks for. FloatingIPv6 can be a second address: a machine can have one of each family.
	FloatingIP   = netip.MustParseAddr("203.0.113.10")
	FloatingIPv6 = netip.MustParseAddr("2001:db8:f::10")
	// PrivateRouter is the router's address in the VPC.
	PrivateRouter = netip.MustParseAddr("10.114.0.1")
	// ClientIP is the address from which the client comes.
	ClientIP   = netip.MustParseAddr("198.51.100.2")
	routerWAN  = netip.MustParseAddr("198.51.100.1")
	metadataIP = netip.MustParseAddr("169.254.169.254")
	everywhere = netip.MustParsePrefix("0.0.0.0/0")
)

const vpcBits = 24

// Link names a network between the router and the balancers. It is also the name of each host's interface there.
type Link string

// A world has the public link only if it has a public side.
const (
	PrivateLink Link = "vpc"
	PublicLink  Link = "pub"
)

// addressOf is a balancer's address in the VPC.
func addressOf(number int) netip.Addr {
	a := PrivateRouter.As4()
	a[3] += byte(number)
	return netip.AddrFrom4(a)
}

// numberOf is the inverse of addressOf.
func numberOf(a netip.Addr) int {
	return int(a.Unmap().As4()[3]) - int(PrivateRouter.As4()[3])
}

func (b *Balancer) setAddresses(number int) {
	b.Private = addressOf(number)
	b.Public = netip.AddrFrom4([4]byte{203, 0, 113, byte(100 + number)})
	b.PublicIPv6 = netip.MustParseAddr(fmt.Sprint("2001:db8:1::", 100+number))
	b.Anchor = netip.AddrFrom4([4]byte{10, 17, 0, byte(100 + number)})
}

// hostSettings let a host forward packets, and use its addresses at once. Without them, the router would tell the members to take the
// direct way to each other's public addresses.
var hostSettings = map[string]string{
	"net.ipv4.ip_forward": "1", "net.ipv6.conf.all.forwarding": "1", "net.ipv6.conf.default.accept_dad": "0",
	"net.ipv4.conf.all.send_redirects": "0", "net.ipv4.conf.default.send_redirects": "0", "net.ipv4.ip_unprivileged_port_start": "0",
}

func (w *World) newHost(name string) (*wire.Host, error) {
	h, err := wire.NewHostIn(filepath.Base(w.Dir)+"-"+name, name)
	if err != nil {
		return nil, err
	}
	w.OnClose(func() { _ = h.Close() })
	for key, value := range hostSettings {
		if err := h.Sysctl(key, value); err != nil && !errors.Is(err, os.ErrNotExist) { // A kernel may lack IPv6.
			return nil, err
		}
	}
	return h, nil
}

// makeNetwork makes the router and the internet.
func (w *World) makeNetwork(context.Context) (err error) {
	if w.Router, err = w.newHost(checker.Cloud); err != nil {
		return err
	}
	if w.Internet, err = w.newHost("client"); err != nil {
		return err
	}
	if w.Client, err = w.newClient(); err != nil {
		return err
	}
	if !w.opts.Light {
		w.Switch = wire.NewSwitch(w.opts.Seed)
		w.OnClose(func() { _ = w.Switch.Close() })
	}
	err = errors.Join(
		w.addLink(PrivateLink),
		wire.Veth(w.Router, "wan", w.Internet, "wan"),
		w.Router.AddAddress(string(PrivateLink), netip.PrefixFrom(PrivateRouter, vpcBits)),
		w.Router.AddAddress("wan", netip.PrefixFrom(routerWAN, 24)),
		w.Router.AddAddress("lo", netip.PrefixFrom(metadataIP, 32)),
		w.Internet.AddAddress("wan", netip.PrefixFrom(ClientIP, 24)),
	)
	switch {
	case err != nil:
		return err
	case w.opts.Public != "":
		return w.makePublicNetwork()
	}
	return w.Internet.Route(everywhere, routerWAN)
}

// addLink gives the router its interface on a link.
func (w *World) addLink(link Link) error {
	if w.opts.Light {
		// Without an address of its own, a bridge would change it as ports come and go.
		return w.Shell(w.Router, "ip link add %[1]s address 02:00:00:00:00:%02[2]x type bridge; ip link set %[1]s up", link, link[0])
	}
	_, err := w.Switch.Connect(w.Router, string(link))
	return err
}

// connect gives the balancer its interface on a link.
func (b *Balancer) connect(link Link) error {
	w := b.world
	if w.opts.Light {
		return errors.Join(wire.Veth(w.Router, string(link)+"-"+b.Name, b.Host, string(link)), b.Reconnect(link))
	}
	port, err := w.Switch.Connect(b.Host, string(link))
	b.ports = append(b.ports, port)
	return err
}

// Disconnect cuts a balancer of a light world off from links. Its interfaces keep their carrier, as virtual ones do.
func (b *Balancer) Disconnect(links ...Link) error {
	var script strings.Builder
	for _, link := range links {
		fmt.Fprintf(&script, "ip link set %s-%s nomaster\n", link, b.Name)
	}
	return b.world.Shell(b.world.Router, "%s", script.String())
}

// Reconnect ends what Disconnect began on a link.
func (b *Balancer) Reconnect(link Link) error {
	return b.world.Shell(b.world.Router, "ip link set %[1]s-%[2]s master %[1]s", link, b.Name)
}

// makeHost makes the balancer's host, with its interfaces and routes.
func (b *Balancer) makeHost() (err error) {
	w := b.world
	if b.Host, err = w.newHost(b.Name); err != nil {
		return err
	}
	if err := errors.Join(b.connect(PrivateLink), b.Host.AddAddress(string(PrivateLink), netip.PrefixFrom(b.Private, vpcBits))); err != nil {
		return err
	}
	if w.opts.Public != "" {
		return b.addPublicSide()
	}
	// As with an anchor address: every balancer accepts the floating IP at all times, and the cloud decides to which it sends.
	err = errors.Join(b.Host.AddAddress("lo", netip.PrefixFrom(FloatingIP, 32)), b.Host.Route(everywhere, PrivateRouter))
	if err == nil && w.opts.Pair {
		return b.addPartnerRoute()
	}
	return err
}

// introduce makes every host on the switch know the addresses of its neighbours, so that no recovery waits for ARP.
func (w *World) introduce() error {
	if w.Switch == nil {
		return nil
	}
	private, public := map[string]netip.Addr{w.Router.Name: PrivateRouter}, map[string]netip.Addr{w.Router.Name: Gateway}
	anchors := map[string]netip.Addr{}
	for _, b := range w.Balancers {
		private[b.Name] = b.Private
		if !b.Witness {
			public[b.Name], anchors[b.Name] = b.Public, b.Anchor
		}
	}
	err := w.Switch.Introduce(string(PrivateLink), private)
	if err != nil || w.opts.Public == "" {
		return err
	}
	return errors.Join(w.Switch.Introduce(string(PublicLink), public), w.Switch.Introduce(string(PublicLink), anchors))
}
