package placement

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Decision is the result of Decide: where each floating IP belongs, how well its clients are served, and what the
// leader must add to the Raft log.
type Decision struct {
	// View is a copy of the input of Decide, with the fields that Decide computes filled in. The leader must pass
	// View.Memory to the next call of Decide.
	View
	// Placements contains the member chosen for each address, in the order of View.Addresses.
	Placements []Placement
	// Verdicts describes how well the clients of each address are served, in the order of View.Addresses.
	Verdicts []Verdict
	// Successors lists the members that could take over the primary (first) address from its holder, best first.
	Successors []Candidate
	// Successions says who could take over each address, and why, in the order of View.Addresses.
	Successions []Succession
	// Entries contains the commands that the leader must commit to the Raft log, so that the next leader knows what
	// this leader has observed. It is empty on a member that does not lead.
	Entries []fsm.Command

	now time.Time
}

// Decide returns which member should hold each floating IP at the time now, and how well the clients are served. It is
// a pure function: it does not modify view, and the same arguments give the same result,
// whatever the order of view.Members.
func Decide(view View, now time.Time) Decision {
	view.Members = slices.Clone(view.Members)
	view.exemptFromVote() // the members of a pair need no Raft vote
	view.compareBinds()
	view.compareCertificates()
	view.countExpiredCertificates()
	view.findMissingPorts()
	view.addComparison(now)
	view = evaluateReach(view, now)
	view.tolerateShortHangs(now)
	view.addEligibilityTimes(now)
	placer := newPlacer(view, now)
	result := Decision{View: view, Placements: place(placer), Verdicts: placer.buildVerdicts(), now: now}
	if len(view.Addresses) > 0 {
		for _, target := range placer.rankTargets(view.Addresses[0]) {
			result.Successors = append(result.Successors, target.Candidate)
		}
	}
	result.Successions = slices.Grow(result.Successions, len(view.Addresses))
	for _, addr := range view.Addresses {
		succession := placer.assessSuccession(addr)
		if running, mayServe := placer.assessStoppedHolder(addr); mayServe { // Its drain would harm the same clients.
			succession.Obstacle, succession.Faults, succession.Loss = running.Obstacle, running.Faults, running.Loss
		}
		result.Successions = append(result.Successions, succession)
	}
	result.Memory.stoppedHolders = placer.rememberStoppedHolders(result.Placements)
	if view.Leader == view.Self {
		result.Entries = slices.Concat(placer.backendEntries(), probeRecordEntries(view), placer.symptomEntries())
	}
	return result
}

// First returns the Placement of the primary address, which is the first address in the configuration. It returns the
// zero Placement if there are no addresses.
func (d Decision) First() Placement {
	if len(d.Placements) == 0 {
		return Placement{}
	}
	return d.Placements[0]
}

// Options returns the IDs of the members that would be acceptable holders of addr right now. These are all eligible
// members, unless the holder fails its clients and a move is due: then only the standbys that would help are listed.
// The leader uses the list to find out whether the cloud has refused to assign the address to every one of them.
func (d Decision) Options(addr Address) []string {
	return newPlacer(d.View, d.now).listAllowedMembers(addr)
}

// IsServedByOtherLeader reports whether a member other than Self leads, and serves some clients or is about to. With
// layer2, no other member can serve them. So a follower can tell from the log whether clients wait, although the log
// does not show which members have stopped answering.
func (d Decision) IsServedByOtherLeader() bool {
	leader, _ := d.findMember(d.Leader)
	p := newPlacer(d.View, d.now)
	return d.Leader != d.Self && slices.ContainsFunc(d.Addresses, func(addr Address) bool {
		return (addr.Holder == d.Leader || addr.Ordered == d.Leader) && p.servesSomeClients(addr, leader)
	})
}

// NeedsManualAddress reports whether the clients of ip need the entry that an operator has added on Self, although the
// member holderID has ip too. They do if that member is known to serve nobody, unless the servers are down for both.
// The log need not show that member as the holder yet.
func (d Decision) NeedsManualAddress(ip netip.Addr, holderID string) bool {
	holder, _ := d.findMember(holderID)
	if self, _ := d.findMember(d.Self); self.hasLostAllServers() && holder.hasLostAllServers() {
		return false
	}
	// A drained holder serves. So does one in FAULT, if HAProxy's statistics show no fault.
	holder = holder.withoutPlannedStep()
	if holder.reportedService() != nil {
		holder.Report = new(*holder.Report)
		holder.Report.Health = fsm.HealthOK
	}
	p := newPlacer(d.View, d.now)
	return slices.ContainsFunc(d.Addresses, func(addr Address) bool {
		if addr.Holder != holderID || addr.Reach.CutOff == CutOffAndMoving || addr.Reach.CutOff == CutOffAndMoved {
			addr.Reach.CutOff = "" // That is about another member.
		}
		return addr.IP == ip && !p.servesSomeClients(addr, holder)
	})
}

// IsEligible reports whether the member with this ID may be given an address (see Eligible).
// It is false for an unknown ID.
func (d Decision) IsEligible(id string) bool {
	candidate, _ := d.findMember(id)
	return isEligible(candidate)
}
