package diagnosis

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has each place at which the Holder of an address is replaced, because the log or the cloud cannot be relied
// on, and the questions about how certain the Holder is. For example, the cloud confirms nothing while the token is
// revoked, and an operator may then move the address in the console. On an own network, a claim ends with the holder's
// leadership, and an operator may add the address by hand.

// NoteUnconfirmed marks ip, which is one of the Addresses, as unconfirmed. If exactly one member's metadata has the
// address, that member becomes its Holder. Call it after setting SeenOn.
func (s *Facts) NoteUnconfirmed(ip *view.Address) {
	ip.IsUnconfirmed = true
	if len(ip.SeenOn) == 1 && ip.SeenOn[0] != ip.Holder {
		holder, _ := s.Member(ip.SeenOn[0])
		facts := s.EditAddress(ip.IP)
		facts.lastHolder = new(ip.Holder)
		ip.Holder, ip.Instance = holder.ID, holder.Instance
		// These are about the last holder.
		ip.VerifiedAt, ip.Since, ip.Moving, ip.Pinned = nil, nil, nil, nil
		facts.FormerMember, facts.MayHaveMoved = "", false
	}
	if ip.State != view.AddressLost && ip.Moving == nil {
		ip.State = view.AddressUnverified
	}
}

// NoteOwnManual makes this node, which has no leader, the holder of ip if an operator has added ip here by hand. ip is
// one of the Addresses.
func (s *Facts) NoteOwnManual(ip *view.Address) {
	own, _ := s.Own()
	if slices.Contains(own.Manual, ip.IP) {
		*s.EditAddress(ip.IP) = AddressFacts{lastHolder: new(ip.Holder)}
		*ip = view.Address{
			IP: ip.IP, Holder: own.ID, Instance: own.Instance, State: view.AddressUnverified, Term: ip.Term,
			Kept: true, SeenOn: []string{own.ID},
		}
	}
}

// AddLostHolders corrects the holders of the addresses, and what is known about their clients. Call it before Diagnose.
func (s *Facts) AddLostHolders(all []view.LostHolder) {
	positions := indexAddresses(s.Addresses)
	for _, h := range all {
		m := slices.IndexFunc(s.Members, func(m view.Member) bool { return m.ID == h.Member })
		a, isListed := positions[h.IP]
		if h.Member == "" && h.Accepts && isListed {
			s.noteReached(&s.Addresses[a])
		}
		if m < 0 || !isListed {
			continue
		}
		h.HasTakenOver = s.Addresses[a].Holder != h.Member
		h.WasGiven = h.HasTakenOver && s.Members[m].State != view.StateUnreachable
		if seenOn := s.Addresses[a].SeenOn; h.HasTakenOver {
			s.Addresses[a] = view.Address{
				IP: h.IP, Holder: h.Member, Instance: s.Members[m].Instance, State: view.AddressUnverified,
			}
			s.Addresses[a].SeenOn = seenOn
			delete(s.addresses, h.IP) // These facts are about the last holder.
		}
		if s.OnOwnNetwork() {
			s.Addresses[a].Kept = true
			s.Addresses[a].SeenOn = addName(s.Addresses[a].SeenOn, h.Member)
		}
		if h.WasGiven {
			s.Addresses[a].State, s.Addresses[a].VerifiedAt = view.AddressClaimed, new(s.Time)
		}
		// A member that answers reports its own health.
		h.Accepts = h.Accepts && s.Members[m].State == view.StateUnreachable
		if h.Accepts {
			s.Members[m].ClientsFail = false
			s.EditMember(s.Members[m].ID).Comparison = &placement.Comparison{HolderServes: true}
		}
		s.LostHolders = append(s.LostHolders, h)
	}
}

// indexAddresses returns the position of each of the addresses.
func indexAddresses(addresses []view.Address) map[netip.Addr]int {
	positions := make(map[netip.Addr]int, len(addresses))
	for i := range addresses {
		positions[addresses[i].IP] = i
	}
	return positions
}

// noteReached records that ip accepts connections, on whichever machine. That does not count if a member that answers
// has ip, or has a leader, because that member knows more.
func (s *Facts) noteReached(ip *view.Address) {
	holder, isMember := s.Member(ip.Holder)
	hasLeftHolder := s.OnOwnNetwork() || slices.Contains(ip.NotOn, holder.ID)
	mayBeOnSilentMember := holder.State == view.StateUnreachable || hasLeftHolder
	if isMember && mayBeOnSilentMember && !ip.Kept && len(ip.SeenOn) == 0 && s.Others == nil {
		ip.IsReached = true
		s.LostHolders = append(s.LostHolders, view.LostHolder{IP: ip.IP, Accepts: true})
	}
}

// ListClientPorts returns the ports at which the clients of the holders connect, according to the holders' reports. The
// ports that are most likely to be open to the members come first.
func (s *Facts) ListClientPorts() (ports []uint16) {
	var watched, others []uint16
	for _, m := range s.Members {
		if report := s.OfMember(m.ID).Report; s.Holds(m) {
			watched = slices.Concat(watched, cmp.Or(report.Outside, &fsm.Outside{}).Ports, report.BusyPorts)
			others = slices.Concat(others, report.Ports, cmp.Or(report.ClientPorts, &fsm.ClientPorts{}).Default)
			if report.Service != nil { // With `outside: false`, only these show a port that is bound to a floating IP.
				for _, binds := range report.Service.Binds.Ports {
					watched = append(watched, binds.Port)
				}
			}
		}
	}
	for _, port := range slices.Concat(watched, others) {
		if !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// UseHints lets the members' hints say where each address is for which AddLostHolders has got no holder. Call it
// before Diagnose, unless an election is in progress or Others is set: a hint lags behind a move, so a log that is up
// to date knows better.
func (s *Facts) UseHints() {
	hasHolder := map[netip.Addr]bool{}
	for _, h := range s.LostHolders {
		hasHolder[h.IP] = hasHolder[h.IP] || h.Member != ""
	}
	var hinted []view.LostHolder
	for _, ip := range s.Addresses {
		if !hasHolder[ip.IP] && (len(ip.SeenOn) == 1 || s.IsDuplicate(ip)) {
			hinted = append(hinted, view.LostHolder{IP: ip.IP, Member: ip.SeenOn[0]})
		}
	}
	s.AddLostHolders(hinted)
	if s.OnOwnNetwork() || s.HoldsAlone || s.LacksHolderProgram {
		return
	}
	for i := range s.Addresses {
		if ip := &s.Addresses[i]; !hasHolder[ip.IP] {
			ip.IsUnconfirmed = true
			if ip.State == view.AddressClaimed { // Only the hint has shown it there.
				ip.State, ip.VerifiedAt = view.AddressUnverified, nil
			}
		}
	}
}

// FollowsHint reports whether a hint has named the Holder of ip in place of the member on which ip was last seen.
func (ip AddressFacts) FollowsHint() bool { return ip.lastHolder != nil }

// IsLastHolder reports whether m has an address if no hint counts.
func (s *Facts) IsLastHolder(m view.Member) bool {
	return slices.ContainsFunc(s.Addresses, func(ip view.Address) bool {
		return *cmp.Or(s.OfAddress(ip.IP).lastHolder, &ip.Holder) == m.ID
	})
}

// wasMovedByHand reports whether an operator has moved ip to a member that answers, since this node has lost its
// leader.
func (s *Facts) wasMovedByHand(ip view.Address) bool {
	return slices.ContainsFunc(s.LostHolders, func(h view.LostHolder) bool { return h.IP == ip.IP && h.WasGiven })
}

// hasConfirmedHolder reports whether this node has learned who has the addresses since it lost its leader. Otherwise
// another member may have taken them.
func (s *Facts) hasConfirmedHolder() bool {
	return s.HoldsAlone || slices.ContainsFunc(s.LostHolders, func(h view.LostHolder) bool { return h.Member != "" })
}

// MayBeKeptElsewhere reports whether it is worth asking the segment who has the addresses: another member may keep
// them, and this node keeps none. Or this node has an address by hand, which the others may have claimed too.
func (s *Facts) MayBeKeptElsewhere() bool {
	if own, _ := s.Own(); len(own.Manual) > 0 {
		return true
	}
	keepsNone := len(s.ListUnkeptAddresses()) == len(s.Addresses)
	mayKeep := func(m view.Member) bool { return m.KeepsAddresses && m.ID != s.Self }
	return keepsNone && slices.ContainsFunc(s.Members, mayKeep)
}

// mayOtherHaveAddress reports whether another machine may have an address without this node's knowledge.
func (s *Facts) mayOtherHaveAddress() bool {
	mayKeep := func(m view.Member) bool {
		return m.KeepsAddresses && s.OfMember(m.ID).Silence != "" // Its daemon may be running.
	}
	// During a pause, keepalived or an operator may have added the address somewhere.
	return s.mayOthersHaveLeader() || slices.ContainsFunc(s.Members, mayKeep) || s.Paused != nil
}

// isKeptAt reports whether the leader has found ip at holder, and holder keeps it even if it has no contact with the
// leader.
func isKeptAt(ip view.Address, holder view.Member) bool {
	return holder.KeepsAddresses && ip.VerifiedAt != nil
}
