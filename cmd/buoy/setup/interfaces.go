package setup

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file is about a cluster whose floating IPs are on several interfaces.

// requireInterfaces returns an error if c has other_interfaces, and names an interface that this machine lacks, or two
// whose names are swapped here.
func (s *Setup) requireInterfaces(c *config.Config) error {
	if !c.HasOtherInterfaces() {
		return nil
	}
	interfaces := c.ListInterfaces()
	for _, iface := range interfaces {
		if _, exists := s.Machine.listAddresses(iface.Name); !exists {
			const fact = "this machine has no interface %s, which it needs for %s; nothing was changed"
			return remedy.Add(fmt.Errorf(fact, iface.Name, iface.IPs[0]),
				"connect it to that network. If the interface has another name here, %s", s.adviseOnNames(c))
		}
	}
	for _, iface := range interfaces {
		for _, other := range interfaces {
			if s.belongsOn(iface, other) && s.belongsOn(other, iface) {
				const fact = "%s would be on %s, but this machine has its network on %s; nothing was changed"
				return remedy.Add(fmt.Errorf(fact, iface.IPs[0], iface.Name, other.Name), "%s", s.adviseOnNames(c))
			}
		}
	}
	return nil
}

// belongsOn reports whether this machine has the subnet of the first address of iface on other, and not on iface.
func (s *Setup) belongsOn(iface, other config.Interface) bool {
	hasSubnet := func(name string) bool {
		addresses, _ := s.Machine.listAddresses(name)
		return slices.ContainsFunc(addresses, func(own netip.Prefix) bool { return own.Contains(iface.IPs[0]) })
	}
	return hasSubnet(other.Name) && !hasSubnet(iface.Name)
}

// adviseOnNames says how to tell setup the names that the interfaces have on this machine.
func (s *Setup) adviseOnNames(c *config.Config) string {
	interfaces := c.ListInterfaces()
	var others []string
	for _, iface := range interfaces[1:] {
		others = append(others, iface.Name+": "+strings.ReplaceAll(fmt.Sprint(iface.IPs), " ", ", "))
	}
	return fmt.Sprintf("put these keys under provider in %s, in place of any other provider, correct the names, "+
		"and try again: layer2: {interface: %s, other_interfaces: {%s}}",
		s.Config, interfaces[0].Name, strings.Join(others, ", "))
}

// printSharedNetwork warns if the members will talk on one of several interfaces that have floating IPs.
func (s *Setup) printSharedNetwork(c *config.Config) {
	name, _, _ := s.Machine.findInterface(c.Node.Advertise.Addr()) // After an error, the name matches no interface.
	hasName := func(iface config.Interface) bool { return iface.Name == name }
	if c.HasOtherInterfaces() && slices.ContainsFunc(c.ListInterfaces(), hasName) {
		s.printText("Note: the members will talk on %[1]s, which also carries a floating IP. "+
			"If the network of %[1]s fails, they lose their majority, and all addresses go down, "+
			"including those on the other interfaces. "+
			"If the machines share a further network, make this machine's address there its node.listen, "+
			"as --listen does.", name)
	}
}

// findInterfaceOfSubnet returns the interface of the floating IPs in subnet. c has the provider layer2.
func findInterfaceOfSubnet(c *config.Config, subnet netip.Prefix) string {
	i := slices.IndexFunc(c.FloatingIPs, subnet.Contains)
	return c.Provider.Layer2.InterfaceOf(c.FloatingIPs[max(i, 0)])
}
