package setup

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// Linux deletes all routes of an interface with its last IPv4 address. With layer2, the floating IP must not be that address.

// checkOwnAddress returns an error if the interface of an IPv4 floating IP has no other IPv4 address.
func (s *Setup) checkOwnAddress(c *config.Config) error {
	isOwn := func(p netip.Prefix) bool { return p.Addr().Is4() && !slices.Contains(c.FloatingIPs, p.Addr()) }
	interfaces := c.ListInterfaces()
	i := slices.IndexFunc(interfaces, func(iface config.Interface) bool {
		addresses, exists := s.Machine.listAddresses(iface.Name) // The daemon reports an interface that does not exist.
		return exists && slices.ContainsFunc(iface.IPs, netip.Addr.Is4) && !slices.ContainsFunc(addresses, isOwn)
	})
	if i < 0 {
		return nil
	}
	iface := interfaces[i].Name
	lastByte := c.Node.Advertise.Addr().As16()[15] // It usually differs between the balancers.
	return remedy.Add(fmt.Errorf("%s has no IPv4 address of its own, so Linux deletes its routes whenever the floating IP leaves it", iface),
		"add any other address, and put it into the network configuration too: %s",
		remedy.Commandf("sudo ip address add 169.254.7.%d/32 dev %s", lastByte, iface))
}

// requireOwnAddress is checkOwnAddress as the refusal of a machine that is to create or join a cluster.
func (s *Setup) requireOwnAddress(c *config.Config) error {
	if err := s.checkOwnAddress(c); err != nil {
		fact, advice := remedy.SplitAdvice(err)
		return remedy.Add(fmt.Errorf("%s; nothing was changed", fact), "%s", advice)
	}
	return nil
}

// reviewOwnAddress is requireOwnAddress for a machine that has a plan. If that may be a member whose daemon is stopped, it only prints
// the error.
func (s *Setup) reviewOwnAddress(m *machineFacts, p *plan) error {
	mayBeMember := m.status == nil && p.config == "" && hostcheck.HasRunBefore(m.config)
	if !mayBeMember {
		return s.requireOwnAddress(m.config)
	}
	if err := s.checkOwnAddress(m.config); err != nil {
		s.printText("Note: %v.", err)
	}
	return nil
}

// listAddresses returns the addresses of an interface, and whether it exists.
func listAddresses(iface string) (addresses []netip.Prefix, exists bool) {
	_, err := net.InterfaceByName(iface)
	return network.AddressesOf(iface), err == nil
}
