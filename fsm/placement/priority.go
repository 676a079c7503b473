package placement

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// dampingFaults is how many faults within fsm.FaultWindow make a member damped.
const dampingFaults = 2

// isEligible reports whether c can be given the address.
func isEligible(c Candidate) bool {
	ok, _ := Eligible(c)
	return ok
}

// Eligible reports whether c can be given the address, and if not, the first reason against it.
func Eligible(c Candidate) (bool, fsm.Reason) {
	why := fsm.Reason{Member: c.displayName()}
	switch {
	case c.Member.Role != fsm.RoleBalancer:
		why.Code = fsm.ReasonWitness
	case c.Drained:
		why.Code = fsm.ReasonDrained
	case c.Report.Stops():
		why.Code, why.Detail = fsm.ReasonStopping, c.Report.State.String()
	case !c.Reachable && !c.Stopped:
		why.Code = fsm.ReasonUnreachable
	case c.PortsClosed:
		why.Code = fsm.ReasonPortsClosed
	case !c.Reachable:
		why.Code = fsm.ReasonStopped
	case !c.hasJoined():
		why.Code = fsm.ReasonNotVoter
	case !c.CaughtUp:
		why.Code = fsm.ReasonLagging
	case c.Report == nil:
		why.Code = fsm.ReasonNoReport
	case c.Report.Health == fsm.HealthFault: //lab:fault
		why.Code, why.Detail, why.CheckCause = fsm.ReasonFault, c.Report.DescribeFaults(), c.Report.WorstCheck().Cause
	case c.Report.Health != fsm.HealthOK && c.Report.Health != fsm.HealthDegraded: //lab:unknown-health
		why.Code = fsm.ReasonHealthUnknown
	case c.Report.ClaimFault != "" && !c.Report.CanHold:
		why.Code, why.Detail = fsm.ReasonClaimFault, c.Report.ClaimFact()
	default:
		why.Code = fsm.ReasonEligible
	}
	return why.Code == fsm.ReasonEligible, why
}

// compareRank returns a positive number if a ranks above b: by effective priority, then by the higher
// address (host, then port, compared as numbers like the addresses of RFC 9568 section 6.4.3; IPv6
// above IPv4), then by the higher ID. Candidates with distinct IDs never rank equal.
func compareRank(a, b Candidate) int {
	return cmp.Or(
		cmp.Compare(a.effectivePriority(), b.effectivePriority()),
		a.parseAddress().Compare(b.parseAddress()),
		cmp.Compare(a.Member.ID, b.Member.ID),
	)
}

// compareBestFirst is the comparison function that sorts candidates from the highest rank to the lowest.
func compareBestFirst(a, b Candidate) int { return compareRank(b, a) }

// effectivePriority returns the effective priority, or 0 without a report.
func (c Candidate) effectivePriority() int {
	if c.Report == nil {
		return 0
	}
	return c.Report.Priority
}

// Damped reports whether c has failed so often recently that it gets the address only if no other
// member can have it.
func (c Candidate) Damped() bool { return len(c.Faults) >= dampingFaults }

// DampedUntil returns when the damping of c ends. c must be damped.
func (c Candidate) DampedUntil() time.Time {
	return c.Faults[len(c.Faults)-dampingFaults].Add(fsm.FaultWindow)
}

// canWrite reports whether c can write to the cloud, by its last report.
func (c Candidate) canWrite() bool {
	return c.Report != nil && c.Report.ClaimFault == "" && !c.Report.State.IsEnding()
}

// priorityPenalty returns by how much c's checks lower its priority. It is negative if they raise it.
func (c Candidate) priorityPenalty() int { return c.Member.Priority - c.effectivePriority() }

// parseAddress returns the member's address. An invalid address gives the zero AddrPort, which ranks lowest.
func (c Candidate) parseAddress() netip.AddrPort {
	a, _ := netip.ParseAddrPort(c.Member.Address)
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// displayName returns the member's name, or its ID if it has no name.
func (c Candidate) displayName() string { return cmp.Or(c.Member.Name, c.Member.ID) }
