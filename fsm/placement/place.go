package placement

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// place returns the Placement of each floating IP, in the order of the addresses. It works on a copy of given, so the
// addresses in given keep their current holders.
func place(given *placer) []Placement {
	working := new(*given)
	working.Addresses = slices.Clone(working.original)
	working.counts = maps.Clone(given.counts)
	placements := make([]Placement, len(working.Addresses))
	for _, index := range working.placementOrder() {
		if index > 0 && !working.Spread {
			placements[index] = working.placeSecondary(working.original[index], working.original[0], placements[0])
		} else {
			placements[index] = working.placeAddress(working.original[index])
		}
		working.setHolder(index, placements[index].Member)
	}
	return placements
}

// placer is the working state of one call of Decide. It embeds a View whose members are sorted by priority, best first.
// While place runs, it updates the holders in Addresses, so that each decision takes the earlier
// decisions into account.
type placer struct {
	View
	now time.Time
	// original contains the addresses with their current holders, before place has reassigned any of them.
	original []Address
	// counts has the numbers of addresses in Addresses, by member ID.
	counts map[string]addressCount
	// wasSilent has the names of the members for which an address has an entry in SilentAt.
	wasSilent map[string]bool
	// failedMembers is the result of listFailedMembers for the current holders.
	failedMembers []fsm.FailedMember
	// doubtsOf has the Doubts by their address.
	doubtsOf map[netip.Addr][]fsm.Doubt
	// These maps cache the results of listBackendConcerns, listBackendFaults, backendsInUse, compareService and
	// findUnserved, which are the same for all addresses.
	backendConcerns map[backendConcernsKey]concerns
	backendFaults   map[*fsm.Service]Verdict
	usedBackends    map[servicePair][]fsm.Backend
	comparisons     map[servicePair]serviceComparison
	unservedSizes   map[servicePair]unservedBackends
	// isOffline caches the result of hasNoNetwork for each member with several interfaces.
	isOffline map[string]bool
}

// servicePair is the key for cached comparisons: the reports of a holder and of a standby on their HAProxy.
type servicePair struct{ holder, standby *fsm.Service }

// backendConcernsKey names a holder and a standby, with their reports.
type backendConcernsKey struct {
	servicePair
	holderID, standbyID string
}

func newPlacer(view View, now time.Time) *placer {
	view.Members = slices.SortedFunc(slices.Values(view.Members), compareBestFirst)
	p := &placer{
		View: view, now: now, original: view.Addresses,
		counts: map[string]addressCount{}, wasSilent: map[string]bool{},
		isOffline:       map[string]bool{},
		doubtsOf:        map[netip.Addr][]fsm.Doubt{},
		backendConcerns: map[backendConcernsKey]concerns{},
		backendFaults:   map[*fsm.Service]Verdict{},
		usedBackends:    map[servicePair][]fsm.Backend{},
		comparisons:     map[servicePair]serviceComparison{},
		unservedSizes:   map[servicePair]unservedBackends{},
	}
	for i := range view.Addresses {
		p.count(i, 1)
		for name, at := range view.Addresses[i].SilentAt {
			p.wasSilent[name] = p.wasSilent[name] || !at.IsZero()
		}
	}
	for _, record := range view.Doubts {
		p.doubtsOf[record.IP] = append(p.doubtsOf[record.IP], record)
	}
	p.failedMembers = p.listFailedMembers()
	return p
}

// placementOrder returns the indexes of the addresses in the order in which their holders are chosen. Without `spread`,
// that is the order of the configuration. With `spread`, addresses that have no eligible holder come first. The
// addresses of the holder with the most addresses follow, and among equally loaded holders those of the lowest
// priority. The addresses of one holder are in reverse order of the configuration.
func (p *placer) placementOrder() []int {
	var unheld, held []int
	for index, addr := range p.Addresses {
		holder, _ := p.findMember(addr.Holder)
		if p.Spread && isEligible(holder) {
			held = append(held, index)
		} else {
			unheld = append(unheld, index)
		}
	}
	slices.SortFunc(held, func(firstIndex, secondIndex int) int {
		first, _ := p.findMember(p.Addresses[firstIndex].Holder)
		second, _ := p.findMember(p.Addresses[secondIndex].Holder)
		return cmp.Or(
			p.countAddresses(second, true)-p.countAddresses(first, true),
			compareBestFirst(second, first),
			secondIndex-firstIndex,
		)
	})
	return append(unheld, held...)
}

// placeSecondary places addr, a floating IP other than the first, on the same member as the first (primary) floating
// IP. primary is the current state of that first IP, and primaryPlacement its new place. During a pause, or if that
// member cannot take addr, addr is placed independently.
func (p *placer) placeSecondary(addr, primary Address, primaryPlacement Placement) Placement {
	target, _ := p.findMember(primaryPlacement.Member)
	if p.Paused || primaryPlacement.Leave || !isEligible(target) {
		// The primary address merely stays where it is, so there is no chosen member to join.
		return p.placeAddress(addr)
	}
	holder, _ := p.findMember(addr.Holder)
	switch until, isRefused := addr.Refused[target.Member.ID]; {
	case (isRefused && !p.Local) || p.isFull(addr, target):
		return p.placeAddress(addr) // The cloud would not assign this address to that member.
	case isRefused && p.keepsServing(addr, holder, target):
		// With Local, target leads, so no third member would claim the address. It stays, or target tries again.
		why := fsm.Reason{Code: fsm.ReasonRefused, Member: target.displayName(), IP: addr.IP}
		return Placement{IP: addr.IP, Member: addr.Holder, Reason: why, Until: until, Next: until}
	}
	placement := Placement{
		IP: addr.IP, Member: target.Member.ID,
		Reason: primaryPlacement.Reason, Until: primaryPlacement.Until, Next: primaryPlacement.Next,
	}
	moving := primaryPlacement.Reason.Code == fsm.ReasonMoving
	switch {
	case addr.staysBehind(primary, primaryPlacement) && isEligible(holder):
		placement.Member = addr.Holder
		placement.Reason = fsm.Reason{Code: fsm.ReasonHolding, Member: holder.displayName()}
	case addr.Holder == target.Member.ID:
		if moving && !addr.Moving {
			// This address has arrived while the primary address is still moving.
			placement.Reason.Code = fsm.ReasonHolding
		}
	case moving || primaryPlacement.Reason.Code == fsm.ReasonHolding:
		// This address moves only to join the primary address. Give that as the reason, because the reason copied from
		// the primary address, "holding" or "moving", would not explain the move.
		placement.Reason = fsm.Reason{Code: fsm.ReasonFollows, Member: target.displayName(), IP: primaryPlacement.IP}
	}
	return placement
}

// keepsServing reports whether holder serves the clients of addr without a known fault, although another member,
// target, has the primary address.
func (p *placer) keepsServing(addr Address, holder, target Candidate) bool {
	switch {
	case target.Member.UsesLayer2():
		return false // Only the leader has addresses.
	case holder.Member.ID == target.Member.ID, addr.Away, addr.Reach.Suspected != "":
		return false
	}
	return p.servesSomeClients(addr, holder) && p.observeSymptom(fsm.Failure{}, addr, holder) != symptomPresent
}

// staysBehind reports whether this secondary address should stay on its current holder for now, instead of joining the
// primary address on the member named in primaryPlacement.
func (a Address) staysBehind(primary Address, primaryPlacement Placement) bool {
	isPrimaryThere := primary.Holder == primaryPlacement.Member
	hasPrimaryArrived := isPrimaryThere && !primary.Moving
	primaryMayBeRefused := len(primary.Refused) > 0 && !hasPrimaryArrived
	switch {
	case primaryMayBeRefused && !a.isRefusedForHolder():
		// The cloud has refused to assign the primary address to some member, perhaps because a machine can have only
		// one floating IP. Wait until the primary address has arrived on its new holder, so that this address does not
		// take its slot there.
		return true
	case a.Holder == primaryPlacement.Member:
		return false // This address is already on the member where the primary address belongs.
	case primaryPlacement.Reason.Code.IsReachabilityFault():
		// The primary address may be about to move because clients cannot reach this address on their common holder. If
		// this address moved first, the primary address would no longer have a reason to move,
		// and the two would be split.
		return true
	case !isPrimaryThere || primaryPlacement.Reason.Code == fsm.ReasonMoving:
		return false // The primary address is moving for some other reason, so both move together.
	}
	// The primary address stays where it is. Do not join it if clients are known to be unable to reach
	// this address there. But an address that only awaits its carrier would be on no machine if it stayed behind.
	standing := a.Reach.Standings[primaryPlacement.Member]
	return standing.Unreachable != "" && !standing.LacksCarrier
}

// placeAddress chooses the member for one address, without trying to keep it together with the primary address.
func (p *placer) placeAddress(addr Address) Placement {
	holder, known := p.findMember(addr.Holder)
	mayKeep, why := Eligible(holder) //lab:holder-fit
	if !known {
		why = fsm.Reason{Code: fsm.ReasonNoHolder}
	} else if mayKeep && addr.isRefusedForHolder() && p.hasOtherEligible(holder) {
		// The address is no longer assigned to its holder, and the cloud refuses to assign it back, so fail over. If
		// the holder were the only eligible member, the leader would keep asking the cloud instead.
		mayKeep = false
		why = fsm.Reason{Code: fsm.ReasonRefused, Member: holder.displayName(), IP: addr.IP}
	}
	holding := fsm.Reason{Code: fsm.ReasonHolding, Member: holder.displayName()}
	stay := Placement{IP: addr.IP, Member: addr.Holder, Reason: holding}
	switch {
	case p.Paused:
		stay.Leave = !p.needsClaimToStay(addr, holder)
		stay.Reason = fsm.Reason{Code: fsm.ReasonPaused}
		return stay
	case !mayKeep:
		return p.replaceHolder(addr, holder, why) //lab:unfit-holder
	case addr.Moving:
		stay.Reason.Code = fsm.ReasonMoving
		return stay
	}
	if _, isUnreachable := p.findUnreachableAddress(addr); holder.hangWait != nil && !isUnreachable {
		stay.Reason = holder.hangWait.why
		stay.Until = holder.hangWait.until
		stay.Next = stay.Until
		return stay
	}
	return p.considerStandbys(addr, holder, stay)
}

// considerStandbys decides whether a standby takes addr from a holder that is still eligible to hold it. The address
// goes to the first standby that has a reason to take over and no delay left to wait for. If there is none, the result
// is stay, the Placement that keeps the holder, amended with the reason why a takeover is waiting or blocked.
func (p *placer) considerStandbys(addr Address, holder Candidate, stay Placement) Placement {
	var pending *takeover // the delayed or blocked takeover whose reason the status will show
	for _, standby := range p.orderStandbys(addr) {
		result := p.evaluateTakeover(addr, holder, standby)
		if !result.outranks { //lab:rivals
			continue
		}
		if !result.due.IsZero() && !result.due.After(p.now) {
			result.why.Holder = holder.displayName()
			if failed := holder.Report.WorstCheck(); result.why.Code == fsm.ReasonDegraded {
				result.why.Detail, result.why.CheckCause = failed.Name, failed.Cause
				if result.why.Rank <= result.why.Over && holder.yieldsWithoutServers() {
					result.why.CheckCause = fsm.CauseNoBackends // The lowered priority would not explain this move.
				}
			}
			if result.why.Code == fsm.ReasonDegraded && holder.Report.OnlyHangs() {
				result.why.Failure = fsm.Failure{Symptom: fsm.SymptomHang}
			}
			return Placement{IP: addr.IP, Member: standby.Member.ID, Reason: result.why, Next: stay.Next}
		}
		if pending == nil || (result.rescues && result.comesBefore(*pending)) {
			pending = &result
		}
		stay.Next = fsm.Earliest(stay.Next, result.due)
	}
	if pending != nil {
		stay.Reason = pending.why
		stay.Until = fsm.Earliest(pending.due, pending.until)
	}
	stay.Stranded = addr.Reach.CutOff != "" || p.observeSymptom(fsm.Failure{}, addr, holder) == symptomPresent
	return stay
}

func (p *placer) hasOtherEligible(holder Candidate) bool {
	return slices.ContainsFunc(p.Members, func(candidate Candidate) bool {
		return candidate.Member.ID != holder.Member.ID && isEligible(candidate)
	})
}

// needsClaimToStay reports whether holder is to claim a vacant address again, during a pause or while no member is
// eligible. Its health does not matter, because a cloud would keep the address there too. But it must be able to lead
// and to claim, and must not be drained.
func (p *placer) needsClaimToStay(addr Address, holder Candidate) bool {
	if addr.WasElsewhere && (holder.awaitsCheckOfHAProxy() || holder.isHAProxyDown()) {
		// The machine that had the address may only be rebooting. This holder would keep it, and might serve nobody.
		return false
	}
	// A refusal says that the holder cannot be made the leader for now, or that a claim has failed. A holder that leads
	// tries again, because no other member would.
	mayTry := !addr.isRefused(holder) || holder.Member.ID == p.Leader
	return addr.Vacant && holder.canLead() && holder.canWrite() && !holder.Drained && mayTry
}

// awaitsCheckOfHAProxy reports whether the member's first checks are still running, and none has seen HAProxy yet.
func (c Candidate) awaitsCheckOfHAProxy() bool {
	hasSeenHAProxy := func(check fsm.Check) bool { return check.Known && check.Service != nil }
	return c.Report != nil && c.Report.Health == fsm.HealthUnknown &&
		!slices.ContainsFunc(c.Report.Checks, hasSeenHAProxy)
}

// isHAProxyDown reports whether the member's HAProxy has ended or hangs. An HAProxy that only fails the request for
// the check's URL may still serve clients.
func (c Candidate) isHAProxyDown() bool {
	service := c.reportedService()
	failsOnlyURL := func(check fsm.Check) bool { return check.Cause == fsm.CauseDataPath }
	return service != nil && service.Dead && !slices.ContainsFunc(c.Report.Checks, failsOnlyURL)
}

// isRefusedForHolder reports whether the cloud no longer has the address assigned to its holder, and refuses to assign
// it back.
func (a Address) isRefusedForHolder() bool {
	_, refused := a.Refused[a.Holder]
	return a.Away && refused
}

// boolToInt returns 1 for true and 0 for false, for counting and for sorting by a condition.
func boolToInt(value bool) int {
	if value {
		return 1
	}
	return 0
}
