package diagnosis

import (
	"fmt"
	"net/netip"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// causeNotAnsweredYet is the view.Cause of the doubt about an address that has just left an unreachable holder.
const causeNotAnsweredYet view.Cause = "not answered yet"

// clientsFinding returns why the clients of ip are not served, and how to repair its holder. The result is false if
// they are served, as far as is known.
func (s *Facts) clientsFinding(ip view.Address, holder view.Member) (view.Finding, bool) {
	var f view.Finding
	certificate, warnsOfCertificate := s.findFinding(holder.ID, view.Certificate)
	report, facts := s.OfMember(holder.ID).Report, s.OfAddress(ip.IP)
	switch v := facts.Verdict; {
	case awaitsFirstAnswer(ip):
		const fact = "the address was unreachable before the failover, and has not answered a probe since"
		f = view.NewFinding(view.ClientsCutOff, fact).Because(causeNotAnsweredYet).About(holder.ID).
			Advise("try the site from outside. If it is down, %s", adviceOnBlockedAddress)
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
	return f.At(ip.IP), true
}

// missingClientsFindings returns a warning for each address whose clients may not have followed a move. It leaves out
// an address for which one of the problems already says that clients fail. The warning is a guess, so it must not be
// IsUncertain, which would cause the alert about an outage.
func (s *Facts) missingClientsFindings(problems []view.Finding) (found []view.Finding) {
	isExplained := map[netip.Addr]bool{}
	for _, f := range problems {
		isExplained[f.Address] = isExplained[f.Address] || f.MayHarmClients()
	}
	for _, ip := range s.Addresses {
		if ip.MissingClients == nil || ip.MissingClients.SeenBy == "" || isExplained[ip.IP] {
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
