package diagnosis

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file is the one place that asks what ends an outage. The makers of findings say what is wrong with a holder, and
// how to repair it. explainOutages adds why the address has not moved, and puts the step first that serves the clients
// soonest. The alert about an outage has only that one finding, so its text must not rely on any other.
//
// The answer has two parts. A course (advice_outage_course.go) is what buoy would do with the address if nothing were
// in its way. An escape (advice_outage_escape.go) is the way to a working standby, with all that blocks it.

// outage has what the findings about failing clients share, so that the work for each does not grow with their number.
type outage struct {
	*Facts
	byIP map[netip.Addr]view.Address
	// failing has the addresses whose clients fail, or may fail, by the name of their holder.
	failing map[string][]view.Address
	// hasRedFinding has the names of the members of which a red finding says that their clients fail.
	hasRedFinding map[string]bool
	escapes       map[string]escape // by the name of the holder
	room          room
}

// explainOutages completes each finding in found for which clients are not served, or may not be.
func (s *Facts) explainOutages(found []view.Finding) {
	if !slices.ContainsFunc(found, view.Finding.MayHarmClients) {
		return
	}
	o := s.newOutage(found)
	for i, f := range found {
		switch {
		case f.Code == view.NoSpare && f.Cause == "" && f.Command == string(view.CommandUndrain):
			found[i] = f.WithAdvice(s.adviseOnUndrain("")) // This is no time to wait for the end of a maintenance.
		case !f.MayHarmClients():
		case f.Code == view.NoLeader:
			found[i] = o.explainNoLeader(f)
		case f.Code == view.Unheld && !f.Address.IsValid():
			found[i] = o.explainLeadingWitness(f)
		case o.isAboutHolder(f):
			found[i] = o.explain(f.WithoutRemoval())
		}
	}
}

func (s *Facts) newOutage(found []view.Finding) *outage {
	o := &outage{
		Facts: s, byIP: make(map[netip.Addr]view.Address, len(s.Addresses)), failing: map[string][]view.Address{},
		hasRedFinding: map[string]bool{}, escapes: map[string]escape{}, room: s.countRoom(),
	}
	for _, f := range found {
		if f.Health == view.HealthDegraded && f.Address.IsValid() {
			o.hasRedFinding[f.Member] = true
		}
	}
	isAddressNamed, isHolderNamed := map[netip.Addr]bool{}, map[string]bool{}
	for _, f := range found {
		switch {
		case !o.isAboutHolder(f):
		case f.Address.IsValid():
			isAddressNamed[f.Address] = true
		default:
			isHolderNamed[f.Member] = true
		}
	}
	for _, ip := range s.Addresses {
		o.byIP[ip.IP] = ip
		if isAddressNamed[ip.IP] || isHolderNamed[ip.Holder] {
			o.failing[ip.Holder] = append(o.failing[ip.Holder], ip)
		}
	}
	return o
}

// isAboutHolder reports whether f says that clients fail, or may fail, where an address is now, so that a move might
// help them. It is false for a doubt about a holder whose red finding has the answer.
func (o *outage) isAboutHolder(f view.Finding) bool {
	switch f.Code {
	case view.HolderDown, view.NoServer:
		return true
	case view.ClientsCutOff:
		return f.Cause != causeNotAnsweredYet
	case view.Certificate:
		return f.IsRedCertificate()
	case view.Unheld:
		return (f.Cause == "" || f.Cause == view.CauseFormerMember) && f.Address.IsValid()
	case view.Unanswered, view.PubliclyUnreachable, view.Stalls, view.FailedCheck:
		return f.IsUncertain && f.Member != "" && !o.hasRedFinding[f.Member] && o.Raft.Leader != ""
	default:
		return false
	}
}

// explain returns f, which isAboutHolder, with why the address is still there, and with the steps that end the outage.
func (o *outage) explain(f view.Finding) view.Finding {
	ip, isNamed := o.byIP[f.Address]
	if held := o.failing[f.Member]; !isNamed && len(held) > 0 {
		ip = held[0]
	} else if !isNamed {
		return f
	}
	way := o.findEscape(ip.Holder, o.failing[ip.Holder])
	plan := o.findCourse(f, ip, way)
	f = addSentences(f, plan.reason)
	if plan.effect == moveIsUseless {
		return f
	}
	transfer := o.formatTransfer(ip, way, plan)
	var moves []remedy.Advice
	if len(way.obstacles) > 0 {
		f, moves = addSentences(f, way.obstacles...), o.listWaysAround(way, transfer)
	} else {
		f, moves = addSentences(f, plan.promise), o.listShortcuts(way, plan, transfer)
	}
	if holder, _ := o.Member(ip.Holder); holder.Eligible && way.standby.Drain != nil && len(moves) > 0 {
		// Only placement can tell whether the standby would serve better, and only after the drain.
		const next = ". If the address then stays, the status has the next step: %s"
		moves[len(moves)-1] = moves[len(moves)-1].Append(next, remedy.Command("sudo buoy status"))
	}
	advice := o.orderSteps(f, moves, plan, way)
	if advice = o.joinSteps(". ", advice, plan.prevention); advice.Text != f.Remedy {
		f = f.WithAdvice(advice)
	}
	return f
}

// orderSteps returns the remedy for f: the repair of the holder, and the moves, each of which ends the outage too.
func (o *outage) orderSteps(f view.Finding, moves []remedy.Advice, plan course, way escape) remedy.Advice {
	move := o.joinSteps(". Or ", moves...)
	switch {
	case plan.repair.Text != "":
		return o.joinSteps(". Or ", plan.repair, move)
	case move.Text == "" && (len(f.Outlook) == 0 || f.Health != view.HealthDegraded):
		return f.Advice()
	case move.Text == "":
		return o.adviseOnRepair(f)
	case f.Health != view.HealthDegraded:
		return f.Advice().Append(". If the site is down, %s", move)
	case f.Code == view.Unheld:
		return move
	case plan.effect == moveIsTrial, way.isSlowerThan(f):
		return o.adviseOnRepair(f).Append(". Or %s", move)
	}
	return remedy.Advise("to serve the clients now, %s. Or %s", move, o.adviseOnRepair(f))
}

// explainLeadingWitness returns f, which says that a witness leads, with what is wrong with the balancers.
func (o *outage) explainLeadingWitness(f view.Finding) view.Finding {
	way := o.findEscape("", nil)
	if steps := o.joinSteps(". Or ", o.listWaysAround(way, "")...); steps.Text != "" {
		f = f.WithAdvice(steps)
	}
	return addSentences(f, way.obstacles...)
}

// explainNoLeader returns the red finding f about the lack of a leader, with what a leader would still have in its way.
// An isolated node passes on what the members with a leader say.
func (o *outage) explainNoLeader(f view.Finding) view.Finding {
	if o.Others != nil {
		causes := o.Others.JudgeClients().Causes
		if len(causes) == 0 || causes[0].Outcome.IsGood() {
			return f
		}
		theirs := causes[0].WithoutRemoval()
		own := remedy.Advise("to end the isolation of %s, %s", o.Self, f.Advice())
		return addSentences(f, o.Capitalize(theirs.Fact())).WithAdvice(o.joinSteps(". ", theirs.Advice(), own))
	}
	missing := o.NameVotersMissingForQuorum()
	if len(missing) == 0 || o.seemsIsolated() {
		return f
	}
	holder := o.byIP[f.Address].Holder
	way := o.newEscape(holder, nil)
	if len(way.obstacles) == 0 {
		return f
	}
	then := o.joinSteps(". Then ", way.repair, way.access, o.adviseOnCommands(way, ""))
	return addSentences(f, way.obstacles...).WithAdvice(o.adviseOnNoQuorum(missing, then))
}

// adviseOnRepair returns the remedy of f, which is about a fault of its Member, with the name of that member. Beside
// sentences about other members, "there" would be ambiguous.
func (s *Facts) adviseOnRepair(f view.Finding) remedy.Advice {
	m, isMember := s.Member(f.Member)
	switch {
	case !isMember, f.IsAboutAll, f.Remedy == "", len(f.ListRemedy) > 0:
		return f.Advice()
	case f.Repair == view.RepairStartHAProxy:
		return remedy.Advise("start HAProxy on %s: %s", m.ID, remedy.Command(f.Command))
	case f.Repair == view.RepairRestartHAProxy:
		return remedy.Advise("restart HAProxy on %s: %s", m.ID, remedy.Command(f.Command))
	case m.State == view.StateUnreachable:
		return s.joinSteps(". ", remedy.Advise("bring back %s", m.ID), f.Advice())
	}
	return s.joinSteps(". ", remedy.Advise("repair %s", m.ID), f.Advice())
}

// joinSteps returns the steps that are not empty, with separator between them. After a bare full stop, a step begins
// with a capital letter.
func (s *Facts) joinSteps(separator string, steps ...remedy.Advice) (joined remedy.Advice) {
	for _, step := range steps {
		if step.Text == "" {
			continue
		}
		if joined.Text == "" {
			joined = step
			continue
		}
		if separator == ". " {
			step.Text = s.Capitalize(step.Text)
		}
		joined = joined.Append("%s%s", separator, step)
	}
	return joined
}

// addSentences returns f with those of the sentences that are not empty.
func addSentences(f view.Finding, sentences ...string) view.Finding {
	for _, sentence := range sentences {
		if sentence != "" {
			f = f.AddSentence("%s", sentence)
		}
	}
	return f
}

// formatTransfer returns the command that moves ip where the escape leads, or "" if buoy would move it there by itself,
// or the command would be refused or do harm. A transfer overrules the standby's faults and the priorities, and
// placement judges a standby only once it is no longer drained.
func (o *outage) formatTransfer(ip view.Address, way escape, plan course) remedy.Command {
	target := cmp.Or(plan.target, way.standby.ID)
	verdict := o.OfAddress(ip.IP).Verdict
	mayHarm := way.standby.Drain != nil || slices.Contains(verdict.FailingTargets, target)
	if !plan.needsTransfer || verdict.NoTarget || mayHarm {
		return ""
	}
	return o.formatTransferCommand(ip, target)
}

// dropRemovalsInOutage takes the advice to remove a member out of the Problems of status, unless a leader knows that
// clients are served. A removal serves no client, and a person in a hurry would try it.
func dropRemovalsInOutage(status *view.Status) {
	if !slices.ContainsFunc(status.Problems, view.Finding.AdvisesRemoval) {
		return
	}
	if !status.IsLeadersView() || !status.JudgeClients().Outcome.IsGood() {
		for i, f := range status.Problems {
			status.Problems[i] = f.WithoutRemoval()
		}
	}
}
