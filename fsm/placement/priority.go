package placement

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// dampingFaults is the number of failovers away from a member, within fsm.FaultWindow, after which the member is
// damped: it may not preempt, and a failover prefers other standbys to it.
const dampingFaults = 2

// isEligible reports whether candidate may be given an address.
// Eligible lists the requirements, and also returns the reason.
func isEligible(candidate Candidate) bool {
	ok, _ := Eligible(candidate)
	return ok
}

// Eligible reports whether candidate may be given an address. It must be a balancer that has joined the cluster,
// answers the leader, has an up-to-date Raft log, and is not drained or stopping. Its health checks must have run
// without putting it in FAULT, and it must be able to ask the cloud for the address, itself or through another member.
// Otherwise the Reason names the first requirement that it fails.
func Eligible(candidate Candidate) (bool, fsm.Reason) {
	why := fsm.Reason{Member: candidate.displayName()}
	switch {
	case candidate.Member.Role != fsm.RoleBalancer:
		why.Code = fsm.ReasonWitness
	case candidate.Drained:
		why.Code = fsm.ReasonDrained
	case candidate.Report.Stops():
		why.Code, why.Detail = fsm.ReasonStopping, candidate.Report.State.String()
	case !candidate.Reachable && !candidate.Stopped:
		why.Code = fsm.ReasonUnreachable
	case candidate.PortsClosed:
		why.Code = fsm.ReasonPortsClosed
	case !candidate.Reachable:
		why.Code = fsm.ReasonStopped
	case !candidate.hasJoined():
		why.Code = fsm.ReasonNotVoter
	case !candidate.CaughtUp:
		why.Code = fsm.ReasonLagging
	case candidate.Report == nil:
		why.Code = fsm.ReasonNoReport
	case candidate.Report.Health == fsm.HealthFault: //lab:fault
		why.Code = fsm.ReasonFault
		why.Detail, why.CheckCause = candidate.Report.DescribeFaults(), candidate.Report.WorstCheck().Cause
	case candidate.Report.Health != fsm.HealthOK && candidate.Report.Health != fsm.HealthDegraded: //lab:unknown-health
		why.Code = fsm.ReasonHealthUnknown
	case candidate.Report.ClaimFault != "" && !candidate.Report.CanHold:
		why.Code, why.Detail = fsm.ReasonClaimFault, candidate.Report.ClaimFact()
	default:
		why.Code = fsm.ReasonEligible
	}
	return why.Code == fsm.ReasonEligible, why
}

// compareRank returns a positive number if first ranks above second, and a negative number if it ranks below. The
// higher effective priority wins. As in VRRP (RFC 9568 section 6.4.3), the higher IP address breaks a tie, with IPv6
// above IPv4. The port and the member ID break any remaining tie, so two different members never rank equal.
func compareRank(first, second Candidate) int {
	return cmp.Or(
		cmp.Compare(first.effectivePriority(), second.effectivePriority()),
		first.parseAddress().Compare(second.parseAddress()),
		cmp.Compare(first.Member.ID, second.Member.ID),
	)
}

// compareBestFirst is compareRank reversed, for sorting members from the highest rank to the lowest.
func compareBestFirst(first, second Candidate) int { return compareRank(second, first) }

// effectivePriority returns the member's priority after the weights of its health checks have been applied, or 0 if the
// member has not reported yet.
func (c Candidate) effectivePriority() int {
	if c.Report == nil {
		return 0
	}
	return c.Report.Priority
}

// Damped reports whether the member's faults have caused at least two failovers within fsm.FaultWindow. A damped member
// does not preempt, and in a failover it ranks behind members that would serve clients equally well.
func (c Candidate) Damped() bool { return len(c.Faults) >= dampingFaults }

// DampedUntil returns when the member stops being damped, provided that it has no further fault. It panics unless
// Damped is true.
func (c Candidate) DampedUntil() time.Time {
	return c.Faults[len(c.Faults)-dampingFaults].Add(fsm.FaultWindow)
}

// canWrite reports whether the member could move an address through the cloud's API: its last report names no problem
// with that, and its daemon is not about to exit.
func (c Candidate) canWrite() bool {
	return c.Report != nil && c.Report.ClaimFault == "" && !c.Report.State.IsEnding()
}

// priorityPenalty returns by how much the weights of the member's health checks lower its configured priority. It is
// negative if they raise the priority.
func (c Candidate) priorityPenalty() int { return c.Member.Priority - c.effectivePriority() }

// sumWeights returns what the member's health checks now add to its priority. Unlike the effective priority, the sum is
// not limited to a range, so it shows a further failed check even on a member whose priority has already dropped to 1.
func (c Candidate) sumWeights() (sum int) {
	for _, check := range c.Report.Checks {
		sum += check.Weight
	}
	return sum
}

// parseAddress returns the IP address and port of the member's daemon, which break ties between equal priorities. An
// invalid address yields the zero AddrPort, which ranks lowest.
func (c Candidate) parseAddress() netip.AddrPort {
	addrPort, _ := netip.ParseAddrPort(c.Member.Address)
	return netip.AddrPortFrom(addrPort.Addr().Unmap(), addrPort.Port())
}

// displayName returns the member's name, or its ID if it has no name.
func (c Candidate) displayName() string { return cmp.Or(c.Member.Name, c.Member.ID) }
