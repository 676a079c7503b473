package placement

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// Reach says whether the clients of one floating IP reach its holder, and whether they would reach the other balancers.
// cluster/outside/DESIGN.md has the rules, and the harm that each rule prevents.
type Reach struct {
	// CutOff says why clients do not reach the holder; it is empty if they do, as far as is known.
	CutOff string
	// MoveMayHelp says that the address is cut off, and that a move to another balancer may help.
	MoveMayHelp bool
	// Unanswered says that probes of the holder were lost, and that neither an answer nor a client has come since.
	Unanswered bool
	// Suspected says which probes of the holder are lost, if it is not clear whether clients still arrive.
	Suspected string
	// Standings holds a Standing, by member ID, for each eligible balancer that watches the network path of clients.
	Standings map[string]Standing
	// Proofs are what the log should say about this address. A Proof without a Member is to be deleted.
	Proofs []fsm.Proof
}

// CutOffAndMoving is the CutOff of an address that is on its way from a holder that clients do not reach. The address stays
// cut off until its new holder has been judged, so that no alert ends in the middle of the move.
const CutOffAndMoving = "it is moving to another balancer for that reason"

// CutOffAndMoved is the CutOff of such an address right after the move. It says nothing against the new holder.
const CutOffAndMoved = "it has not answered since it was moved there"

// Standing says whether the clients of one floating IP would reach one balancer.
type Standing struct {
	// Unreachable says why clients would not reach the balancer. It is empty if no fault is known.
	Unreachable string
	// ByKernel says that the cause in Unreachable comes from the balancer's own kernel, and is certain. ByRoute says
	// that it is a new route, which only seems not to work.
	ByKernel, ByRoute bool
	// Lossy is the address and port at which probes of this balancer get lost, while probes of another balancer do not.
	Lossy string
	// Answers says that probes of the balancer get good answers.
	Answers bool
	// LosesSome says that probes get answers, but not steadily: the balancer loses some, or has only just recovered.
	LosesSome bool
	// Inconclusive says that the balancer may be about to turn out unreachable. Its fault may be the same as the holder's.
	Inconclusive bool
	// MayNotPreempt says that the balancer must not take the address by its rank.
	MayNotPreempt bool
}

// judgeReach returns v with the Reach of each address.
func judgeReach(v View, now time.Time) View {
	v.Addresses = slices.Clone(v.Addresses)
	index := newProbeIndex(v)
	for i, a := range v.Addresses {
		e := &reachEvaluator{View: v, index: index, proofs: index.proofs[a.IP], address: a, lastMove: a.LastMove, now: now}
		first := v.Addresses[0].LastMove
		if !v.Spread && first.Code.IsReachabilityFault() { // The other addresses only follow the first address.
			e.lastMove = first
		}
		v.Addresses[i].Reach = e.evaluate()
	}
	return v
}

// evaluate returns the Reach of the address.
func (e *reachEvaluator) evaluate() Reach {
	a, r := e.address, Reach{Standings: map[string]Standing{}}
	for _, c := range e.Members {
		if isProbed(c) && c.watchesOutside() {
			r.Standings[c.Member.ID] = e.evaluateStanding(c)
		}
	}
	holder, _ := e.findMember(a.Holder)
	// An address that is away because of an open order is evaluated too, or the reason for the order would disappear.
	isAway := a.Away && (a.Ordered == "" || a.Ordered == a.Holder)
	switch {
	case a.Moving:
		r.Proofs = e.proofsWithLostCleared()
		if a.LastMove.Next.IsReachabilityFault() {
			r.CutOff = CutOffAndMoving
		}
	case isAway:
		r.Proofs = e.proofsWithLostCleared()
	case isProbed(holder):
		e.evaluateHolder(&r, holder)
	default: // The proofs stay as they are, because a restart does not show that probes work again.
		r.Proofs = slices.Clone(e.proofs)
		r.CutOff = e.lastingKernelFault(holder)
		r.Unanswered = slices.ContainsFunc(r.Proofs, func(p fsm.Proof) bool { return p.Lost })
	}
	if a.Away && !a.Moving && r.CutOff == "" { // The repair of a drift must not bring the address back into a known fault.
		r.CutOff = e.knownFaultOfHolder(r.Standings[a.Holder])
		r.MoveMayHelp = r.CutOff != ""
	}
	return r
}

// knownFaultOfHolder returns why clients would not reach the holder of an address that is away, or "" if nothing says so.
func (e *reachEvaluator) knownFaultOfHolder(standing Standing) string {
	a := e.address
	wasCutOff := slices.ContainsFunc(e.Doubts, func(d fsm.Doubt) bool {
		return d.IP == a.IP && d.Failure.Symptom == fsm.SymptomSilence && d.Member == a.Holder
	})
	// At AWS nobody can probe the holder now. A move to a stranger looks like a cut-off at first, but a move to a member does not.
	if wasCutOff && a.FoundAt != "" && !standing.Answers {
		return cmp.Or(standing.Unreachable, "no answer before the address was moved away")
	}
	return standing.Unreachable
}

// isProbed reports whether the probes of c count.
func isProbed(c Candidate) bool {
	ok, why := Eligible(c)
	return ok || (why.Code == fsm.ReasonFault && c.Report.AcceptsClients())
}

// reachEvaluator finds the Reach of one address.
type reachEvaluator struct {
	View
	index    *probeIndex
	proofs   []fsm.Proof // the logged proofs of the address
	address  Address
	lastMove fsm.LastMove // the last move of the address, or of the first address if this address follows it
	now      time.Time
}

// evaluateStanding returns whether the clients of the address would reach the balancer c.
func (e *reachEvaluator) evaluateStanding(c Candidate) Standing {
	fault := c.outsideReport().FindKernelFault(e.address.IP)
	s := Standing{Unreachable: e.lastingKernelFault(c), Inconclusive: fault.Cause != ""}
	s.ByKernel, s.ByRoute = s.Unreachable != "" && !fault.ByTraffic, s.Unreachable != "" && fault.ByTraffic
	s.MayNotPreempt = s.Inconclusive && e.hasBalancerWithoutKernelFault()
	o := c.outsideReport()
	if !o.PublicReplaced && e.index.findNetwork(c.Member.ID, e.address.IP).isFlawless { // No port would add anything else.
		s.Answers = true
		return s
	}
	for _, port := range o.Ports {
		e.addPortResults(&s, c, port)
	}
	// A balancer that does not say where to probe it may have been restarted without its public link.
	isUnlocated := !o.PublicReplaced && !o.PublicAddress(e.address.IP).IsValid()
	if isUnlocated && !s.Answers && e.hasPublicProof() { //lab:unlocated
		s.Inconclusive, s.MayNotPreempt = true, true
	}
	return s
}

// addPortResults adds to s what the probes of one port of c show.
func (e *reachEvaluator) addPortResults(s *Standing, c Candidate, port uint16) {
	s.Lossy = cmp.Or(s.Lossy, e.findLossyProbe(c, port))
	// Clients use the floating IP, so its answer counts more than any result for the machine's own address.
	if e.summarizeProbes(c, fsm.ProbeFloatingIP, port).good {
		s.Answers = true
		return
	}
	at := netip.AddrPortFrom(c.outsideReport().PublicAddress(e.address.IP), port)
	if c.outsideReport().PublicReplaced && (!at.IsValid() || e.address.Ordered == c.Member.ID) {
		// A move has taken the public address of c, or is about to. That c is not probed must not undo that move, nor must c
		// take the address back into its fault.
		s.MayNotPreempt = s.MayNotPreempt || (!at.IsValid() && e.wasCutOffAt(c))
		return
	}
	if !at.IsValid() {
		return
	}
	t := e.summarizeProbes(c, fsm.ProbePublicAddress, port)
	if t.good {
		s.Answers = true
		return
	}
	isSteady := func(other Candidate) bool { return e.summarizeProbes(other, fsm.ProbePublicAddress, port).steady }
	if t.bad && slices.ContainsFunc(e.Members, isSteady) {
		s.Lossy = cmp.Or(s.Lossy, at.String())
	}
	if _, proven := e.findProof(fsm.ProbePublicAddress, port); proven {
		s.MayNotPreempt = true
		if e.hasClientsAtOtherAddress(c) { // It only shuts out the probes.
			return
		}
		s.LosesSome = s.LosesSome || (t.bad && t.answers)
		s.Inconclusive = s.Inconclusive || t.isLost() || !t.reported || e.ownAPIResult(c) == fsm.ProbeSilent
		visits := c.outsideReport().Visits[e.address.IP]
		clientsArrive := visits.OverruleProbes() || visits == fsm.VisitsOld
		if t.isLost() && !e.summarizeProbes(c, fsm.ProbeFloatingIP, port).answers && !clientsArrive {
			s.Unreachable = cmp.Or(s.Unreachable, fmt.Sprintf("no answer on port %d", port))
		}
	}
	if t.reported && e.wasCutOffAt(c) {
		s.MayNotPreempt = true
	}
}

// hasClientsAtOtherAddress reports whether c, whose probes are lost, gets new clients at another floating IP of the same family.
func (e *reachEvaluator) hasClientsAtOtherAddress(c Candidate) bool {
	for ip, visits := range c.outsideReport().Visits {
		if ip != e.address.IP && ip.Is4() == e.address.IP.Is4() && visits.OverruleProbes() && c.Member.ID != e.address.Holder {
			return true
		}
	}
	return false
}

// wasCutOffAt reports whether the last move took the address from c because clients did not reach c.
func (e *reachEvaluator) wasCutOffAt(c Candidate) bool {
	return e.lastMove.Code == fsm.ReasonCutOff && e.lastMove.From == c.displayName()
}

// lastingKernelFault returns what the kernel of c has lacked for some time, or "" if it lacks nothing. It also returns "" if
// every balancer has a kernel fault, because their network may be meant to be that way.
func (e *reachEvaluator) lastingKernelFault(c Candidate) string {
	if fault := c.outsideReport().FindKernelFault(e.address.IP); fault.Lasting && (fault.ByTraffic || e.hasBalancerWithoutKernelFault()) {
		return fault.Cause
	}
	return ""
}

func (e *reachEvaluator) hasBalancerWithoutKernelFault() bool {
	return slices.ContainsFunc(e.Members, func(c Candidate) bool {
		return c.Member.Role == fsm.RoleBalancer && c.watchesOutside() && c.outsideReport().FindKernelFault(e.address.IP).Cause == ""
	})
}

// hasPublicProof reports whether a probe of a balancer's own address has worked.
func (e *reachEvaluator) hasPublicProof() bool {
	return slices.ContainsFunc(e.proofs, func(p fsm.Proof) bool { return p.Kind == fsm.ProbePublicAddress })
}

// CutOff reports whether the public network of the member id is broken. The member then probably cannot reach the cloud's
// API either.
func (v View) CutOff(id string) bool {
	return slices.ContainsFunc(v.Addresses, func(a Address) bool {
		cutOffAsHolder := a.Holder == id && !a.Moving && a.Reach.CutOff != ""
		return cutOffAsHolder || a.Reach.Standings[id].Unreachable != ""
	})
}
