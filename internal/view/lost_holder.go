package view

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm/placement"
)

// LostHolder is what a node without a leader has found out about the member at which the cloud has the address IP.
type LostHolder struct {
	IP     netip.Addr
	Member string
	// Accepts says that the member accepts connections of clients. HasTakenOver says that this node's log names another holder.
	Accepts, HasTakenOver bool
	// WasGiven says that the member has taken over although it has no leader either, usually because an operator has moved
	// the address.
	WasGiven bool
}

// AddLostHolders corrects the holders of the addresses, and what is known about their clients. Call it before Diagnose.
func (s *Status) AddLostHolders(all []LostHolder) {
	for _, h := range all {
		m := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == h.Member })
		a := slices.IndexFunc(s.Addresses, func(a Address) bool { return a.IP == h.IP })
		if m < 0 || a < 0 {
			continue
		}
		h.HasTakenOver = s.Addresses[a].Holder != h.Member
		h.WasGiven = h.HasTakenOver && s.Members[m].State != StateUnreachable
		if seenOn := s.Addresses[a].SeenOn; h.HasTakenOver {
			s.Addresses[a] = Address{IP: h.IP, Holder: h.Member, Instance: s.Members[m].Instance, State: AddressUnverified}
			s.Addresses[a].SeenOn = seenOn
		}
		if s.OnOwnNetwork() {
			s.Addresses[a].Kept = true
			s.Addresses[a].SeenOn = addName(s.Addresses[a].SeenOn, h.Member)
		}
		if h.WasGiven {
			s.Addresses[a].State, s.Addresses[a].VerifiedAt = AddressClaimed, new(s.Time)
		}
		h.Accepts = h.Accepts && s.Members[m].State == StateUnreachable // A member that answers reports its own health.
		if h.Accepts {
			s.Members[m].ClientsFail, s.Members[m].Comparison = false, &placement.Comparison{HolderServes: true}
		}
		s.LostHolders = append(s.LostHolders, h)
	}
}

// UseHints lets the members' hints say where each address is for which AddLostHolders has got no holder. Call it
// before Diagnose, unless an election is in progress or Others is set: a hint lags behind a move, so a log that is up
// to date knows better.
func (s *Status) UseHints() {
	for i := range s.Addresses {
		ip := &s.Addresses[i]
		if slices.ContainsFunc(s.LostHolders, func(h LostHolder) bool { return h.IP == ip.IP }) {
			continue
		}
		if len(ip.SeenOn) == 1 || s.isDuplicate(*ip) {
			s.AddLostHolders([]LostHolder{{IP: ip.IP, Member: ip.SeenOn[0]}})
		}
		if !s.OnOwnNetwork() && !s.HoldsAlone && !s.LacksHolderProgram {
			ip.IsUnconfirmed = true
			if ip.State == AddressClaimed { // Only the hint has shown it there.
				ip.State, ip.VerifiedAt = AddressUnverified, nil
			}
		}
	}
}

// wasMovedByHand reports whether an operator has moved ip to a member that answers, since this node has lost its leader.
func (s Status) wasMovedByHand(ip Address) bool {
	return slices.ContainsFunc(s.LostHolders, func(h LostHolder) bool { return h.IP == ip.IP && h.WasGiven })
}
