package view

import (
	"fmt"
	"slices"
)

// This file says which machine has an address on an own network, where a claim ends with the holder's leadership.

// MayLackAddress reports whether this node, which has no leader, is on an own network and knows of no machine that has an address.
func (s Status) MayLackAddress() bool {
	return s.OnOwnNetwork() && (len(s.Addresses) == 0 || len(s.listUnkeptAddresses()) > 0)
}

// listUnkeptAddresses returns the addresses that no machine is known to have.
func (s Status) listUnkeptAddresses() (unkept []string) {
	for _, ip := range s.Addresses {
		if !ip.Kept {
			unkept = append(unkept, ip.IP.String())
		}
	}
	return unkept
}

// KnowsOnlyLastHolder reports whether the holder of ip may have dropped it for lack of a leader. It needs only what is sent as JSON.
func (s Status) KnowsOnlyLastHolder(ip Address) bool {
	if !s.OnOwnNetwork() || s.Raft.Leader != "" || ip.Kept {
		return false
	}
	isConfirmedByOthers := ip.State == AddressClaimed // This node is isolated, and shows the view of their leader.
	return ip.Holder == s.Self || (!s.Electing() && !isConfirmedByOthers)
}

// MayBeKeptElsewhere reports whether it is worth asking the segment who has the addresses: another member may keep
// them, and this node keeps none. Or this node has an address by hand, which the others may have claimed too.
func (s Status) MayBeKeptElsewhere() bool {
	if own, _ := s.Own(); len(own.Manual) > 0 {
		return true
	}
	keepsNone := len(s.listUnkeptAddresses()) == len(s.Addresses)
	return keepsNone && slices.ContainsFunc(s.Members, func(m Member) bool { return m.KeepsAddresses && m.ID != s.Self })
}

// describeUnkeptAddresses returns what this node knows about the addresses that no machine is known to keep.
func (s Status) describeUnkeptAddresses() string {
	which := "the address"
	if unkept := s.listUnkeptAddresses(); len(unkept) < len(s.Addresses) {
		which = joinNames(unkept, "or")
	}
	if s.mayOtherHaveAddress() {
		return fmt.Sprintf("%s does not have %s, and cannot tell whether one of the others has it", s.Self, which)
	}
	return "Without a leader, no machine has " + which
}

// mayOtherHaveAddress reports whether another machine may have an address without this node's knowledge.
func (s Status) mayOtherHaveAddress() bool {
	mayKeep := func(m Member) bool { return m.KeepsAddresses && m.Silence != "" } // Its daemon may be running.
	// During a pause, keepalived or an operator may have added the address somewhere.
	return s.MayOthersHaveLeader() || slices.ContainsFunc(s.Members, mayKeep) || s.Paused != nil
}

// describeKeptAddresses returns which member has the addresses, all of which are kept.
func (s Status) describeKeptAddresses() string {
	if i := slices.IndexFunc(s.Addresses, s.isManual); i >= 0 {
		return "The address was added by hand on " + s.Addresses[i].Holder
	}
	if holder, isKept := s.findKeepingMember(); isKept && s.Paused == nil { // During a pause, the address may be keepalived's.
		return holder.ID + " keeps the address, but would lose it if buoy restarted there"
	}
	return s.Addresses[0].Holder + " still has the address"
}

// describePriceOfRecovery returns the sentence, after a full stop, on what the stop before `buoy recover` does to a kept address. It
// is "" if the stop does no harm.
func (s Status) describePriceOfRecovery() string {
	switch _, isKept := s.findKeepingMember(); {
	case !isKept:
		return ""
	case s.Paused != nil:
		return ". Unless keepalived has the address, the site is down from the stop until you end the pause"
	}
	return ". The site is down from the stop until buoy runs again"
}

// findKeepingMember returns a member with keep_without_majority that has an address, and answers this node.
func (s Status) findKeepingMember() (Member, bool) {
	for _, ip := range s.Addresses {
		if holder, _ := s.Member(ip.Holder); ip.Kept && holder.KeepsAddresses && holder.State != StateUnreachable {
			return holder, true
		}
	}
	return Member{}, false
}

// ListOwnKeptAddresses returns the addresses that the node of s keeps, for another node's AddLostHolders. It needs only what is sent
// as JSON.
func (s Status) ListOwnKeptAddresses() (kept []LostHolder) {
	for _, ip := range s.Addresses {
		if ip.Kept && ip.Holder == s.Self {
			kept = append(kept, LostHolder{IP: ip.IP, Member: s.Self})
		}
	}
	return kept
}

// isKeptAt reports whether the leader has found ip at holder, and holder keeps it even if it has no contact with the leader.
func (ip Address) isKeptAt(holder Member) bool { return holder.KeepsAddresses && ip.VerifiedAt != nil }
