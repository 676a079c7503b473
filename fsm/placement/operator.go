package placement

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/buoy-lb/buoy/fsm"
)

// Overruled returns the ID of the member that the priorities would choose for a, if only an operator's pin keeps a at its
// holder. Otherwise it returns "". A transfer to that member ends the pin.
func (d Decision) Overruled(a Address) string {
	holder, known := d.findMember(a.Holder)
	if !known || a.Pinned != a.Holder {
		return ""
	}
	p := newPlacer(d.View, d.now)
	for _, c := range p.rankTargets(a) {
		isDoubtful := c.Damped() || c.Report.HasNoServer() || a.isRefused(c) || p.mightBeUnreachable(a, c)
		if !isDoubtful && p.outranksHolder(c, holder) {
			return c.Member.ID
		}
	}
	return ""
}

// ChooseTarget returns the member to which an operator's transfer moves the address a. That is the member with the ID want
// or, if want is empty, the best member besides the holder. If the transfer is not possible, id is empty and why gives the
// reason.
func (d Decision) ChooseTarget(a Address, want string) (id string, why fsm.Reason) {
	p := newPlacer(d.View, d.now)
	if want == "" {
		targets := p.rankTargets(a)
		if len(targets) == 0 {
			return "", fsm.Reason{Code: fsm.ReasonNoOther}
		}
		want = targets[0].Member.ID
	}
	c, known := p.findMember(want)
	ok, why := Eligible(c)
	switch {
	case !known:
		return "", fsm.Reason{Code: fsm.ReasonUnknownMember, Detail: strconv.Quote(want)}
	case want == a.Holder && !a.Away:
		return "", fsm.Reason{Code: fsm.ReasonAlreadyHolds, Member: c.displayName()}
	case !ok:
		return "", why
	case p.isFull(a, c):
		return "", fsm.Reason{Code: fsm.ReasonFull, Member: c.displayName()}
	}
	if why, refused := p.refuseUnreachable(a, c); refused && d.servesClients(a) {
		return "", why
	}
	return want, fsm.Reason{Code: fsm.ReasonRequested, Member: c.displayName()}
}

// servesClients reports whether nothing suggests that the clients of a fail at its holder. Otherwise the status may recommend a
// transfer to a member that only seems unreachable, and the operator decides.
func (d Decision) servesClients(a Address) bool {
	hasErrors := slices.ContainsFunc(d.Verdicts, func(v Verdict) bool { return v.Holder == a.Holder && v.ClientsGetErrors() })
	mayBeCutOff := slices.ContainsFunc(d.Addresses, func(each Address) bool {
		return each.Holder == a.Holder && (each.Reach.CutOff != "" || each.Reach.Suspected != "")
	})
	return !hasErrors && !mayBeCutOff
}

// RefuseDrain returns why the member id should not be drained: it holds an address that would go to a balancer that clients
// do not reach.
func (d Decision) RefuseDrain(id string) (why fsm.Reason, refused bool) {
	p := newPlacer(d.View, d.now)
	for _, a := range d.Addresses {
		targets := p.rankTargets(a)
		if a.Holder == id && len(targets) > 0 {
			if why, refused := p.refuseUnreachable(a, targets[0]); refused {
				return why, true
			}
		}
	}
	return fsm.Reason{}, false
}

// refuseUnreachable returns why an operator may not move a to c. The move is refused if clients would not reach c but would
// reach another balancer, which may be the holder.
func (p *placer) refuseUnreachable(a Address, c Candidate) (why fsm.Reason, refused bool) {
	isMoreReachable := func(other Candidate) bool {
		isCutOff := other.Member.ID == a.Holder && a.Reach.CutOff != ""
		return isEligible(other) && !isCutOff && p.countUnreachable(a, other) < p.countUnreachable(a, c)
	}
	if !slices.ContainsFunc(p.Members, isMoreReachable) {
		return fsm.Reason{}, false
	}
	for _, each := range p.addressesMovingWith(a) {
		if cause := each.Reach.Standings[c.Member.ID].Unreachable; cause != "" {
			return fsm.Reason{Code: fsm.ReasonPubliclyUnreachable, Member: c.displayName(), Detail: cause}, true
		}
	}
	return fsm.Reason{}, false
}

// EndRefusals returns the commands that must be logged before a transfer of ip, so that no earlier refusal counts any more. The
// zero ip means all addresses.
func (d Decision) EndRefusals(ip netip.Addr) (entries []fsm.Command) {
	for _, a := range d.Addresses {
		for id := range a.Refused {
			if a.IP == ip || !ip.IsValid() {
				entries = append(entries, fsm.Command{Refusal: &fsm.Refusal{IP: a.IP, Member: id}})
			}
		}
	}
	return entries
}
