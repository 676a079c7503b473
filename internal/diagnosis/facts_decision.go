package diagnosis

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file adds to the facts what package placement has decided.

// AddVerdicts adds what the clients of each address get. The verdicts are in the order of Addresses. Call it before
// Complete.
func (s *Facts) AddVerdicts(verdicts []placement.Verdict) {
	for i, v := range verdicts {
		if holder, _ := s.Member(s.Addresses[i].Holder); s.OfMember(holder.ID).RaftID != v.Holder {
			continue // The cloud has shown the address at another machine than the verdict is about.
		}
		s.EditAddress(s.Addresses[i].IP).Verdict, s.Addresses[i].ServedBy = v, v.Alternative
		for j := range s.Members {
			m := &s.Members[j]
			raftID := s.OfMember(m.ID).RaftID
			if raftID == v.Holder && v.Rank > 0 {
				m.EffectivePriority = v.Rank
			}
			if raftID == v.Holder && v.Hang != nil {
				s.showHang(m, *v.Hang)
			}
			if len(m.Lacks) == 0 {
				m.Lacks = FirstNames(v.Lacking[raftID])
			}
		}
	}
}

// showHang marks the check that has timed out as failing in the status. The report of m has that check as passing,
// because the decision treats it so while the address waits.
func (s *Facts) showHang(m *view.Member, hang fsm.Check) {
	if i := slices.IndexFunc(m.Checks, func(c view.Check) bool { return c.Name == hang.Name }); i >= 0 {
		m.Checks[i].OK, m.Checks[i].Cause = false, hang.Cause
	}
	s.EditMember(m.ID).hang = &hang
}

// FirstNames returns the first fsm.MaxNames names, which is as many backends as the status shows.
func FirstNames(names []string) []string { return names[:min(len(names), fsm.MaxNames)] }

// AddWaits adds why the addresses wait. The placements are the leader's, in the order of Addresses. Call it before
// Complete.
func (s *Facts) AddWaits(placements []placement.Placement) {
	for i, p := range placements {
		if view.IsWait(p.Reason.Code) && !s.OfAddress(s.Addresses[i].IP).FollowsHint() {
			s.Addresses[i].Wait = &view.Wait{
				Code: p.Reason.Code, Reason: p.Reason.String(), Member: p.Reason.Member, Interface: p.Reason.Interface,
				Until: view.TimeOrNil(roundUp(p.Until)),
			}
		}
	}
}

// markBlockedMoves sets IsBlocked in each wait and each move that cannot end with the arrival of the address.
func (s *Facts) markBlockedMoves() {
	canNoneWrite := s.canNoMemberWrite()
	for _, ip := range s.Addresses {
		if ip.Wait != nil {
			ip.Wait.IsBlocked = canNoneWrite || ip.CannotMove || s.Paused != nil
		}
		if ip.Moving != nil {
			ip.Moving.IsBlocked = (canNoneWrite || ip.CannotMove) && !s.OfAddress(ip.IP).MayHaveMoved
		}
	}
}

// roundUp returns the first full second that is not before t, so that the status does not change with each step.
func roundUp(t time.Time) time.Time { return t.Add(time.Second - 1).Truncate(time.Second) }

// AddReach adds whether clients reach the balancers. addresses come from placement.Decide, and are in the order of
// Addresses. Call it before Complete.
func (s *Facts) AddReach(addresses []placement.Address) {
	for i, a := range addresses {
		ip := &s.Addresses[i]
		s.EditAddress(ip.IP).refused = a.Refused
		switch {
		case !s.OfAddress(ip.IP).FollowsHint():
			s.EditAddress(ip.IP).reach = a.Reach
		case a.Reach.SilentPort != 0: // The rest is about the last holder.
			s.EditAddress(ip.IP).reach.Suspected = fmt.Sprintf("no answer on port %d", a.Reach.SilentPort)
		}
		for _, p := range a.Reach.Proofs {
			if p.Member != "" && !slices.Contains(ip.WorkingProbes, p.Kind) {
				ip.WorkingProbes = append(ip.WorkingProbes, p.Kind)
			}
		}
		slices.Sort(ip.WorkingProbes)
		// Unless the address is being moved, the cloud may have shown it at another machine than the Reach is about.
		holder, _ := s.Member(ip.Holder)
		if s.OfMember(holder.ID).RaftID == a.Holder {
			ip.CutOff = a.Reach.CutOff
		} else if a.Reach.CutOff != "" && (a.Moving || a.Ordered != "") && !s.OfAddress(ip.IP).FollowsHint() {
			ip.CutOff = placement.CutOffAndMoving
		}
		for j := range s.Members {
			s.addStanding(&s.Members[j], a.Reach.Standings[s.OfMember(s.Members[j].ID).RaftID], *ip)
		}
	}
}

// addStanding adds to m whether the clients of ip would reach it. Once m is unreachable for one address, a good
// standing for another address does not change that.
func (s *Facts) addStanding(m *view.Member, standing placement.Standing, ip view.Address) {
	m.PublicFault = cmp.Or(m.PublicFault, standing.Unreachable)
	if ip.Holder == m.ID && ip.CutOff != placement.CutOffAndMoving && ip.CutOff != placement.CutOffAndMoved {
		m.PublicFault = cmp.Or(m.PublicFault, ip.CutOff)
	}
	facts := s.EditMember(m.ID)
	facts.faultByKernel = facts.faultByKernel || standing.ByKernel || standing.ByRoute
	facts.losesProbesAt = cmp.Or(facts.losesProbesAt, standing.Lossy)
	switch {
	case m.PublicFault != "":
		m.PubliclyReachable = new(false)
	case standing.Answers:
		m.PubliclyReachable = new(true)
	}
}

// AddSuccessions adds who could take over each address. all is in the order of s.Addresses.
func (s *Facts) AddSuccessions(all []placement.Succession) {
	for i, answer := range all {
		s.Addresses[i].Succession = NewSuccession(answer)
	}
	if len(all) > 0 {
		s.Successors, s.Rival, s.WhyFirst = all[0].Targets, all[0].Rival, all[0].WhyFirst
		isFull := func(why fsm.Reason) bool { return why.Code == fsm.ReasonFull }
		s.HasFullStandby = slices.ContainsFunc(all[0].Faults, isFull)
	}
}

// NewSuccession returns the status entry for placement's answer.
func NewSuccession(answer placement.Succession) *view.Succession {
	var faults []string
	for _, fault := range answer.Faults {
		faults = append(faults, fault.String())
	}
	s := &view.Succession{
		From: answer.Holder, Ranking: append([]string{}, answer.Ranking...), Avoided: answer.Avoided,
		Obstacle: answer.Obstacle, Reason: strings.Join(faults, ", and "),
	}
	if len(answer.Targets) > 0 {
		s.To = answer.Targets[0]
	}
	if answer.Loss.Code != "" {
		s.Loss = answer.Loss.String()
	}
	return s
}

// PinOf returns the pin of ip. instead is the ID of the member that the priorities would choose; without one it returns
// nil.
func PinOf(ip netip.Addr, instead string, s fsm.State) *view.Pin {
	if instead == "" {
		return nil
	}
	since := s.Claims[ip].Since
	h := s.Handover
	if h.Requested && (h.IP == ip || !h.IP.IsValid()) {
		since = h.At
	}
	return &view.Pin{Since: since.UTC(), Instead: s.Members[instead].Name}
}

// maxBackendRows keeps the status small, and the page readable, however many backends there are.
const maxBackendRows = 12

// NewBackendTable returns the table with the first rows of list; nil if list is empty.
func NewBackendTable(list []placement.BackendInUse) *view.BackendTable {
	if len(list) == 0 {
		return nil
	}
	shown := min(len(list), maxBackendRows)
	return &view.BackendTable{InUse: list[:shown], More: len(list) - shown}
}
