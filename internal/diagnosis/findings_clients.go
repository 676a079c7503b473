package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// clientsFinding returns why the clients of ip are not served, what happens to the address, and what to do. The result
// is false if they are served, as far as is known.
func (s *Facts) clientsFinding(ip view.Address, holder view.Member) (view.Finding, bool) {
	var f view.Finding
	certificate, warnsOfCertificate := s.findFinding(holder.ID, view.Certificate)
	report, facts := s.OfMember(holder.ID).Report, s.OfAddress(ip.IP)
	switch v := facts.Verdict; {
	case awaitsFirstAnswer(ip):
		const fact = "the address was unreachable before the failover, and has not answered a probe since"
		f = view.NewFinding(view.ClientsCutOff, fact).Because("not answered yet").About(holder.ID)
		f.IsUncertain, f.Topic = true, "" // Nothing speaks against the new holder.
		return f.At(ip.IP), true
	case ip.CutOff != "":
		f = s.clientsCutOffFinding(ip, holder)
	case s.isBridged(holder): // The bridge serves the clients, and the member has a warning that says so.
		return f, false
	case v.Dead && holder.Reason == "":
		f = s.findCauseOfFault(holder).WithCode(view.NoServer)
	case v.ClientsGetErrors() && !v.Dead:
		f = s.clientErrorsFinding(v, holder)
	case holder.ClientsFail:
		f = s.findCauseOfFault(holder).WithCode(view.HolderDown)
		if holder.State == view.StateUnreachable {
			f.IsUncertain = isKeptAt(ip, holder)
		} else {
			// If HAProxy runs, then one of the operator's own checks has failed, and buoy does not know what that means
			// for clients.
			f.IsUncertain = report.Service != nil && !v.Dead && report.WorstCheck().Cause == ""
		}
	case report.Certificate() == fsm.CertificateExpired && warnsOfCertificate: // The warning names a certificate.
		const sentence = "No valid certificate is left there, so clients fail unless a CDN accepts the expired one"
		f = certificate.AddSentence(sentence)
		f.Health, f.IsUncertain, f.Topic = view.HealthDegraded, true, view.TopicServers
	default:
		return f, false
	}
	if facts.MayHaveMoved {
		f = f.AddSentence("The cloud has accepted a move, but does not confirm it")
		f.IsUncertain = true
	}
	return s.addOutlook(f.At(ip.IP), ip, holder), true
}

// addOutlook returns f, which says why the clients of ip fail, with a sentence on whether and when the address moves.
func (s *Facts) addOutlook(f view.Finding, ip view.Address, holder view.Member) view.Finding {
	facts := s.OfAddress(ip.IP)
	isOtherReached := slices.ContainsFunc(s.Members, func(m view.Member) bool {
		return m.Eligible && m.ID != holder.ID && m.PublicFault == ""
	})
	switch {
	case ip.Moving != nil, facts.MayHaveMoved, s.Paused != nil, s.Raft.Leader == "":
		return f // The verdict, or another finding, says what happens.
	case s.lacksCarrier(ip) && s.Next != nil && (!facts.reach.MoveMayHelp || !s.hasStandbyWithAllCarriers(holder)):
		return f.AddSentence("No other balancer has a carrier on all interfaces, so the addresses stay")
	case ip.Wait != nil && ip.Wait.Until != nil:
		return s.offerTransfer(f.AddSentence("%s", s.DescribeWait(ip)), ip, ip.Wait.Member)
	case s.Next == nil:
		return f.AddSentence("No other member can take the address")
	case ip.CutOff != "" && !isOtherReached:
		return f.AddSentence("The other balancers are unreachable too")
	case ip.CutOff != "" && !facts.reach.MoveMayHelp:
		f = f.AddSentence("The fault seems to be upstream, so the address stays").WithAdvice(adviceOnBlockedAddress)
		return s.offerTransfer(f, ip, "")
	case f.ConcernsClientErrors() && facts.Verdict.Alternative != "":
		return s.explainAlternative(f, ip, holder)
	case f.IsAboutAll:
		return f.AddSentence("A move would not help")
	case f.ConcernsClientErrors():
		return f.AddSentence("So far, no other balancer is known to do better")
	case ip.Wait != nil:
		return s.offerTransfer(f.AddSentence("%s", s.DescribeWait(ip)), ip, "")
	}
	return f
}

// explainAlternative returns f with the reason why ip does not move to the standby that could serve the failing
// requests.
func (s *Facts) explainAlternative(f view.Finding, ip view.Address, holder view.Member) view.Finding {
	v := s.OfAddress(ip.IP).Verdict
	// A check that only warns leaves the move to the priorities. Any other check moves the address when no server is
	// left.
	onlyWarns := func(c fsm.Check) bool { return c.AllServersDown && c.Warn }
	aboutToMove := v.NoServer && !slices.ContainsFunc(s.OfMember(holder.ID).Report.Checks, onlyWarns)
	switch code := v.Reason.Code; {
	case code == fsm.ReasonLacks, code == fsm.ReasonMayNotBeReached:
		return f.AddSentence("%s. The address therefore stays", v.Reason)
	case code == fsm.ReasonExcused, code == fsm.ReasonMayNotHelp && v.Outranks:
		return s.offerTransfer(f.AddSentence("%s", s.Capitalize(v.Reason.String())), ip, v.Alternative)
	case aboutToMove, v.Outranks:
		return f.AddSentence("The address is about to move to %s", v.Alternative)
	}
	f = f.AddSentence("%s could serve these requests, but %s still has the higher priority", v.Alternative, holder.ID)
	f = s.offerTransfer(f, ip, v.Alternative)
	setting := s.adviseOnPriority(holder, v.Reason.Rank)
	return f.WithAdvice(f.Advice().Append(". To fail over automatically next time, %s", setting))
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

// offerTransfer returns f with the command that moves ip to target now, or to the best member if target is "". It
// returns f unchanged if that command would be refused, or would cost most of the clients that are served.
func (s *Facts) offerTransfer(f view.Finding, ip view.Address, target string) view.Finding {
	best := cmp.Or(ip.Succession, &view.Succession{}).To
	verdict := s.OfAddress(ip.IP).Verdict
	if verdict.NoTarget || slices.Contains(verdict.FailingTargets, cmp.Or(target, best)) {
		return f
	}
	return f.WithAdvice(f.Advice().Append(". To move the address now: %s", s.FormatTransferCommand(ip, target)))
}

// missingClientsFindings returns a warning for each address whose clients may not have followed a move. It leaves out
// an address for which one of the problems already says that clients fail. The warning is a guess, so it must not be
// IsUncertain, which would cause the alert about an outage.
func (s *Facts) missingClientsFindings(problems []view.Finding) (found []view.Finding) {
	for _, ip := range s.Addresses {
		isExplained := func(f view.Finding) bool { return f.Address == ip.IP && f.MayHarmClients() }
		if ip.MissingClients == nil || ip.MissingClients.SeenBy == "" || slices.ContainsFunc(problems, isExplained) {
			continue
		}
		fact := fmt.Sprintf("no client has reached %s on %s, although it had regular clients on %s before it moved",
			ip.IP, ip.Holder, ip.MissingClients.SeenBy)
		entry, rules := "ARP", remedy.Command("ip rule")
		if ip.IP.Is6() {
			entry, rules = "neighbour", remedy.Command("ip -6 rule")
		}
		origin := "from outside"
		if ip.IsUnprobed {
			origin = "from the network of " + ip.Interface
		}
		const advice = "try the site: one request %s ends this warning. If it fails, check the router's %s " +
			"entry for the address, and the routing rules for the answers on %s: %s"
		found = append(found, view.NewFinding(view.ClientsMissing, fact).Because("not followed", ip.IP).
			Advise(advice, origin, entry, ip.Holder, rules).About(ip.Holder).At(ip.IP))
	}
	return found
}
