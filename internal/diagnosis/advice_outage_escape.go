package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file finds all that keeps the addresses of a failing holder from a working standby, and the steps around it.

// escape is the way from a failing holder to a standby. It is the same for all addresses of that holder, so that their
// findings merge.
type escape struct {
	// standby is the member that would serve the clients soonest; zero if there is none. If it has a fault itself,
	// repair says how to end that, and effort how long it takes.
	standby view.Member
	repair  remedy.Advice
	effort  effort
	// hasEligibleStandby says that placement has a member to move to, whether that member would serve or not.
	hasEligibleStandby bool
	// poorStandbys says what is wrong with such members, if none of them would serve.
	poorStandbys string
	// obstacles has a sentence for each thing that blocks the move.
	obstacles []string
	// cannotWrite says that buoy cannot make the move even if an operator asks for it. access says how to change that.
	cannotWrite bool
	access      remedy.Advice
	// byHand says how to move the addresses without buoy. It is empty if there is no such way.
	byHand remedy.Advice
	// handOver is set if keepalived has the address, and says how to end that.
	handOver remedy.Advice
	// movingTo names the members to which buoy is moving the addresses. isOverdue says that this takes too long.
	movingTo  []string
	isOverdue bool
}

// findEscape returns the escape for the failing addresses of the member called holder.
func (o *outage) findEscape(holder string, addresses []view.Address) escape {
	way, isKnown := o.escapes[holder]
	if isKnown {
		return way
	}
	way = o.newEscape(holder, addresses)
	if o.Raft.Leader == "" {
		o.addLostQuorum(&way)
	}
	o.escapes[holder] = way
	return way
}

// newEscape returns the escape for the addresses of holder, as if there were a leader.
func (o *outage) newEscape(holder string, addresses []view.Address) (way escape) {
	first := view.Address{Holder: holder}
	if len(addresses) > 0 {
		first = addresses[0]
	}
	for _, ip := range addresses {
		if ip.Moving != nil {
			way.movingTo = addName(way.movingTo, ip.Moving.To)
			way.isOverdue = way.isOverdue || o.Time.Sub(ip.Moving.Since) >= overdueMoveThreshold
		}
	}
	working := o.addStandby(&way, first)
	if len(working) == 0 && way.standby.ID != "" {
		working = []view.Member{way.standby}
	}
	way.byHand = o.adviseOnPointing(addresses, working, o.room)
	if o.Paused != nil {
		o.addPause(&way, first)
	}
	o.addWriteFault(&way, addresses)
	return way
}

// addPause adds the pause to the obstacles.
func (o *outage) addPause(way *escape, ip view.Address) {
	sentence := "Failover is paused, so buoy does not move the address"
	if o.OfAddress(ip.IP).HeldByKeepalived {
		sentence, way.handOver = "Failover is paused, and keepalived has not moved the address", adviseOnHandOver(ip)
	}
	way.obstacles = append(way.obstacles, sentence)
}

// addLostQuorum adds the lack of a leader to the obstacles, as the first.
func (o *outage) addLostQuorum(way *escape) {
	sentence := "Without a leader, buoy cannot move the address"
	if missing := o.NameVotersMissingForQuorum(); len(missing) > 0 {
		sentence += ", and there is no quorum without " + o.nameNeededVoters(missing)
		way.access = o.joinSteps(". Then ", o.adviseOnReturn(missing), way.access)
	}
	way.cannotWrite, way.obstacles = true, slices.Insert(way.obstacles, 0, sentence)
}

// addWriteFault adds to the obstacles why buoy cannot move the addresses, if it cannot. The members' reports tell that
// only after their self-tests, and never for a fault of the cloud itself. So a failed request of the leader counts too.
func (o *outage) addWriteFault(way *escape, addresses []view.Address) {
	hasError := func(ip view.Address) bool { return o.OfAddress(ip.IP).Error != "" && !o.lacksCarrier(ip) }
	var sentence, where string
	var advice remedy.Advice
	if m, found := o.findFailingWriter(way.standby); found {
		facts := o.OfMember(m.ID)
		sentence = "No balancer can move the address: " + facts.findClaimCause().Text
		where, advice = m.ID, facts.claimAdvice()
	} else if i := slices.IndexFunc(addresses, hasError); i >= 0 {
		facts, target := o.OfAddress(addresses[i].IP), ""
		if len(way.movingTo) > 0 {
			target = " to " + view.JoinNames(way.movingTo, "and")
		}
		cause := cmp.Or(facts.ErrorCause.Text, facts.Error)
		sentence = fmt.Sprintf("buoy has not been able to move the address%s: %s", target, cause)
		where, advice = cmp.Or(o.Raft.Leader, o.Self), facts.ErrorAdvice
		if facts.MayHaveMoved {
			sentence = "The last attempt to move the address has failed: " + cause
		}
		if facts.IsDeclined && way.byHand.Text != "" {
			const format = ". If that is refused too, end what blocks %s there, such as a snapshot or a lock"
			way.byHand = way.byHand.Append(format, way.standby.ID)
		}
	} else {
		return
	}
	way.cannotWrite, way.obstacles = true, append(way.obstacles, sentence)
	switch {
	case advice.Text != "":
		way.access = remedy.Advise("repair buoy's access, so that it moves the address. On %s, %s", where, advice)
	case o.usesOwnProgram():
		way.access = remedy.Advise("repair the program of provider.command on %s. The log has its errors: %s",
			where, commandLog)
	default:
		way.access = remedy.Advise("find out on %s why buoy's requests fail: %s", where, remedy.Doctor)
	}
}

// findFailingWriter returns a balancer that cannot write to the cloud, if no other can either. It prefers standby. One
// balancer that can write is enough, because it becomes the leader.
func (s *Facts) findFailingWriter(standby view.Member) (view.Member, bool) {
	if s.OnOwnNetwork() || s.canAnyMemberWrite() {
		return view.Member{}, false
	}
	for _, m := range slices.Concat([]view.Member{standby}, s.Members) {
		facts := s.OfMember(m.ID)
		isAboutCloud := facts.Report.ClaimFault != "" && facts.findClaimCause().Key != view.CauseDataDirectory
		if isAboutCloud && m.State != view.StateUnreachable {
			return m, true
		}
	}
	return view.Member{}, false
}

// canNoMemberWrite reports whether the balancers that answer all report that they cannot write to the cloud.
func (s *Facts) canNoMemberWrite() bool {
	_, found := s.findFailingWriter(view.Member{})
	return found
}

// canAnyMemberWrite reports whether a balancer answers that reports no fault with writing to the cloud.
func (s *Facts) canAnyMemberWrite() bool {
	return slices.ContainsFunc(s.Members, func(m view.Member) bool {
		return m.Role == fsm.RoleBalancer && m.State != view.StateUnreachable &&
			s.OfMember(m.ID).Report.ClaimFault == ""
	})
}

// listWaysAround returns the ways around the obstacles, the quickest first. Each of them alone ends the outage.
// transfer is the command that must follow, if the holder would otherwise keep the address.
func (o *outage) listWaysAround(way escape, transfer remedy.Command) (ways []remedy.Advice) {
	if way.standby.ID == "" && o.Raft.Leader != "" {
		return nil
	}
	commands := o.adviseOnCommands(way, transfer)
	if way.cannotWrite && way.byHand.Text != "" {
		ways = []remedy.Advice{o.joinSteps(". Then ", way.repair, way.byHand)}
		if way.repair.Text != "" || way.access.Text == "" {
			return ways // One long way is enough.
		}
	}
	return append(ways, o.joinSteps(". Then ", way.repair, way.access, commands))
}

// adviseOnCommands returns the commands that end the drain of the standby and the pause, and then transfer.
func (o *outage) adviseOnCommands(way escape, transfer remedy.Command) remedy.Advice {
	var purposes []string
	var commands []remedy.Advice
	add := func(purpose string, command remedy.Command) {
		purposes, commands = append(purposes, purpose), append(commands, remedy.Advise("%s", command))
	}
	if way.standby.Drain != nil {
		add("end the drain of "+way.standby.ID, view.CommandUndrain+remedy.Command(" "+way.standby.ID))
	}
	if o.Paused != nil && way.handOver.Text == "" {
		add("end the pause", commandResume)
	}
	if transfer != "" && way.handOver.Text == "" {
		add("move the address", transfer)
	}
	var advice remedy.Advice
	if len(commands) > 0 {
		where := cmp.Or(way.standby.ID, o.Raft.Leader, o.Self)
		purpose := view.JoinNames(purposes, "and")
		advice = remedy.Advise("%s. Run on %s: %s", purpose, where, o.joinSteps(", ", commands...))
	}
	switch {
	case way.handOver.Text != "":
		return o.joinSteps(". Then ", advice, o.joinSteps(". ", remedy.Advise("let buoy take over"), way.handOver))
	case o.Paused != nil && o.OnOwnNetwork(): // Only a leader that has been keepalived's master knows of keepalived.
		return advice.Append(". If keepalived still moves the address, follow %s instead", handOverManual)
	}
	return advice
}

// isSlowerThan reports whether the repair of the holder, whose fault is f, serves the clients sooner than the escape.
// A standby that is known to work wins against all else, because a repair may fail.
func (way escape) isSlowerThan(f view.Finding) bool {
	repair := estimateRepair(f)
	if way.repair.Text != "" {
		return repair <= way.effort
	}
	return repair == effortCommand && (way.cannotWrite || way.isOverdue || way.handOver.Text != "")
}

// describeMove returns that buoy is moving the addresses.
func (way escape) describeMove() string {
	if len(way.movingTo) == 0 {
		return "buoy is about to move the address"
	}
	sentence := "buoy is moving the address to " + strings.Join(way.movingTo, " and ")
	if way.isOverdue {
		sentence += ", but it has not arrived yet"
	}
	return sentence
}
