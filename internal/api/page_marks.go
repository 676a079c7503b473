package api

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// mark says how healthy a part of the cluster is. Class selects a shape and a colour in page.css.
//
// Marks depend only on what is sent as JSON, so that they are the same on the pages of the leader and the followers.
type mark struct{ Class, Word string }

var (
	markHealthy = mark{"ok", "healthy"}
	markWarning = mark{"warning", "warning"}
	markFailing = mark{"degraded", "failing"}
	markUnknown = mark{"idle", "unknown"}
)

var abilityMarks = map[placement.Ability]mark{
	placement.AbilityServes: {"ok", "serves"}, placement.AbilityBackup: {"warning", "backup servers only"}, placement.AbilityCannot: {"degraded", "cannot"},
}

// markIndex has what the marks need to know about all addresses and findings, so that no mark searches them.
type markIndex struct {
	addressesWithFinding map[netip.Addr]bool
	// These are sets of members' names: those with a finding, with a failing address, and with one that is not healthy.
	withFinding, withFailingAddress, withDoubtfulAddress map[string]bool
}

// indexMarks returns the markIndex of status. healths has the colour that each address gets because of its clients.
func indexMarks(status view.Status, healths map[netip.Addr]view.Health) markIndex {
	index := markIndex{
		addressesWithFinding: map[netip.Addr]bool{},
		withFinding:          map[string]bool{},
		withFailingAddress:   map[string]bool{},
		withDoubtfulAddress:  map[string]bool{},
	}
	for _, f := range status.Problems {
		index.addressesWithFinding[f.Address] = true
		index.withFinding[f.Member] = true
	}
	for _, ip := range status.Addresses {
		if healths[ip.IP] == view.HealthDegraded {
			index.withFailingAddress[ip.Holder] = true
		}
		if healths[ip.IP] != view.HealthOK {
			index.withDoubtfulAddress[ip.Holder] = true
		}
	}
	return index
}

// MemberMark returns the health of m. A holder is failing whenever its address is, even if all its checks pass.
func (p page) MemberMark(m view.Member) mark {
	holdsFailingAddress, holdsDoubtfulAddress := p.marks.withFailingAddress[m.ID], p.marks.withDoubtfulAddress[m.ID]
	hasFinding := p.marks.withFinding[m.ID]
	lacksBackend := p.Backends != nil &&
		slices.ContainsFunc(p.Backends.InUse, func(b placement.BackendInUse) bool { return b.Balancers[m.ID] == placement.AbilityCannot })
	switch {
	case m.Off && !holdsFailingAddress:
		return mark{"warning", "stopped"}
	case m.State == view.StateUnreachable:
		return mark{"degraded", "no answer"}
	case holdsFailingAddress, m.State == view.StateFault, m.ClientsFail && m.Drain == nil, m.PublicFault != "":
		return markFailing
	case m.Drain != nil:
		return mark{"idle", "maintenance"}
	case hasFinding, lacksBackend, holdsDoubtfulAddress:
		return markWarning
	}
	return p.doubtIfOld(markHealthy)
}

// AddressMark returns the health of ip. A finding that affects clients and names no address counts for all addresses.
func (p page) AddressMark(ip view.Address) mark {
	switch health := p.addressHealths[ip.IP]; {
	case health == view.HealthDegraded:
		return markFailing
	case health == view.HealthWarning:
		return markWarning
	case ip.State != view.AddressClaimed, p.marks.addressesWithFinding[ip.IP]:
		return markWarning
	}
	return markHealthy
}

// VotersMark returns whether there is a quorum, and whether it would survive another failure. A pair has only one voter, and is
// healthy while both members answer.
func (p page) VotersMark() mark {
	allAnswer := !slices.ContainsFunc(p.Members, func(m view.Member) bool { return m.State == view.StateUnreachable })
	switch {
	case p.Raft.Leader == "" && !p.ExpectsLeader():
		return markFailing
	case p.Raft.Tolerates > 0, p.Pair && allAnswer:
		return p.doubtIfOld(markHealthy)
	}
	return markWarning
}

// LeaderMark returns whether the cluster has a leader, or is about to get one.
func (p page) LeaderMark() mark {
	if p.Raft.Leader == "" {
		return p.VotersMark()
	}
	return p.doubtIfOld(markHealthy)
}

// BackendMark returns whether the balancer m can serve the port or backend b.
func (p page) BackendMark(m view.Member, b placement.BackendInUse) mark {
	return p.doubtIfOld(cmp.Or(abilityMarks[b.Balancers[m.ID]], markUnknown))
}

// ReachabilityMark returns whether clients would reach m.
func (p page) ReachabilityMark(m view.Member) mark {
	switch {
	case m.PubliclyReachable == nil:
		return markUnknown
	case *m.PubliclyReachable:
		return p.doubtIfOld(mark{"ok", "yes"})
	}
	return mark{"degraded", "no"}
}

// doubtIfOld returns shown, or markUnknown in place of a green mark that rests on old news.
func (p page) doubtIfOld(shown mark) mark {
	if shown.Class == markHealthy.Class && p.HasOldView() {
		return markUnknown
	}
	return shown
}
