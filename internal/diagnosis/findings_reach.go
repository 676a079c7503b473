package diagnosis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the findings about balancers that clients do not reach. A balancer may have the floating IPs on several
// interfaces. Some of those lead to an inside network, so a finding about a lost carrier names the interface, and calls
// it neither public nor outside.

// reachabilityFindings returns the warnings about balancers that clients would not reach. A holder that is cut off, or
// may be, has only one finding.
func (s *Facts) reachabilityFindings() (found []view.Finding) {
	for _, m := range s.Members {
		cutOff := slices.ContainsFunc(s.Addresses, func(ip view.Address) bool {
			return ip.Holder == m.ID && (ip.CutOff != "" || s.OfAddress(ip.IP).reach.Suspected != "")
		})
		_, lacksAddress := s.findFinding(m.ID, view.AddressMissing) // That finding has the cause, and the command.
		losesProbesAt := s.OfMember(m.ID).losesProbesAt
		switch {
		case cutOff, lacksAddress:
			continue
		case m.PublicFault != "" && len(m.NoCarrier) > 0:
			found = append(found, noCarrierFinding(view.PubliclyUnreachable, m, m.NoCarrier...))
		case m.PublicFault != "":
			found = append(found, s.unreachableFinding(m))
		case losesProbesAt != "":
			const format = "connections to {subject} at %s get lost, and connections to another balancer do not"
			f := view.NewSharedFinding(view.ConnectionsLost, m.ID, format, losesProbesAt)
			found = append(found, f.Advise("compare their firewalls and their load"))
		}
	}
	for _, ip := range s.Addresses {
		if reach := s.OfAddress(ip.IP).reach; reach.Suspected != "" {
			const format = "{subject} may be unreachable from outside (%s)"
			f := view.NewSharedFinding(view.PubliclyUnreachable, ip.Holder, format, reach.Suspected).
				Because("suspected").
				AddSentence("buoy cannot tell yet whether clients are blocked, or only its own probes")
			f.IsUncertain = true
			found = append(found, f.Advise("try the site from outside").At(ip.IP))
		}
	}
	return found
}

// unreachableFinding returns the warning that clients would not reach m.
func (s *Facts) unreachableFinding(m view.Member) view.Finding {
	const format = "{subject} [is|are] unreachable from outside (%s)"
	f := view.NewSharedFinding(view.PubliclyUnreachable, m.ID, format, m.PublicFault)
	f.IsUncertain = true
	switch {
	case s.OfMember(m.ID).faultByKernel:
		const advice = "check the public interface and the routes there: %s, %s"
		return f.Advise(advice, remedy.Command("ip address"), remedy.Command("ip route"))
	case s.OnOwnNetwork():
		return f.Advise("check the firewall there, and the link to the clients' network")
	}
	return f.Advise("check the firewall and the public network there, and the cloud's firewall")
}

// clientsCutOffFinding returns why the clients of ip do not reach its holder.
func (s *Facts) clientsCutOffFinding(ip view.Address, holder view.Member) view.Finding {
	if s.lacksCarrier(ip) || (len(holder.NoCarrier) > 0 && ip.CutOff == placement.CutOffAndMoving) {
		return noCarrierFinding(view.ClientsCutOff, holder, holder.NoCarrier...)
	}
	f := s.unreachableFinding(holder).WithCode(view.ClientsCutOff)
	facts, reach := s.OfMember(holder.ID), s.OfAddress(ip.IP).reach
	if reach.Standings[facts.RaftID].Unreachable == "" { // Nothing speaks against the machine's own address.
		why := cmp.Or(holder.PublicFault, "no answer to probes")
		fact := fmt.Sprintf("%s is unreachable on %s (%s)", ip.IP, holder.ID, why)
		f = view.NewFinding(view.ClientsCutOff, fact).Because("address silent", ip.IP, holder.PublicFault).
			WithAdvice(f.Advice()).About(holder.ID)
	}
	if cause, found := s.findFinding(holder.ID, view.AddressMissing); found {
		return f.WithAdvice(cause.Advice())
	}
	if ip.Wait != nil && ip.Wait.Code == fsm.ReasonFailedTrial {
		advice := f.Advice().Append(". Also %s", adviceOnBlockedAddress)
		if len(facts.Report.BusyPorts) > 0 && !facts.faultByKernel { // buoy.yaml lists no ports.
			advice = advice.Append(". If you have closed a port on purpose, remove its bind on each balancer")
		}
		return f.WithAdvice(advice)
	}
	return f
}

// awaitsFirstAnswer reports whether ip has left a holder that clients did not reach, and its new holder has not been
// judged yet.
func awaitsFirstAnswer(ip view.Address) bool {
	hasArrived := ip.Moving == nil || ip.Moving.To == ip.Holder
	return ip.CutOff == placement.CutOffAndMoved || (ip.CutOff == placement.CutOffAndMoving && hasArrived)
}

// lacksCarrier reports whether the holder of ip says that the interface of ip has no carrier.
func (s *Facts) lacksCarrier(ip view.Address) bool {
	if ip.Interface == "" {
		return false
	}
	holder, _ := s.Member(ip.Holder)
	return slices.Contains(holder.NoCarrier, ip.Interface)
}

// noCarrierFinding returns the finding that these interfaces of m have no carrier.
func noCarrierFinding(code view.Code, m view.Member, names ...string) view.Finding {
	f := view.NewSharedFinding(code, m.ID, "{subject} [has|have] no carrier on %s", view.JoinNames(names, "and"))
	return f.Advise("check the cable and the switch. To see the link's state there: %s",
		remedy.Commandf("ip link show %s", names[0]))
}

// hasStandbyWithAllCarriers reports whether an eligible member other than holder has a carrier on all its interfaces.
func (s *Facts) hasStandbyWithAllCarriers(holder view.Member) bool {
	return slices.ContainsFunc(s.Members, func(m view.Member) bool {
		return m.Eligible && m.ID != holder.ID && len(m.NoCarrier) == 0
	})
}
