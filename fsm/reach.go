package fsm

import (
	"slices"
	"time"
)

// Reach says whether the clients of one floating IP reach its holder, and whether they would reach the other balancers.
// cluster/outside/DESIGN.md has the rules, and the needless move that each rule prevents.
type Reach struct {
	// CutOff says why clients do not reach the holder; it is empty if they do, as far as is known.
	CutOff string
	// MoveMayHelp says that the address is cut off, and that another balancer is worth a try.
	MoveMayHelp bool
	// Standings has the eligible balancers that watch the way of clients, by ID.
	Standings map[string]Standing
	// Enforced is false while an eligible balancer does not watch. Then the status shows the Reach, and nothing moves or
	// ranks by it: a leader of an older build would move the address back.
	Enforced bool
}

// Standing is how one balancer looks to the clients of one floating IP.
type Standing struct {
	// Unreachable says why clients would not reach the balancer; it is empty if nothing speaks against that.
	Unreachable string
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
		j := reachJudge{View: v, address: a, now: now}
		r := Reach{Standings: map[string]Standing{}, Enforced: enforced}
		for _, c := range v.Members {
			if eligible(c) && c.watchesOutside() {
				r.Standings[c.Member.ID] = j.standingOf(c)
			}
		}
		// If the address is not at a holder that works, other rules are responsible.
		if holder, _ := v.member(a.Holder); eligible(holder) && !a.Moving && !a.Away {
			j.judgeHolder(&r, holder)
		}
		v.Addresses[i].Reach = r
	}
	return v
}

// reachJudge finds the Reach of one address.
type reachJudge struct {
	View
	address Address
	now     time.Time
}

func (j reachJudge) standingOf(c Candidate) Standing {
	fault := c.outside().kernelFault(j.address.IP)
	return Standing{
		Unreachable: j.ownKernelFault(c), Doubtful: fault.Cause != "", MayNotPreempt: fault.Cause != "" && j.someKernelLacksNothing(),
	}
}

// judgeHolder sets in r whether the address is cut off at its eligible holder.
func (j reachJudge) judgeHolder(r *Reach, holder Candidate) {
	if fault := j.ownKernelFault(holder); fault != "" {
		r.CutOff, r.MoveMayHelp = fault, true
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
		return a.Reach.standing(id).Unreachable != "" || a.Holder == id && a.Reach.Enforced && a.Reach.CutOff != ""
	})
}
