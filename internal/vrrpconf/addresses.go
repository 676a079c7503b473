package vrrpconf

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/program"
)

// The keywords that say which addresses keepalived moves.
var (
	// AddressBlocks have the addresses that keepalived adds to an interface.
	AddressBlocks = []string{"virtual_ipaddress", "virtual_ipaddress_excluded"}
	// MasterPrograms run when this machine becomes the master.
	MasterPrograms = []string{"notify_master", "notify"}
	// sections are the blocks that contain addresses and programs.
	sections = []string{"vrrp_instance", "vrrp_sync_group"}
)

// ListMovedIPs returns the addresses that keepalived moves, as far as f itself shows: the virtual addresses, and those that the
// master's programs get as arguments. It reads no script. Like `buoy convert`, it takes a private argument for a moved address only if
// there is no virtual one.
func (f *File) ListMovedIPs() (moved []netip.Addr) {
	addArguments := func(section *Statement, hasVirtualIPs bool) {
		for _, ip := range listMasterArguments(section) {
			if !ip.IsPrivate() || !hasVirtualIPs {
				moved = append(moved, ip)
			}
		}
	}
	hasVirtualIPs := false
	for _, instance := range f.Root.findSections("vrrp_instance") {
		virtual := listVirtualIPs(instance)
		moved, hasVirtualIPs = append(moved, virtual...), hasVirtualIPs || len(virtual) > 0
		addArguments(instance, len(virtual) > 0)
	}
	for _, group := range f.Root.findSections("vrrp_sync_group") {
		addArguments(group, hasVirtualIPs)
	}
	return moved
}

// findSections returns the sections with this keyword at any depth below s. keepalived ignores a stray {, as in a
// password, and reads on after an instance that lacks its }. The lines after such a mistake are too deep in this tree.
func (s *Statement) findSections(keyword string) (found []*Statement) {
	for _, inner := range s.Inner {
		if inner.Words[0] == keyword {
			found = append(found, inner)
		}
		found = append(found, inner.findSections(keyword)...)
	}
	return found
}

// findAll returns the statements with one of the keywords at any depth below s, except those of a further section.
func (s *Statement) findAll(keywords ...string) (found []*Statement) {
	for _, inner := range s.Inner {
		if slices.Contains(keywords, inner.Words[0]) {
			found = append(found, inner)
		}
		if !slices.Contains(sections, inner.Words[0]) {
			found = append(found, inner.findAll(keywords...)...)
		}
	}
	return found
}

// listVirtualIPs returns the addresses in the AddressBlocks of an instance, except link-local ones, which only VRRP needs.
func listVirtualIPs(instance *Statement) (all []netip.Addr) {
	for _, block := range instance.findAll(AddressBlocks...) {
		for _, line := range block.Inner {
			ips, _ := ListLineIPs(line.Words) // keepalived skips a line without an address.
			all = append(all, slices.DeleteFunc(ips, netip.Addr.IsLinkLocalUnicast)...)
		}
	}
	return all
}

// listMasterArguments returns the addresses that the MasterPrograms of an instance or a group get, unless they act only locally.
func listMasterArguments(section *Statement) (all []netip.Addr) {
	for _, keyword := range MasterPrograms {
		found := section.findAll(keyword)
		if len(found) == 0 {
			continue
		}
		argv, _ := ParseCommand(found[0].Text) // keepalived uses only the first statement.
		if IsLocalCommand(argv) {
			continue
		}
		if IsShell(argv) {
			argv, _ = program.Split(argv[2]) // A text that cannot be split shows no address.
		}
		all = append(all, ListArgumentIPs(argv)...)
	}
	return all
}

// ListLineIPs returns all addresses in the words of a line, and whether the line begins with one, as it should. keepalived reads only
// that first address.
func ListLineIPs(words []string) (all []netip.Addr, beginsWithIP bool) {
	for i, word := range words {
		ip, ok := ParseIP(strings.TrimSuffix(word, ","))
		if ok && (i == 0 || !slices.Contains([]string{"brd", "broadcast", "peer"}, words[i-1])) {
			all, beginsWithIP = append(all, ip), beginsWithIP || i == 0
		}
	}
	return all, beginsWithIP
}

// ParseIP returns the address in text. Like keepalived, it ignores a prefix length.
func ParseIP(text string) (ip netip.Addr, ok bool) {
	address, _, _ := strings.Cut(text, "/")
	ip, err := netip.ParseAddr(address)
	return ip.Unmap(), err == nil && !ip.IsUnspecified() && !ip.IsMulticast()
}
