package keepalived

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// virtualAddress is an address in a virtual_ipaddress block.
type virtualAddress struct {
	line  *statement
	ip    netip.Addr
	iface string
	extra bool // The address is not the first on its line, so keepalived ignores it.
}

// readVirtualAddresses returns the virtual addresses of all members of u. It leaves out duplicates, and link-local
// addresses, which only VRRP needs.
func (c *conversion) readVirtualAddresses(u unit) []virtualAddress {
	var all []virtualAddress
	for _, i := range u.members {
		iface := c.readInterface(i)
		for _, line := range listInnerLines(i.readAll(vrrpconf.AddressBlocks...)) {
			on := iface
			if dev := slices.Index(line.words, "dev"); dev > 0 && !i.createsDevice(line.arg(dev+1)) {
				on = c.validateInterfaceName(line, line.arg(dev+1))
			}
			for i, ip := range c.readIPs(line) {
				if !ip.IsLinkLocalUnicast() && !slices.ContainsFunc(all, func(b virtualAddress) bool { return b.ip == ip }) {
					all = append(all, virtualAddress{line, ip, on, i > 0})
				}
			}
		}
	}
	return all
}

// createsDevice reports whether keepalived creates the interface called name for the instance s, on top of the
// instance's own interface. Such an interface ends with keepalived.
func (s *statement) createsDevice(name string) bool {
	return slices.ContainsFunc(s.inner, func(n *statement) bool {
		isVirtual := n.words[0] == "use_vmac" || n.words[0] == "use_ipvlan"
		return isVirtual && (n.arg(1) == name || strings.HasPrefix(name, "vrrp."))
	})
}

func listIPs(virtual []virtualAddress) (ips []netip.Addr) {
	for _, a := range virtual {
		ips = append(ips, a.ip)
	}
	return ips
}

// localInterface matches the interfaces that have no neighbours to which an address could be announced.
var localInterface = regexp.MustCompile(`^(lo|dummy.*)$`)

func (a virtualAddress) isLocal() bool { return localInterface.MatchString(a.iface) }

// readMasterPrograms returns the programs that keepalived runs when the addresses come to this machine, except programs
// that surely move no address.
func (u unit) readMasterPrograms() []program {
	var all []program
	for _, keyword := range vrrpconf.MasterPrograms {
		for _, s := range u.listSections() {
			found := s.readAll(keyword)
			if len(found) == 0 {
				continue
			}
			p := inspectProgram(found[0]) // keepalived uses only the first statement.
			if len(p.argv) == 0 || p.actsOnlyLocally() {
				continue
			}
			if keyword == "notify" { // keepalived appends four arguments to this program.
				kind := map[string]string{"vrrp_sync_group": "GROUP", "vrrp_instance": "INSTANCE"}
				p.argv = append(p.argv, kind[s.words[0]], s.arg(1), "MASTER", cmp.Or(u.readLast("priority").arg(1), "100"))
			}
			all = append(all, p)
		}
	}
	return all
}

// findMovers returns the programs that move the addresses: the programs that use the API of a cloud or, if no program
// does, all programs. It returns nil if keepalived itself adds the addresses to an interface.
func findMovers(programs []program, virtual []virtualAddress) []program {
	var found []program
	for _, p := range programs {
		if api := p.detectAPI(); api != "" && (found == nil || found[0].detectAPI() == api) {
			found = append(found, p)
		}
	}
	onLAN := len(virtual) > 0 && !slices.ContainsFunc(virtual, func(a virtualAddress) bool { return a.isLocal() || !config.IsPrivate(a.ip) })
	if found == nil && !onLAN {
		return programs
	}
	return found
}

// floatingIPPattern matches what hosters' APIs call an address that they move. With a space, it would be a message.
var floatingIPPattern = regexp.MustCompile(`(?i)(floating|reserved|failover)[-_]?ip|/failover/`)

// seemsToMove reports whether anything shows that p moves an address: it calls a cloud's API, speaks of floating IPs,
// or cannot be read and gets an IP address.
func (p program) seemsToMove() bool {
	return p.detectAPI() != "" || floatingIPPattern.MatchString(p.text) ||
		(p.unreadable && len(vrrpconf.ListArgumentIPs(p.argv)) > 0)
}

// ipTextPattern matches text that may be an IP address.
var ipTextPattern = regexp.MustCompile(`[0-9a-fA-F.:]+`)

// buildClaimCommand returns the command of p, with {ip} in place of each address in ips.
func (p program) buildClaimCommand(ips []netip.Addr) []string {
	argv := makeAbsolute(p.argv)
	for i, word := range argv {
		argv[i] = ipTextPattern.ReplaceAllStringFunc(word, func(text string) string {
			if ip, err := netip.ParseAddr(text); err == nil && slices.Contains(ips, ip) {
				return "{ip}"
			}
			return text
		})
	}
	return argv
}
