package fsm

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// Reach says whether the clients of one floating IP reach its holder, and whether they would reach the other balancers.
// cluster/outside/DESIGN.md has the rules, and the needless move that each rule prevents.
type Reach struct {
	// CutOff says why clients do not reach the holder; it is empty if they do, as far as is known.
	CutOff string
	// MoveMayHelp says that the address is cut off, and that another balancer is worth a try. TrialFailed says that it is
	// cut off although it was just moved for that reason.
	MoveMayHelp, TrialFailed bool
	// Suspected says which probes of the holder are lost, if the holder cannot see whether clients still arrive.
	Suspected string
	// Standings has the eligible balancers that watch the way of clients, by ID.
	Standings map[string]Standing
	// Proofs are what the log should say about this address. A Proof without a Member is to be deleted.
	Proofs []Proof
	// Enforced is false while an eligible balancer does not watch. Then the status shows the Reach, and nothing moves or
	// ranks by it: a leader of an older build would move the address back.
	Enforced bool
}

// CutOffAndMoving is the CutOff of an address that is on its way from a holder that clients do not reach. The address stays
// cut off until its new holder has been judged, so that no alert ends in the middle of the move.
const CutOffAndMoving = "it is moving to another balancer for that reason"

// Standing is how one balancer looks to the clients of one floating IP.
type Standing struct {
	// Unreachable says why clients would not reach the balancer; it is empty if nothing speaks against that.
	Unreachable string
	// ByKernel says that the balancer's own kernel has found that fault, and not the probes.
	ByKernel bool
	// Lossy says where the balancer loses probes that another balancer does not lose.
	Lossy string
	// Answers says that probes of the balancer get good answers.
	Answers bool
	// Doubtful says that the balancer may be about to turn out unreachable, or has only just recovered. Its fault may be
	// the same as the holder's.
	Doubtful bool
	// MayNotPreempt says that the balancer must not take the address from an eligible holder that clients reach.
	MayNotPreempt bool
}

// JudgeReach returns v with the Reach of each address. It is pure. Place, Choose and the status use the result.
func JudgeReach(v View, now time.Time) View {
	enforced := !slices.ContainsFunc(v.Members, func(c Candidate) bool { return eligible(c) && !c.watchesOutside() })
	v.Addresses = slices.Clone(v.Addresses)
	for i, a := range v.Addresses {
		j := reachJudge{View: v, address: a, trial: a.LastMove, now: now}
		if first := v.Addresses[0].LastMove; !v.Spread && first.Code.isForReach() { // The others only follow the first.
			j.trial = first
		}
		r := Reach{Standings: map[string]Standing{}, Enforced: enforced}
		for _, c := range v.Members {
			if eligible(c) && c.watchesOutside() {
				r.Standings[c.Member.ID] = j.standingOf(c)
			}
		}
		// If the address is not at a holder that works, other rules are responsible. But an address that is away because of
		// an open order must not lose the reason for that order.
		if holder, _ := v.member(a.Holder); eligible(holder) && !a.Moving && (!a.Away || a.Ordered != "") {
			j.judgeHolder(&r, holder)
		} else {
			r.Proofs = j.proofsNotLost()
		}
		if a.Moving && a.LastMove.Next.isForReach() {
			r.CutOff = CutOffAndMoving
		}
		v.Addresses[i].Reach = r
	}
	return v
}

// reachJudge finds the Reach of one address.
type reachJudge struct {
	View
	address Address
	trial   LastMove // of the address, or of the one that it follows
	now     time.Time
}

// standingOf returns how the balancer c looks to the clients.
func (j reachJudge) standingOf(c Candidate) Standing {
	fault := c.outside().kernelFault(j.address.IP)
	s := Standing{Unreachable: j.ownKernelFault(c), Doubtful: fault.Cause != ""}
	s.ByKernel, s.MayNotPreempt = s.Unreachable != "", s.Doubtful && j.someKernelLacksNothing()
	for _, port := range c.outside().Ports {
		j.addPort(&s, c, port)
	}
	// The probes that made the address leave c cannot be made of a standby, so nothing shows that c has recovered.
	if j.trial.Code == ReasonAddressSilent && j.trial.From == c.label() {
		s.MayNotPreempt = true
	}
	return s
}

// addPort adds to s what the probes of one port of c show.
func (j reachJudge) addPort(s *Standing, c Candidate, port uint16) {
	if j.tally(c, ProbeFloatingIP, port).good { // That is the way of clients, so it outweighs the machine's own address.
		s.Answers = true
		return
	}
	at := netip.AddrPortFrom(c.outside().PublicAddress(j.address.IP), port)
	if !at.IsValid() {
		return
	}
	t := j.tally(c, ProbePublicAddress, port)
	if t.good {
		s.Answers = true
		return
	}
	isSteady := func(other Candidate) bool { return j.tally(other, ProbePublicAddress, port).steady }
	if t.bad && slices.ContainsFunc(j.Members, isSteady) {
		s.Lossy = cmp.Or(s.Lossy, at.String())
	}
	if _, proven := j.proofOf(ProbePublicAddress, port); proven {
		s.MayNotPreempt = true
		s.Doubtful = s.Doubtful || t.bad || !t.reported || j.ownAPIResult(c) == ProbeSilent
		if t.lost() && !j.tally(c, ProbeFloatingIP, port).answers {
			s.Unreachable = cmp.Or(s.Unreachable, "no member gets an answer from "+at.String())
		}
	}
	if t.reported && j.trial.Code == ReasonCutOff && j.trial.From == c.label() {
		s.MayNotPreempt = true
	}
}

// ownKernelFault returns what the kernel of c has lacked for some time, if another balancer lacks nothing. A fault that all
// balancers share may be how their network is meant to be.
func (j reachJudge) ownKernelFault(c Candidate) string {
	if fault := c.outside().kernelFault(j.address.IP); fault.Lasting && j.someKernelLacksNothing() {
		return fault.Cause
	}
	return ""
}

func (j reachJudge) someKernelLacksNothing() bool {
	return slices.ContainsFunc(j.Members, func(c Candidate) bool {
		return c.Member.Role == RoleBalancer && c.watchesOutside() && c.outside().kernelFault(j.address.IP).Cause == ""
	})
}

// standing returns the Standing of the member id, as far as it may move or rank anything.
func (r Reach) standing(id string) Standing {
	if !r.Enforced {
		return Standing{}
	}
	return r.Standings[id]
}

// CutOff reports whether the public side of the member id is broken. Its way to the cloud's API is then likely to be broken
// too.
func (v View) CutOff(id string) bool {
	return slices.ContainsFunc(v.Addresses, func(a Address) bool {
		return a.Reach.standing(id).Unreachable != "" || a.Holder == id && !a.Moving && a.Reach.Enforced && a.Reach.CutOff != ""
	})
}
