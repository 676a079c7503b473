package view

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file says where an address is while the cloud does not confirm that, as after an operator has moved the address
// in the console because the token is revoked.

// NoteUnconfirmed marks ip, which is one of the Addresses, as unconfirmed. If exactly one member's metadata has the
// address, that member becomes its Holder. Call it after setting SeenOn.
func (s *Status) NoteUnconfirmed(ip *Address) {
	ip.IsUnconfirmed = true
	if len(ip.SeenOn) == 1 && ip.SeenOn[0] != ip.Holder {
		holder, _ := s.Member(ip.SeenOn[0])
		ip.LastHolder = new(ip.Holder)
		ip.Holder, ip.Instance, ip.FormerMember = holder.ID, holder.Instance, ""
		// These are about the last holder.
		ip.VerifiedAt, ip.Since, ip.Moving, ip.Pinned, ip.MayHaveMoved = nil, nil, nil, nil, false
	}
	if ip.State != AddressLost && ip.Moving == nil {
		ip.State = AddressUnverified
	}
}

// FollowsHint reports whether a hint has named the Holder of ip in place of the member on which ip was last seen.
func (ip Address) FollowsHint() bool { return ip.LastHolder != nil }

// IsLastHolder reports whether m has an address if no hint counts.
func (s Status) IsLastHolder(m Member) bool {
	return slices.ContainsFunc(s.Addresses, func(ip Address) bool {
		return *cmp.Or(ip.LastHolder, &ip.Holder) == m.ID
	})
}

// isOnlyLastSeen reports whether neither the cloud nor the members know that the Holder still has ip.
func (ip Address) isOnlyLastSeen() bool {
	return ip.IsUnconfirmed && len(ip.SeenOn) != 1 && ip.Holder != "" && ip.State != AddressLost
}

// describeLastSeen returns that ip was last seen on its Holder.
func (ip Address) describeLastSeen() string {
	return fmt.Sprintf("%s was last seen on %s", ip.IP, ip.Holder)
}

// describeLastSeen returns where the addresses were last seen whose place nobody knows, or "" if there are none.
func (s Status) describeLastSeen() string {
	unknown := slices.DeleteFunc(slices.Clone(s.Addresses), func(ip Address) bool { return !ip.isOnlyLastSeen() })
	var holders []string
	for _, ip := range unknown {
		holders = append(holders, ip.Holder)
	}
	slices.Sort(holders)
	switch len(unknown) {
	case 0:
		return ""
	case 1:
		return unknown[0].describeLastSeen()
	}
	return fmt.Sprintf("%d addresses were last seen on %s", len(unknown), joinNames(slices.Compact(holders), "and"))
}

// departedAddressFindings returns a problem for each address that its last holder no longer has, and that may be on a
// balancer whose metadata is not known. An operator may have moved the address to a machine that has died since.
func (s Status) departedAddressFindings() (found []Finding) {
	for _, ip := range s.Addresses {
		if !ip.isOnlyLastSeen() || len(ip.SeenOn) > 0 || !slices.Contains(ip.NotOn, ip.Holder) {
			continue
		}
		var unknown []string
		for _, m := range s.Members {
			if m.Role == fsm.RoleBalancer && !slices.Contains(ip.NotOn, m.ID) {
				unknown = append(unknown, m.ID)
			}
		}
		if len(unknown) > 0 {
			const format = "%s has left %s, according to the metadata there, and may be on %s"
			fact := fmt.Sprintf(format, ip.IP, ip.Holder, joinNames(unknown, "or"))
			f := NewFinding(Unheld, fact).Because(causeDeparted)
			f.IsUncertain = true
			const advice = "look in the cloud's console. If the address is not on a working balancer, point it at one"
			found = append(found, f.At(ip.IP).Advise(advice))
		}
	}
	return found
}

// causeDeparted is the Cause of such a finding.
const causeDeparted Cause = "departed"

// DescribeStuckAddress returns the fact that member has an address which no member can move, or false if it has none.
func (s Status) DescribeStuckAddress(member string) (fact string, isStuck bool) {
	for _, ip := range s.Addresses {
		if ip.CannotMove && ip.Holder == member {
			const format = "%s has %s according to its metadata, and no member can write to the cloud to move it"
			return fmt.Sprintf(format, member, ip.IP), true
		}
	}
	return "", false
}
