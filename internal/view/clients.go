package view

import (
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// clientsFinding returns why the clients of ip are not served, what happens to the address, and what to do. The result is false if
// they are served, as far as is known.
func (s Status) clientsFinding(ip Address, holder Member) (Finding, bool) {
	var f Finding
	certificate, warnsOfCertificate := s.findFinding(holder.ID, Certificate)
	switch v := ip.Verdict; {
	case ip.awaitsFirstAnswer():
		f = NewFinding(ClientsCutOff, "the address was unreachable before the failover, and has not answered a probe since").
			Because("not answered yet").About(holder.ID)
		f.IsUncertain, f.Topic = true, "" // Nothing speaks against the new holder.
		return f.At(ip.IP), true
	case ip.CutOff != "":
		f = s.clientsCutOffFinding(ip, holder)
	case s.isBridged(holder): // The bridge serves the clients, and the member has a warning that says so.
		return f, false
	case v.Dead && holder.Reason == "":
		f = s.findCauseOfFault(holder).withCode(NoServer)
	case v.ClientsGetErrors() && !v.Dead:
		f = s.clientErrorsFinding(v, holder)
	case holder.ClientsFail:
		f = s.findCauseOfFault(holder).withCode(HolderDown)
		// If HAProxy runs, then one of the operator's own checks has failed, and buoy does not know what that means for clients.
		f.IsUncertain = holder.State != StateUnreachable && holder.Report.Service != nil && !v.Dead && holder.Report.WorstCheck().Cause == ""
		f.IsUncertain = f.IsUncertain || (holder.State == StateUnreachable && ip.isKeptAt(holder))
	case holder.Report.Certificate() == fsm.CertificateExpired && warnsOfCertificate: // The warning names a certificate.
		f = certificate.AddSentence("No valid certificate is left there, so clients fail unless a CDN accepts the expired one")
		f.Health, f.IsUncertain, f.Topic = HealthDegraded, true, TopicServers
	default:
		return f, false
	}
	if ip.MayHaveMoved {
		f = f.AddSentence("The cloud has accepted a move, but does not confirm it")
		f.IsUncertain = true
	}
	return s.addOutlook(f.At(ip.IP), ip, holder), true
}

// concernsClientErrors reports whether f says that clients reach the balancer of a holder, and are not served there.
func (f Finding) concernsClientErrors() bool { return f.Code == NoServer || f.IsRedCertificate() }

// IsRedCertificate reports whether f says that a holder has no valid certificate left.
func (f Finding) IsRedCertificate() bool { return f.Code == Certificate && f.Health == HealthDegraded }

// addOutlook returns f, which says why the clients of ip fail, with a sentence on whether and when the address moves.
func (s Status) addOutlook(f Finding, ip Address, holder Member) Finding {
	isOtherReached := slices.ContainsFunc(s.Members, func(m Member) bool { return m.Eligible && m.ID != holder.ID && m.PublicFault == "" })
	switch {
	case ip.Moving != nil, ip.MayHaveMoved, s.Paused != nil, s.Raft.Leader == "": // The verdict, or another finding, says what happens.
		return f
	case s.lacksCarrier(ip) && s.Next != nil && (!ip.Reach.MoveMayHelp || !s.hasStandbyWithAllCarriers(holder)):
		return f.AddSentence("No other balancer has a carrier on all interfaces, so the addresses stay")
	case ip.Wait != nil && ip.Wait.Until != nil:
		return s.offerTransfer(f.AddSentence("%s", s.describeWait(ip)), ip, ip.Wait.Member)
	case s.Next == nil:
		return f.AddSentence("No other member can take the address")
	case ip.CutOff != "" && !isOtherReached:
		return f.AddSentence("The other balancers are unreachable too")
	case ip.CutOff != "" && !ip.Reach.MoveMayHelp:
		return s.offerTransfer(f.AddSentence("The fault seems to be upstream, so the address stays").WithAdvice(adviceOnBlockedAddress), ip, "")
	case f.concernsClientErrors() && ip.Verdict.Alternative != "":
		return s.explainAlternative(f, ip, holder)
	case f.IsAboutAll:
		return f.AddSentence("A move would not help")
	case f.concernsClientErrors():
		return f.AddSentence("So far, no other balancer is known to do better")
	case ip.Wait != nil:
		return s.offerTransfer(f.AddSentence("%s", s.describeWait(ip)), ip, "")
	}
	return f
}
