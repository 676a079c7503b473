package diagnosis

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// isBridged reports whether other balancers serve the clients of m. The report of m tells the leader so at once, and
// view.Member.Bridge follows with the next probe.
func (s *Facts) isBridged(m view.Member) bool {
	if m.Bridge != nil {
		return true
	}
	return s.OfMember(m.ID).Report.Bridged && s.Leads() && s.Holds(m) && m.State != view.StateUnreachable
}

// describeBridge returns who serves the clients of m, which isBridged.
func describeBridge(m view.Member) string {
	switch {
	case m.Bridge == nil:
		return "The bridge relays its clients to another balancer"
	case m.Bridge.Target == "":
		return "The bridge finds that it serves again, and the checks have yet to confirm that"
	}
	return "The bridge relays its clients to " + m.Bridge.Target
}

// bridgeFindings returns a warning for each balancer to which a bridge cannot relay clients, once the bridge is in use.
// It skips a balancer whose daemon has found the cause in haproxy.cfg, because that cause has its own warning. A fault
// from before a reload of HAProxy does not count, nor does a closed port at which the balancer serves no clients.
func (s *Facts) bridgeFindings() (found []view.Finding) {
	if !s.BridgeInUse() {
		return nil
	}
	for _, target := range s.Members {
		_, knowsCause := s.findFinding(target.ID, view.BridgeLines)
		if knowsCause || !target.Eligible {
			continue
		}
		targetFacts := s.OfMember(target.ID)
		concernsTarget := func(f fsm.RelayFault) bool {
			wasReloaded := f.Process != 0 && target.Process != 0 && f.Process != target.Process
			isUnusedPort := f.Kind == fsm.RelayRefused && targetFacts.lacksPort(f.At.Port())
			return f.Member == target.ID && !wasReloaded && !isUnusedPort
		}
		for _, from := range s.Members {
			faults := s.OfMember(from.ID).relayFaults
			if i := slices.IndexFunc(faults, concernsTarget); i >= 0 {
				found = append(found, relayFaultFinding(from, faults[i]))
				break // The other bridges most likely have the same fault.
			}
		}
	}
	return found
}

// lacksPort reports whether m is known to serve no clients at port. The bridge's lines in haproxy.cfg would not change
// that.
func (m MemberFacts) lacksPort(port uint16) bool {
	return m.Report.ClientPorts != nil && !m.Report.ServesPort(port)
}

// relayFaultFinding returns the warning that the bridge on sender cannot use a port of another balancer.
func relayFaultFinding(sender view.Member, f fsm.RelayFault) view.Finding {
	from, _ := netip.ParseAddrPort(sender.Address) // The cluster has checked the address.
	newFinding := func(code view.Code, why string, args ...any) view.Finding {
		args = slices.Concat([]any{sender.ID}, args)
		format := "the bridge on %s cannot relay clients to {subject}: " + why
		return view.NewSharedFinding(code, f.Member, format, args...).Because(view.Cause(f.Kind)).WithDetails(f.Error)
	}
	const runSetup = "update haproxy.cfg on {subject}: %s"
	switch f.Kind {
	case fsm.RelayNoHeader:
		return newFinding(view.BridgeLines, "HAProxy there does not expect the PROXY protocol").
			AdviseOnSubject(runSetup, remedy.Setup).WithRepair(view.RepairBridgeLines)
	case fsm.RelayRefused:
		return newFinding(view.BridgeLines, "HAProxy there does not listen at %s", f.At).
			AdviseOnSubject(runSetup, remedy.Setup).WithRepair(view.RepairBridgeLines)
	case fsm.RelayNotServed:
		return newFinding(view.BridgeBlocked, "HAProxy there answers no request at %s", f.At).
			AdviseOnSubject("see whether a rule in haproxy.cfg on {subject} rejects the other balancers")
	default:
		const advice = "in the firewall on {subject}, allow TCP port %d from the other balancers. " +
			"With ufw, for each of them: %s"
		allow := remedy.Commandf("sudo ufw allow proto tcp from %s to any port %d", from.Addr(), f.At.Port())
		return newFinding(view.BridgeBlocked, "%s does not answer", f.At).AdviseOnSubject(advice, f.At.Port(), allow)
	}
}
