package cluster

import (
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// A leader that was handed the leadership, and hands it over again within shortTerm, may disagree with the former
	// leader about who should lead. It makes maxImmediateHandovers such handovers without delay. After that it waits
	// for disputeDelay before it hands over to the same member, and the delay doubles each time, up to maxDisputeDelay.
	// A minute without such a handover resets the count.
	shortTerm             = 5 * time.Second
	maxImmediateHandovers = 2
	disputeDelay          = 3 * time.Second
	maxDisputeDelay       = 30 * time.Second
	// searchInterval is the time between two searches for a better informed leader. A new leader waits as long before
	// the first search, because it takes a silent holder for reachable at first.
	searchInterval = 5 * time.Second
	// After a handover to such a leader, the next one waits for strandedDelay. The delay doubles each time, up to
	// maxStrandedDelay.
	strandedDelay    = 30 * time.Second
	maxStrandedDelay = 2 * time.Minute
)

// handoverRules chooses who should lead, and remembers how earlier handovers have ended.
// It reads no clock, and starts nothing.
type handoverRules struct {
	// backoffs says, by member ID, until when a member must not be asked to take over. With Config.Local, other members
	// get the addresses during that time. The backoff outlives a term.
	backoffs map[string]backoff
	// failbackBackoffs is the same for handovers that only served a failback. It is kept apart because it must not
	// delay a failover: see mayAsk.
	failbackBackoffs map[string]backoff
	// wasPassedOver has the IDs of the members that were asked to take over, after which another member was elected.
	wasPassedOver map[string]bool
	disputes      map[string]disputeCount // by member ID
	asked         string                  // the member that was last asked to take over, until another term begins
	// wasFailback says that the last handover only served a failback, or counts as one: see repeatsFailback.
	wasFailback bool
	search      leaderSearch // of the present term
	stranded    backoff      // limits the handovers to a better informed leader
}

func newHandoverRules() handoverRules {
	return handoverRules{
		backoffs: map[string]backoff{}, failbackBackoffs: map[string]backoff{},
		wasPassedOver: map[string]bool{}, disputes: map[string]disputeCount{},
	}
}

// leaderSearch is the state of a leader that looks for a member which hears more balancers.
type leaderSearch struct {
	running bool
	due     time.Time
	found   string // the ID of such a member; "" if there is none
}

// leaderFacts is what a leader knows when it chooses the next leader.
type leaderFacts struct {
	placement.Decision
	now     time.Time
	leaders []placement.Candidate // the members that can lead, best first: usually the holder, see placement.Leaders

	targetMustLead bool // see Config.targetMustLead
	isStopping     bool
	// isBusy says that a handover is running, or that an entry or an order would be lost with this term.
	isBusy bool
	// isAtRest says that every address is where it belongs, and needsOtherLeader that one waits for what this node
	// cannot do.
	isAtRest, needsOtherLeader bool
	requested                  string // the ID of the member to which an operator is moving the first address

	// termBegan is when this term began, and leadsSince includes the terms that were lost just before. askedToLeadAt is
	// when another leader last asked this node to take over.
	termBegan, leadsSince, askedToLeadAt time.Time
}

// leaderChoice is what a leader should do about the leadership. It keeps leading unless next is set.
type leaderChoice struct {
	next *placement.Candidate
	// isDue says that the handover cannot wait for the addresses to rest. isDisputed says that it suggests that the
	// members disagree about who should lead.
	isDue, isDisputed bool
	isAlone           bool // no other member can lead
	hasFallback       bool // if next does not take over, a standby that is yet to be tried can get the first address
	// If unheard is not empty, the leader should ask the members in toAsk whether they hear one of those balancers, and
	// pass the result to noteSearch.
	toAsk, unheard []placement.Candidate
}

// chooseLeader returns who should take over: at once if something is due that this node cannot do, otherwise when every
// address is at rest.
func (h *handoverRules) chooseLeader(facts leaderFacts) (choice leaderChoice) {
	isSelf := func(candidate placement.Candidate) bool { return candidate.Member.ID == facts.Self }
	facts.leaders = slices.DeleteFunc(slices.Clone(facts.leaders), func(candidate placement.Candidate) bool {
		if isSelf(candidate) {
			return facts.isStopping
		}
		return !h.mayAsk(candidate.Member.ID, facts)
	})
	others := slices.DeleteFunc(slices.Clone(facts.leaders), isSelf)
	choice.isAlone = len(others) == 0
	if facts.isBusy || len(facts.leaders) == 0 {
		return choice
	}
	best := facts.leaders[0]
	isDue := facts.isStopping || facts.needsOtherLeader
	informed, unheard := h.findBetterInformed(facts)
	if informed != nil { // That member may find a target for a stranded address, which matters more than its rank.
		best = *informed
		isDue = true
	}
	choice.toAsk = others
	choice.unheard = unheard
	switch {
	case isSelf(best):
		return choice
	case !best.Voter:
		return choice // In a pair, changeVote gives the partner its vote first.
	case !isDue && !facts.mayHandOverByRank():
		return choice
	}
	h.asked = best.Member.ID
	h.wasFailback = facts.isFailback() || h.repeatsFailback(h.asked, facts)
	delete(h.wasPassedOver, h.asked)
	choice.next = &best
	isFallback := func(other placement.Candidate) bool {
		return other.Member.ID != h.asked && facts.isGoodStandby(other) && !h.hasFailedBefore(other.Member.ID)
	}
	choice.hasFallback = !facts.isPreemptionByWeight() && slices.ContainsFunc(facts.leaders, isFallback)
	choice.isDue = isDue
	choice.isDisputed = facts.isDisputed(best.Member.ID, isDue)
	return choice
}

// findBetterInformed returns a member that should lead because an address is stranded, and the member hears a balancer
// that this leader does not hear. Until it knows such a member, it returns those balancers whenever a search is due.
func (h *handoverRules) findBetterInformed(
	facts leaderFacts,
) (informed *placement.Candidate, unheard []placement.Candidate) {
	if facts.now.Sub(facts.leadsSince) < searchInterval {
		return nil, nil
	}
	if !facts.hasStrandedAddress() {
		h.stranded = backoff{}
		h.search.found = ""
		return nil, nil
	}
	isFound := func(member placement.Candidate) bool { return member.Member.ID == h.search.found }
	if index := slices.IndexFunc(facts.leaders, isFound); index >= 0 {
		delay := clock.Backoff(strandedDelay, maxStrandedDelay, h.stranded.failures)
		h.stranded = backoff{h.stranded.failures + 1, facts.now.Add(delay)}
		h.search.found = ""
		return &facts.leaders[index], nil
	}
	if h.search.running || h.search.due.After(facts.now) || h.stranded.until.After(facts.now) {
		return nil, nil
	}
	unheard = slices.DeleteFunc(slices.Clone(facts.Members), func(member placement.Candidate) bool {
		return member.Reachable || member.Drained || member.Member.Role != fsm.RoleBalancer
	})
	h.search.running = len(unheard) > 0
	return nil, unheard
}

// isFailback reports whether a handover would only serve to move the address to a member that is preferred
// to its holder.
func (f leaderFacts) isFailback() bool {
	preemptions := []fsm.Code{fsm.ReasonOutranked, fsm.ReasonOwner, fsm.ReasonFewer}
	return !f.isStopping && slices.Contains(preemptions, f.First().Reason.Code)
}

// explainMove returns the code for the move of the first address. If a drained holder is in FAULT too, it returns the
// code for that fault, because such a move cannot wait.
func (f leaderFacts) explainMove() fsm.Code {
	code := f.First().Reason.MoveCode()
	if code == fsm.ReasonDrained && f.findHolderReport().Health == fsm.HealthFault {
		return fsm.ReasonFault
	}
	return code
}

// isPreemptionByWeight reports whether the first address moves only because a weighted check fails, while its holder's
// HAProxy runs. Only a standby that outranks the holder can get the address then,
// so the other standbys may never be tried.
func (f leaderFacts) isPreemptionByWeight() bool {
	isDead := func(check fsm.Check) bool { return check.Service != nil && check.Service.Dead }
	return f.First().Reason.Code == fsm.ReasonDegraded && !slices.ContainsFunc(f.findHolderReport().Checks, isDead)
}

// findHolderReport returns the health report of the first address's holder, or an empty report if there is none.
func (f leaderFacts) findHolderReport() fsm.Report {
	for _, member := range f.Members {
		if len(f.Addresses) > 0 && member.Member.ID == f.Addresses[0].Holder && member.Report != nil {
			return *member.Report
		}
	}
	return fsm.Report{}
}

// isGoodStandby reports whether the first address could move to the member,
// and would be served there as well as on any standby.
func (f leaderFacts) isGoodStandby(member placement.Candidate) bool {
	if len(f.Successions) == 0 {
		return false
	}
	succession := f.Successions[0]
	return slices.Contains(succession.Targets, member.Member.Name) &&
		!slices.Contains(succession.Avoided, member.Member.Name)
}

func (f leaderFacts) hasStrandedAddress() bool {
	return slices.ContainsFunc(f.Placements, func(place placement.Placement) bool { return place.Stranded })
}

// mayHandOverByRank reports whether a better leader may take over although nothing is due.
func (f leaderFacts) mayHandOverByRank() bool {
	waitsForTimer := func(place placement.Placement) bool { return place.Leave && !place.Next.IsZero() }
	switch {
	case !f.isAtRest:
		return false // An election would delay the work that is under way.
	case f.targetMustLead && slices.ContainsFunc(f.Placements, waitsForTimer):
		return false // A failover is about to begin, and this node may have been handed the leadership as its target.
	case !f.hasStrandedAddress():
		return true
	case f.IsPair():
		return true // A pair has no third balancer that only this node might hear.
	}
	// While an address is stranded, this node may lead just because it hears more balancers than the best leader. So it
	// keeps leading for as long as it can.
	return !slices.ContainsFunc(f.leaders, func(leader placement.Candidate) bool { return leader.Member.ID == f.Self })
}

// isDisputed reports whether a handover to the member id suggests that the members disagree about who should lead.
func (f leaderFacts) isDisputed(id string, isDue bool) bool {
	switch {
	case f.requested == id:
		return false // An operator has chosen that member.
	case f.isStopping:
		return false // No member hands back to a node that is stopping.
	case f.IsPair() && !isDue:
		return false // Both members of a pair agree on who holds an address that is at rest.
	case f.now.Sub(f.termBegan) >= shortTerm:
		return false // A disagreement would have shown at the start of the term.
	}
	// A short term points to a dispute only if the former leader chose this node.
	return f.termBegan.Sub(f.askedToLeadAt) < shortTerm
}

// noteSearch notes the end of a search. found is the ID of a member that hears more balancers, or "".
func (h *handoverRules) noteSearch(found string, now time.Time) {
	h.search = leaderSearch{due: now.Add(searchInterval), found: found}
}
