package placement

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/buoy-lb/buoy/fsm"
)

// Overruled returns the ID of the member that would hold addr by priority, if an operator's transfer has pinned addr to another
// holder. It returns "" if the address is not pinned, or if no healthy member outranks the holder. A member that lacks a backend
// counts as healthy, because the pin will outlast its repair. A transfer to the returned member removes the pin.
func (d Decision) Overruled(addr Address) string { return newPlacer(d.View, d.now).findOverruled(addr) }

// ListOverruled returns the result of Overruled for each address, in the order of View.Addresses.
func (d Decision) ListOverruled() []string {
	p, ids := newPlacer(d.View, d.now), make([]string, len(d.Addresses))
	for i, addr := range d.Addresses {
		ids[i] = p.findOverruled(addr)
	}
	return ids
}

func (p *placer) findOverruled(addr Address) string {
	holder, known := p.findMember(addr.Holder)
	if !known || addr.Pinned != addr.Holder {
		return ""
	}
	for _, target := range p.rankTargets(addr) {
		if !target.concerns.has(damped, noServerYet, refusedByCloud, unprovenReach) && p.outranksHolder(target.Candidate, holder) {
			return target.Member.ID
		}
	}
	return ""
}

// ChooseTarget validates an operator's transfer of addr, and returns the ID of its target. want is the ID of the requested
// member, or "" for the best member other than the holder. If the transfer is not possible, id is empty and why explains the
// refusal.
func (d Decision) ChooseTarget(addr Address, want string) (id string, why fsm.Reason) {
	p := newPlacer(d.View, d.now)
	if want == "" {
		targets := p.rankTargets(addr)
		if len(targets) == 0 {
			return "", fsm.Reason{Code: fsm.ReasonNoOther}
		}
		want = targets[0].Member.ID
	}
	target, known := p.findMember(want)
	ok, why := Eligible(target)
	switch {
	case !known:
		return "", fsm.Reason{Code: fsm.ReasonUnknownMember, Detail: strconv.Quote(want)}
	case want == addr.Holder && !addr.Away:
		return "", fsm.Reason{Code: fsm.ReasonAlreadyHolds, Member: target.displayName()}
	case !ok:
		return "", why
	case p.isFull(addr, target):
		return "", fsm.Reason{Code: fsm.ReasonFull, Member: target.displayName()}
	}
	if why, refused := p.refuseUnreachable(addr, target); refused && d.servesClients(addr) {
		return "", why
	}
	return want, fsm.Reason{Code: fsm.ReasonRequested, Member: target.displayName()}
}

// servesClients reports whether the holder of addr seems to serve its clients: they get no errors, and none of its addresses
// appears unreachable. An operator's request to move the address to a member that seems unreachable is refused only in that case.
// If clients are failing already, such a move may be worth trying, and the operator decides.
func (d Decision) servesClients(addr Address) bool {
	hasErrors := slices.ContainsFunc(d.Verdicts, func(v Verdict) bool { return v.Holder == addr.Holder && v.ClientsGetErrors() })
	mayBeUnreachable := slices.ContainsFunc(d.Addresses, func(each Address) bool {
		return each.Holder == addr.Holder && (each.Reach.CutOff != "" || each.Reach.Suspected != "")
	})
	return !hasErrors && !mayBeUnreachable
}

// refuseUnreachable reports whether an operator's move of addr to target should be refused, and why. It is refused if clients
// could not reach target but could reach another balancer, which may be the current holder.
func (p *placer) refuseUnreachable(addr Address, target Candidate) (why fsm.Reason, refused bool) {
	atTarget := p.listConcerns(addr, target).find(cannotBeReached)
	isMoreReachable := func(other rankedTarget) bool {
		isCutOff := other.Member.ID == addr.Holder && addr.Reach.CutOff != ""
		return !isCutOff && other.concerns.find(cannotBeReached).weight < atTarget.weight
	}
	return atTarget.why, slices.ContainsFunc(p.rankMembers(addr, isEligible), isMoreReachable)
}

// EndRefusals returns the Raft commands that make the cluster forget every refusal by the cloud to assign ip to a member. The
// leader commits them before an operator moves the address by hand, so that an old refusal does not override the operator's
// choice. The zero ip means all addresses.
func (d Decision) EndRefusals(ip netip.Addr) (entries []fsm.Command) {
	for _, addr := range d.Addresses {
		for id := range addr.Refused {
			if addr.IP == ip || !ip.IsValid() {
				entries = append(entries, fsm.Command{Refusal: &fsm.Refusal{IP: addr.IP, Member: id}})
			}
		}
	}
	return entries
}
