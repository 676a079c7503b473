package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file says what placement does with an address whose clients fail, apart from what blocks every move.

// overdueMoveThreshold is how long a move may take before an operator is told how to make it by hand. It is shorter
// than the wait before the alert about an outage, because a request to the cloud may hang for longer without an error.
const overdueMoveThreshold = 5 * time.Second

// moveEffect says what a move would do for the clients.
type moveEffect int

const (
	moveHelps     moveEffect = iota
	moveIsTrial              // the fault may well follow the address
	moveIsUseless            // the standbys have the same fault, or a worse one
)

// course is what happens to an address if nothing blocks a move.
type course struct {
	effect moveEffect
	// reason says why the address stays. promise says when it moves, and is true only if nothing blocks the move.
	reason, promise string
	// needsTransfer says that the address stays for now unless an operator moves it. target is then the member to which
	// placement would move it; "" means the best standby.
	needsTransfer bool
	target        string
	// isOverdue says that buoy has tried to move the address for a while.
	isOverdue bool
	// repair, unless empty, replaces the remedy for the holder. prevention says how to avoid the next such outage.
	repair, prevention remedy.Advice
}

// findCourse returns what happens to ip, whose clients fail as f says.
func (o *outage) findCourse(f view.Finding, ip view.Address, way escape) course {
	facts := o.OfAddress(ip.IP)
	holder, _ := o.Member(ip.Holder)
	isOtherReached := slices.ContainsFunc(o.Members, func(m view.Member) bool {
		return m.Eligible && m.ID != holder.ID && m.PublicFault == ""
	})
	useless := func(reason string) course { return course{effect: moveIsUseless, reason: reason} }
	switch {
	case f.Code == view.Unheld:
		return course{promise: "buoy is trying to claim it", isOverdue: way.isOverdue}
	case facts.MayHaveMoved:
		return course{isOverdue: true} // The finding says so itself.
	case ip.Moving != nil:
		return course{promise: way.describeMove(), isOverdue: way.isOverdue}
	case f.Health != view.HealthDegraded:
		return o.findCourseInDoubt(f, ip, way)
	case o.lacksCarrier(ip) && o.Next != nil && (!facts.reach.MoveMayHelp || !o.hasStandbyWithAllCarriers(holder)):
		return useless("No other balancer has a carrier on all interfaces, so the addresses stay")
	case ip.Wait != nil && ip.Wait.Until != nil:
		return o.findCourseOfWait(ip, ip.Wait.Member)
	case f.IsAboutAll:
		return useless("A move would not help")
	case o.Raft.Leader == "", !way.hasEligibleStandby, way.standby.Drain != nil && way.repair.Text == "":
		return course{} // The escape says what is missing.
	case ip.CutOff != "" && !isOtherReached:
		return useless("The other balancers are unreachable too")
	case ip.CutOff != "" && !facts.reach.MoveMayHelp:
		const reason = "The fault seems to be upstream, so the address stays"
		return course{effect: moveIsTrial, reason: reason, needsTransfer: true, repair: adviceOnBlockedAddress}
	case f.ConcernsClientErrors() && facts.Verdict.Alternative != "":
		return o.findCourseToAlternative(ip, holder)
	case f.ConcernsClientErrors() && !facts.Verdict.Dead:
		return useless("So far, no other balancer is known to do better")
	case ip.Wait != nil:
		return o.findCourseOfWait(ip, "")
	case way.poorStandbys != "" && !way.cannotWrite:
		return useless(way.poorStandbys)
	}
	return course{promise: way.describeMove(), isOverdue: way.isOverdue}
}

// findCourseOfWait returns the course of ip, which waits for a move to target.
func (o *outage) findCourseOfWait(ip view.Address, target string) course {
	plan := course{promise: o.DescribeWait(ip), needsTransfer: true, target: target}
	if ip.Wait.Code == fsm.ReasonFailedTrial || ip.Wait.Code == fsm.ReasonPoorTarget {
		plan.effect = moveIsTrial
	}
	return plan
}

// findCourseInDoubt returns the course of ip if the warning f only suggests that its clients fail.
func (o *outage) findCourseInDoubt(f view.Finding, ip view.Address, way escape) course {
	switch {
	case f.Code == view.FailedCheck && (way.standby.ID == "" || way.repair.Text != ""):
		return course{effect: moveIsUseless} // The standbys' findings about the same fault must merge with f.
	case ip.Wait != nil && ip.Wait.Until != nil:
		return o.findCourseOfWait(ip, ip.Wait.Member)
	case f.Code == view.Stalls, f.Code == view.FailedCheck:
		return course{promise: "buoy moves the address only if that lasts", needsTransfer: true}
	}
	return course{promise: "The address stays while that is not known", needsTransfer: true}
}

// findCourseToAlternative returns the course of ip if a standby could serve the requests that fail on holder.
func (o *outage) findCourseToAlternative(ip view.Address, holder view.Member) course {
	v := o.OfAddress(ip.IP).Verdict
	// A check that only warns leaves the move to the priorities. Any other check moves the address when no server is
	// left.
	onlyWarns := func(c fsm.Check) bool { return c.AllServersDown && c.Warn }
	aboutToMove := v.NoServer && !slices.ContainsFunc(o.OfMember(holder.ID).Report.Checks, onlyWarns)
	plan := course{needsTransfer: true, target: v.Alternative}
	switch code := v.Reason.Code; {
	case code == fsm.ReasonLacks, code == fsm.ReasonMayNotBeReached:
		return course{effect: moveIsUseless, reason: fmt.Sprintf("%s. The address therefore stays", v.Reason)}
	case code == fsm.ReasonExcused:
		plan.reason = o.Capitalize(v.Reason.String())
	case code == fsm.ReasonMayNotHelp && v.Outranks:
		plan.effect, plan.reason = moveIsTrial, o.Capitalize(v.Reason.String())
	case aboutToMove, v.Outranks:
		return course{promise: "The address is about to move to " + v.Alternative, target: v.Alternative}
	default:
		const format = "%s could serve these requests, but %s still has the higher priority"
		plan.reason = fmt.Sprintf(format, v.Alternative, holder.ID)
		setting := o.adviseOnPriority(holder, v.Reason.Rank)
		plan.prevention = remedy.Advise("to fail over automatically next time, %s", setting)
	}
	return plan
}

// adviseOnPriority returns which setting would let a standby of this rank take over when a backend fails on the holder.
func (s *Facts) adviseOnPriority(holder view.Member, rank int) string {
	if holder.Priority == fsm.OwnerPriority {
		return "give " + holder.ID + " a priority below 255"
	}
	report := s.OfMember(holder.ID).Report
	check, basePriority := "of HAProxy", report.Priority
	i := slices.IndexFunc(report.Checks, func(c fsm.Check) bool { return c.Warn && (c.AllServersDown || !c.OK) })
	if i >= 0 { // The holder has lowered its own priority.
		lowering := report.Checks[i]
		check = lowering.Name
		basePriority -= cmp.Or(cmp.Or(report.Service, &fsm.Service{}).SoftWeight, lowering.Weight)
	}
	needed := max(min(rank-basePriority-1, -1), -fsm.MaxPriority+1)
	return fmt.Sprintf("set soft_weight: %d in the check %s on %s", needed, check, holder.ID)
}

// listShortcuts returns how an operator can bring about the move that nothing blocks, and that buoy has not made yet.
func (o *outage) listShortcuts(way escape, plan course, transfer remedy.Command) []remedy.Advice {
	switch {
	case transfer != "":
		where := cmp.Or(plan.target, way.standby.ID, o.Raft.Leader)
		return []remedy.Advice{remedy.Advise("move the address. Run on %s: %s", where, transfer)}
	case plan.isOverdue && way.byHand.Text != "":
		return []remedy.Advice{way.byHand}
	case plan.isOverdue:
		return []remedy.Advice{remedy.Advise("find what delays the move, on %s: %s", o.Raft.Leader, commandLog)}
	}
	return nil
}

// formatTransferCommand returns the command that moves ip to target, or to the best member if target is "". Unless the
// addresses are spread, one command moves all.
func (s *Facts) formatTransferCommand(ip view.Address, target string) remedy.Command {
	if s.Spread {
		return s.FormatTransferCommand(ip, target)
	}
	return view.Status{}.FormatTransferCommand(ip, target)
}
