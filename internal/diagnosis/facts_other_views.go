package diagnosis

import (
	"slices"

	"github.com/buoy-lb/buoy/internal/view"
)

// This file combines what this node knows with the views that other members have sent.

// AdoptLeadersView returns the view of the leader, with the values that are about the node that answers taken from s.
func (s *Facts) AdoptLeadersView(leaders view.Status) view.Diagnosis {
	shown := view.Diagnosis{Status: leaders}
	shown.Self, shown.Version, shown.Time = s.Self, s.Version, s.Time
	shown.Raft.State = s.Raft.State
	shown.Raft.LastContactMS = s.Raft.LastContactMS
	shown.Raft.Elections = s.Raft.Elections
	// The leader takes a few seconds to learn what a reload has changed, and a script may ask at once.
	followsReload := func(f view.Finding) bool {
		codes := []view.Code{view.ReloadFailed, view.WouldNotStart, view.MemberCertificate}
		return f.Member == s.Self && slices.Contains(codes, f.Code)
	}
	for _, old := range slices.Clone(shown.Problems) {
		if followsReload(old) {
			setProblems(&shown.Status, slices.DeleteFunc(shown.Problems, old.IsSame))
		}
	}
	for _, f := range s.Findings {
		if followsReload(f) {
			addWarning(&shown, f)
		}
	}
	dropRemovalsInOutage(&shown.Status) // The leader may run an older release.
	// The leader may not know yet that this node has been restarted, or that it is back.
	selfThere, _ := shown.Own()
	if m, _ := s.Own(); m.CatchingUp || selfThere.State == view.StateUnreachable {
		for i := range shown.Members {
			shown.Members[i].CatchingUp = shown.Members[i].CatchingUp || shown.Members[i].ID == s.Self
		}
	}
	return shown
}

// ForgetLeader makes s the view of a node without a leader, which counts the other members as silent until they answer.
// silenceMS is the time since the cluster last had a leader. Call it before AddOtherViews.
func (s *Facts) ForgetLeader(silenceMS *int64) {
	s.Raft.Leader, s.Raft.LastContactMS, s.Raft.Tolerates, s.Next = "", silenceMS, 0, nil
	for i, m := range s.Members {
		if m.ID != s.Self {
			s.Members[i].State, s.Members[i].ClientsFail, s.Members[i].Eligible = view.StateUnreachable, true, false
		}
	}
}

// AddOtherViews adds the own views of the members that have answered this node, which knows no leader. The entry of
// each such member becomes what that member reports about itself. It returns the addresses that they keep without a
// majority.
func (s *Facts) AddOtherViews(views []view.Status) (kept []view.LostHolder) {
	for _, theirs := range views {
		self, _ := theirs.Own()
		if i := slices.IndexFunc(s.Members, func(m view.Member) bool { return m.ID == self.ID }); i >= 0 {
			s.Members[i] = self
			delete(s.members, self.ID) // The log may be older than that answer.
		}
		kept = append(kept, listOwnKeptAddresses(theirs)...)
		s.addOwnHint(theirs)
	}
	s.Others = s.FindViewWithLeader(views)
	if s.Others != nil && len(s.Others.Addresses) > 0 { // They have a newer log. A witness may list no address.
		s.Addresses, s.addresses = slices.Clone(s.Others.Addresses), nil
	}
	return kept
}

// listOwnKeptAddresses returns the addresses that the node of status keeps, for AddLostHolders.
func listOwnKeptAddresses(status view.Status) (kept []view.LostHolder) {
	for _, ip := range status.Addresses {
		if ip.Kept && ip.Holder == status.Self {
			kept = append(kept, view.LostHolder{IP: ip.IP, Member: status.Self})
		}
	}
	return kept
}

// addOwnHint adds the member whose own view is theirs to the SeenOn or the NotOn of each address, as its hint says.
func (s *Facts) addOwnHint(theirs view.Status) {
	positions := indexAddresses(s.Addresses)
	for _, there := range theirs.Addresses {
		switch i, isListed := positions[there.IP]; {
		case isListed && slices.Contains(there.SeenOn, theirs.Self):
			s.Addresses[i].SeenOn = addName(s.Addresses[i].SeenOn, theirs.Self)
		case isListed && slices.Contains(there.NotOn, theirs.Self):
			s.Addresses[i].NotOn = addName(s.Addresses[i].NotOn, theirs.Self)
		}
	}
}

// addName returns a new list in alphabetical order that has the names and name, each once.
func addName(names []string, name string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(names, []string{name}))))
}

// FindViewWithLeader returns the view of a leader other than this node or, failing that, of a member that hears from
// such a leader. It returns nil if views has neither.
func (s *Facts) FindViewWithLeader(views []view.Status) (found *view.Status) {
	for _, theirs := range views {
		leader, isKnown := theirs.Leader()
		// The member may not have noticed yet that this node no longer leads.
		isKnown = isKnown && leader.Address != s.Node.Address
		if isKnown && theirs.HasRecentContact() && (found == nil || leader.Self) {
			found = &theirs
		}
	}
	return found
}
