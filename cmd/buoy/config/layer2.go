package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"github.com/goccy/go-yaml/ast"
)

// interfaceName matches what the kernel allows (dev_valid_name), without a leading dot.
var interfaceName = regexp.MustCompile(`^[^\s/:.][^\s/:]{0,14}$`)

// Interface is a network interface of the provider layer2, with the floating IPs that belong on it.
type Interface struct {
	Name string
	IPs  []netip.Addr
}

func (i Interface) hasSameIPs(other Interface) bool {
	return slices.Equal(i.sortIPs(), other.sortIPs())
}

func (i Interface) sortIPs() []netip.Addr {
	return slices.SortedFunc(slices.Values(i.IPs), netip.Addr.Compare)
}

// InterfaceOf returns the name of the interface that gets ip.
func (l *Layer2) InterfaceOf(ip netip.Addr) string { return cmp.Or(l.OtherInterfaces[ip], l.Interface) }

// HasOtherInterfaces reports whether the floating IPs are on several interfaces.
func (c *Config) HasOtherInterfaces() bool {
	return c.Provider.Layer2 != nil && c.Provider.Layer2.OtherInterfaces != nil
}

// ListOtherIPs returns the floating IPs that are on other_interfaces.
func (c *Config) ListOtherIPs() []netip.Addr { return slices.Concat(c.groupOtherIPs()...) }

// ListInterfaces returns the interfaces of the provider layer2, or nil with another provider. That of the key
// `interface` comes first, and the others follow in the order of their floating IPs.
func (c *Config) ListInterfaces() []Interface {
	l := c.Provider.Layer2
	if l == nil {
		return nil
	}
	all := []Interface{{Name: l.Interface}}
	for _, ip := range c.FloatingIPs {
		name := l.InterfaceOf(ip)
		i := slices.IndexFunc(all, func(known Interface) bool { return known.Name == name })
		if i < 0 {
			i, all = len(all), append(all, Interface{Name: name})
		}
		all[i].IPs = append(all[i].IPs, ip)
	}
	return all
}

// groupOtherIPs returns the floating IPs of each of `other_interfaces`, in a form that depends neither on the names,
// which may differ between the balancers, nor on the order in the file.
func (c *Config) groupOtherIPs() (groups [][]netip.Addr) {
	for i, other := range c.ListInterfaces() {
		if i > 0 {
			groups = append(groups, other.sortIPs())
		}
	}
	slices.SortFunc(groups, func(first, second []netip.Addr) int { return first[0].Compare(second[0]) })
	return groups
}

func (s *section) readLayer2Provider(floatingIPs []netip.Addr) *Layer2 {
	const allowed = "the name of a network interface, such as eth1"
	l := &Layer2{Interface: s.readString("interface", "", allowed, interfaceName.MatchString)}
	s.requireKey("interface", "the network interface that carries the addresses, such as eth1")
	l.OtherInterfaces = s.readSection("other_interfaces").readOtherInterfaces(l.Interface, floatingIPs)
	l.KeepWithoutMajority = s.readBool("keep_without_majority", false)
	return l
}

// readOtherInterfaces returns the interface of each address that the section lists, or nil if it lists none. main is
// the value of the key `interface`.
func (s *section) readOtherInterfaces(main string, floatingIPs []netip.Addr) map[netip.Addr]string {
	s.mappingExample = "{eth2: [10.0.1.10]}"
	found := map[netip.Addr]string{}
	for _, name := range s.keysInFile {
		if !interfaceName.MatchString(name) || name == main {
			s.addProblem(s.findKeyPosition(name), "%s: found %q; allowed: the name of a network interface "+
				"other than %s, which gets all addresses that are not listed here", s.path, name, main)
		}
		readList(s, name, func(n ast.Node) (netip.Addr, string) {
			text, _ := asString(n)
			ip, err := netip.ParseAddr(text)
			ip = ip.Unmap()
			// The package's template has no floating IPs yet. Any other file gets an error for that.
			if err != nil || (len(floatingIPs) > 0 && !slices.Contains(floatingIPs, ip)) {
				return ip, "an address of floating_ips, without a prefix length; list it there too"
			}
			if first, twice := found[ip]; twice {
				return ip, fmt.Sprintf("each address once; this one is listed for %s already", first)
			}
			found[ip] = name
			return ip, ""
		})
		if nodes, isGiven := s.readListNodes(name); !isGiven || (len(nodes) == 0 && isList(s.readValueNode(name))) {
			s.addProblem(s.findKeyPosition(name), "%s: found no address; required: the floating IPs "+
				"of this interface, such as [10.0.1.10]", s.qualifyKey(name))
		}
	}
	if len(found) == 0 {
		return nil
	}
	if len(found) == len(floatingIPs) && len(s.problems) == 0 { // After a problem, floatingIPs may be incomplete.
		s.addProblem(s.start, "%s: found all floating IPs; required: at least one for %s; "+
			"name one of these interfaces under `interface` instead", s.path, main)
	}
	return found
}

func isList(n ast.Node) bool {
	_, ok := n.(*ast.SequenceNode)
	return ok
}
