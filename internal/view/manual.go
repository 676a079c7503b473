package view

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file is about adding an address by hand on an own network, and about two machines that have one address.

// adviseOnManualAddress returns how to add the addresses that no machine is known to have, or what may remain to be
// done afterwards. It offers the step only if this node serves, and buoy could take all of them over later.
func (s Status) adviseOnManualAddress() remedy.Advice {
	var missing []netip.Addr
	for _, ip := range s.Addresses {
		if !ip.Kept {
			missing = append(missing, ip.IP)
		}
	}
	if len(missing) == 0 && slices.ContainsFunc(s.Addresses, s.isManual) {
		return remedy.Advise(". If clients do not follow the address, clear its ARP or neighbour entry on the router")
	}
	own, _ := s.Own()
	isUnaddable := func(ip netip.Addr) bool { return s.AddableIPs[ip] == "" }
	if len(missing) == 0 || own.CannotServe() || slices.ContainsFunc(missing, isUnaddable) {
		return remedy.Advice{}
	}
	which := "the addresses, and then add them"
	if len(missing) == 1 {
		which = missing[0].String() + ", and then add it"
	}
	const format = ". To serve the clients now, make sure that no other machine answers for %s on %s: %s"
	return remedy.Advise(format, which, s.Self, formatAddCommand(missing, s.AddableIPs))
}

// formatAddCommand returns the shell command that adds ips to their interfaces. An IPv6 address is deprecated, like
// that of a claim, so that the machine's own connections do not start from it.
func formatAddCommand(ips []netip.Addr, interfaces map[netip.Addr]string) remedy.Command {
	prefixes := map[string][]string{} // by the options that follow the address
	for _, ip := range ips {
		options := "dev " + interfaces[ip]
		if ip.Is6() {
			options += " preferred_lft 0"
		}
		prefixes[options] = append(prefixes[options], netip.PrefixFrom(ip, ip.BitLen()).String())
	}
	var commands []string
	for _, options := range slices.Sorted(maps.Keys(prefixes)) {
		if list := prefixes[options]; len(list) == 1 {
			commands = append(commands, fmt.Sprintf("sudo ip address add %s %s", list[0], options))
		} else {
			const loop = "for ip in %s; do sudo ip address add $ip %s; done"
			commands = append(commands, fmt.Sprintf(loop, strings.Join(list, " "), options))
		}
	}
	return remedy.Command(strings.Join(commands, "; "))
}

// NoteOwnManual makes this node, which has no leader, the holder of ip if an operator has added ip here by hand. ip is
// one of the Addresses.
func (s *Status) NoteOwnManual(ip *Address) {
	own, _ := s.Own()
	if slices.Contains(own.Manual, ip.IP) {
		*ip = Address{
			IP: ip.IP, Holder: own.ID, Instance: own.Instance, State: AddressUnverified, Term: ip.Term,
			Kept: true, SeenOn: []string{own.ID}, LastHolder: new(ip.Holder),
		}
	}
}

// isManual reports whether the holder of ip has it because an operator has added it by hand.
func (s Status) isManual(ip Address) bool {
	holder, _ := s.Member(ip.Holder)
	return holder.State != StateUnreachable && slices.Contains(holder.Manual, ip.IP)
}

// isOnlyManual reports whether ip is manual, and no claim is about to take it over.
func (s Status) isOnlyManual(ip Address) bool {
	return s.isManual(ip) && (s.Raft.Leader == "" || s.Paused != nil)
}

// isDuplicate reports whether several machines on an own network have ip. It needs only what is sent as JSON.
func (s Status) isDuplicate(ip Address) bool { return len(ip.SeenOn) > 1 && s.OnOwnNetwork() }

// describeMachines returns the machines in the SeenOn of ip as part of a sentence. It leaves out the one named except.
func (s Status) describeMachines(ip Address, except string) string {
	var machines []string
	for _, name := range ip.SeenOn {
		if _, isMember := s.Member(name); !isMember {
			machines = append(machines, Address{Instance: name}.HolderText())
		} else if name != except {
			machines = append(machines, name)
		}
	}
	return joinNames(machines, "and")
}

// duplicateFindings returns a problem for each address that several machines have. Clients go to whichever machine the
// router has heard last, and a failover does not take the address from a machine on which buoy has not added it.
func (s Status) duplicateFindings() (found []Finding) {
	for _, ip := range s.Addresses {
		if !s.isDuplicate(ip) {
			continue
		}
		fact := fmt.Sprintf("%s at once, so its clients may arrive at either", s.DescribePlace(ip))
		f := NewFinding(Duplicate, fact).Because("several machines", ip.IP).At(ip.IP)
		f.IsUncertain = true
		found = append(found, f.WithAdvice(s.adviseOnDuplicate(ip)))
	}
	return found
}

// adviseOnDuplicate returns how to take ip from all machines but one. That one is the leader, unless it has a fault.
func (s Status) adviseOnDuplicate(ip Address) remedy.Advice {
	where := "all but one of them"
	if leader, _ := s.Member(s.Raft.Leader); slices.Contains(ip.SeenOn, leader.ID) {
		where = s.describeMachines(ip, leader.ID)
		hasFault := leader.State == StateFault || leader.ClientsFail || leader.PublicFault != ""
		if hasFault && !slices.Contains(leader.Manual, ip.IP) {
			const format = "%s has a fault, so repair that first. " +
				"If only %s can serve the clients, take the address from %s meanwhile, by stopping buoy there: %s"
			return remedy.Advise(format, leader.ID, where, leader.ID, remedy.Command("sudo systemctl stop buoy"))
		}
	}
	const format = "remove it on %s, and from the network configuration there: %s. " +
		"If keepalived or another cluster has added it, stop that instead"
	return remedy.Advise(format, where, remedy.Commandf("sudo ip address flush to %s", ip.IP))
}
