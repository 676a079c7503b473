package view

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file has the list of addresses that the status and the page show.

// AddressEntry is an address in the status for people, which stands for all addresses that share its fate.
type AddressEntry struct {
	// Address is the first of the group, with times that are true of all: the oldest VerifiedAt, and the newest Since.
	Address Address
	AddressGroup
	// Stay says what keeps the addresses at their holder.
	Stay []Line
}

// ListAddressEntries returns the addresses as people see them. If there are groups, the exceptions come first.
func (s Status) ListAddressEntries() (entries []AddressEntry) {
	troubles := map[netip.Addr]string{} // the findings about each address
	for _, f := range s.ShownProblems() {
		if f.Code != NoLeader { // That finding names one address, and is about all.
			troubles[f.concernedAddress()] += fmt.Sprint(f.Code, f.MayHarmClients())
		}
	}
	rank := func(a AddressClients) int {
		switch {
		case a.PageHealth() == HealthDegraded:
			return 0
		case !a.Outcome.IsGood():
			return 1
		case troubles[a.IP] != "", !a.isSettled():
			return 2
		}
		return 3
	}
	addresses, hasGroups := s.JudgeClients().Addresses, len(s.Addresses) > MaxNamedAddresses
	if hasGroups { // The worst address of a group stands for it.
		slices.SortStableFunc(addresses, func(a, b AddressClients) int { return rank(a) - rank(b) })
	}
	groups := GroupByFate(s.ListIPs(), addresses, func(a AddressClients) Fate {
		fate := s.describeFate(*a.Address)
		fate.Kind += fmt.Sprint(a.Outcome.IsGood(), troubles[a.IP])
		return fate
	})
	if hasGroups {
		slices.SortStableFunc(groups, func(a, b Group[AddressClients]) int {
			return cmp.Or(rank(a.Items[0])-rank(b.Items[0]), len(a.IPs)-len(b.IPs))
		})
	}
	for _, group := range groups {
		entries = append(entries, s.newAddressEntry(group))
	}
	return entries
}

// describeFate returns all that the status says about ip, apart from findings and times.
func (s Status) describeFate(ip Address) Fate {
	moving, pin, wait := cmp.Or(ip.Moving, &Moving{}), cmp.Or(ip.Pinned, &Pin{}), cmp.Or(ip.Wait, &Wait{})
	kind := fmt.Sprintln(ip.Holder, ip.Instance == "", ip.State, ip.Interface, s.KnowsOnlyLastHolder(ip), moving.To,
		pin.Instead, wait.Code, wait.Member, wait.Interface, wait.IsBlocked)
	if ip.Moving == nil { // Otherwise the status shows only the move.
		kind += s.VerifiedText(ip)
	}
	return Fate{Address: ip.IP, Kind: kind, Text: s.DescribePlace(ip) + "\n" + wait.Reason}
}

func (s Status) newAddressEntry(group Group[AddressClients]) AddressEntry {
	ip := *group.Items[0].Address
	for _, other := range group.Items[1:] {
		if ip.VerifiedAt != nil && other.VerifiedAt != nil && other.VerifiedAt.Before(*ip.VerifiedAt) {
			ip.VerifiedAt = other.VerifiedAt
		}
		if ip.Since != nil && other.Since != nil && other.Since.After(*ip.Since) {
			ip.Since = other.Since
		}
	}
	stay := s.ExplainStay(ip)
	for i, line := range stay {
		if line.IsCommand && len(group.IPs) > 1 {
			stay[i].Text = string(s.formatUnpinCommand(ip, group.AddressGroup))
		}
	}
	return AddressEntry{ip, group.AddressGroup, stay}
}

// formatUnpinCommand returns the command that lets the priorities decide about a group whose first address is ip.
func (s Status) formatUnpinCommand(ip Address, group AddressGroup) remedy.Command {
	target := ip.Pinned.Instead
	belongsElsewhere := func(other Address) bool { return other.Pinned == nil || other.Pinned.Instead != target }
	if !s.Spread && !slices.ContainsFunc(s.Addresses, belongsElsewhere) {
		return Status{}.FormatTransferCommand(ip, target) // Without --ip, it moves all addresses.
	}
	return group.RepeatCommand(string(s.FormatTransferCommand(ip, target)))
}

// describeAlike returns what describe says about ip. At a site with groups, it mentions those of the others of which
// describe says the same.
func (s Status) describeAlike(ip Address, others []Address, describe func(Address) string) string {
	text := describe(ip)
	if len(s.Addresses) <= MaxNamedAddresses {
		return text
	}
	group := AddressGroup{IPs: []netip.Addr{ip.IP}}
	for _, other := range others {
		addr := other.IP
		other.IP = ip.IP
		if addr != ip.IP && describe(other) == text {
			group.IPs = append(group.IPs, addr)
		}
	}
	return group.Mention(text)
}

// DescribeEach returns what describe says about the addresses, once for those that share a fate, and without the empty
// texts.
func (s Status) DescribeEach(describe func(Address) string) (texts []string) {
	var fates []Fate
	for _, ip := range s.Addresses {
		if text := describe(ip); text != "" {
			fates = append(fates, Fate{Address: ip.IP, Kind: ip.Holder, Text: text})
		}
	}
	for _, group := range GroupByFate(s.ListIPs(), fates, func(fate Fate) Fate { return fate }) {
		texts = append(texts, group.Mention(group.Items[0].Text))
	}
	return texts
}
