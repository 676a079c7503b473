package view

import "slices"

// This file completes the status of a node that has no leader to ask with the views of the other members.

// AddOtherViews adds the own views of the members that have answered this node, which knows no leader. The entry of
// each such member becomes what that member reports about itself. It returns the addresses that they keep without a
// majority.
func (s *Status) AddOtherViews(views []Status) (kept []LostHolder) {
	for _, theirs := range views {
		self, _ := theirs.Own()
		if i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == self.ID }); i >= 0 {
			s.Members[i] = self
		}
		kept = append(kept, theirs.ListOwnKeptAddresses()...)
		s.addOwnHint(theirs)
	}
	s.Others = s.FindViewWithLeader(views)
	if s.Others != nil && len(s.Others.Addresses) > 0 { // They have a newer log. A witness may list no address.
		s.Addresses = slices.Clone(s.Others.Addresses)
	}
	return kept
}

// addOwnHint adds the member whose own view is theirs to the SeenOn or the NotOn of each address, as its hint says.
func (s *Status) addOwnHint(theirs Status) {
	isThere := func(ip Address) bool { return slices.Contains(ip.SeenOn, theirs.Self) }
	isNotThere := func(ip Address) bool { return slices.Contains(ip.NotOn, theirs.Self) }
	for i, ip := range s.Addresses {
		if theirs.hasAddress(ip.IP, isThere) {
			s.Addresses[i].SeenOn = addName(ip.SeenOn, theirs.Self)
		} else if theirs.hasAddress(ip.IP, isNotThere) {
			s.Addresses[i].NotOn = addName(ip.NotOn, theirs.Self)
		}
	}
}

// addName returns a new list in alphabetical order that has the names and name, each once.
func addName(names []string, name string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, []string{name}))))
}

// FindViewWithLeader returns the view of a leader other than this node or, failing that, of a member that hears from
// such a leader. It returns nil if views has neither.
func (s Status) FindViewWithLeader(views []Status) (found *Status) {
	for _, theirs := range views {
		leader, isKnown := theirs.Leader()
		// The member may not have noticed yet that this node no longer leads.
		isKnown = isKnown && leader.Address != s.Node.Address
		if isKnown && theirs.hasRecentContact() && (found == nil || leader.Self) {
			found = &theirs
		}
	}
	return found
}

// hasRecentContact reports whether the node leads, or has just heard from a leader. A node with a stalled disk names
// its last leader however long that has been silent.
func (s Status) hasRecentContact() bool {
	return s.Raft.LastContactMS != nil && *s.Raft.LastContactMS < slowElectionThreshold.Milliseconds()
}
