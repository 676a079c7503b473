package fsm

import (
	"cmp"
	"slices"
	"time"
)

const (
	// RecoveryTermIncrease is what `buoy recover` adds to the term, so that the new term exceeds every term of the lost majority.
	RecoveryTermIncrease = 1 << 20
	// maxFormerMembers is how many former members State keeps: all that one `buoy recover` can remove.
	maxFormerMembers = 8
)

// Recovery identifies one run of `buoy recover`. It is zero in a cluster that was never recovered, and in a stored
// state that has not recorded its recovery.
type Recovery struct {
	// UnixMilli is the time of the run. It is later than that of the cluster's previous Recovery, whatever the clock says.
	UnixMilli int64 `json:"unix_ms"`
	// By is the ID of the member that has continued alone.
	By string `json:"by"`
}

// FormerMember is a member that was removed. Its machine may still run a part of the cluster, if `buoy recover` has split that.
type FormerMember struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Address  string `json:"address"`
	Instance string `json:"instance,omitempty"`
}

// Supersedes reports whether `buoy recover` has replaced the cluster of other by the cluster of c.
func (c Contact) Supersedes(other Contact) bool {
	if c.ClusterID == "" || c.ClusterID != other.ClusterID {
		return false
	}
	a, b := c.Recovery, other.Recovery
	if a.By != "" && b.By != "" { // The terms cannot tell which is later if two members were recovered, each without the other.
		return cmp.Or(cmp.Compare(a.UnixMilli, b.UnixMilli), cmp.Compare(a.By, b.By)) > 0
	}
	return c.Term > other.Term+RecoveryTermIncrease/2 // Elections never leave a member so far behind.
}

// Recovery returns State.Recovery.
func (f *FSM) Recovery() Recovery {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.state.Recovery
}

// MarkRecovered records that the member id continues alone. It is only for `buoy recover`, which then writes a snapshot.
func (f *FSM) MarkRecovered(id string, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state.Recovery = Recovery{UnixMilli: max(now.UnixMilli(), f.state.Recovery.UnixMilli+1), By: id}
}

// addFormerMember remembers m, which is being removed.
func (s *State) addFormerMember(m Member) {
	all := append(slices.Clone(s.FormerMembers), FormerMember{ID: m.ID, Name: m.Name, Address: m.Address, Instance: m.Instance})
	s.FormerMembers = all[max(0, len(all)-maxFormerMembers):]
}

// FormerMemberWith returns the former member whose machine has the name instance at the provider. The result is zero if there is none,
// or if the machine has joined again.
func (s State) FormerMemberWith(instance string) FormerMember {
	if instance == "" || s.MemberWith(instance).ID != "" {
		return FormerMember{}
	}
	for _, m := range slices.Backward(s.FormerMembers) {
		if m.Instance == instance {
			return m
		}
	}
	return FormerMember{}
}
