package view

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// BridgeInUse reports whether the cluster relies on the bridge, which means that on some member the bridge runs and has been
// able to relay clients. A bridge that merely runs proves nothing, because `buoy setup` starts it on every new balancer.
func (s Status) BridgeInUse() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.UsesBridge })
}

// isBridged reports whether other balancers serve the clients of m. The report of m tells the leader so at once, and Member.Bridge
// follows with the next probe.
func (s Status) isBridged(m Member) bool {
	return m.Bridge != nil || (m.Report.Bridged && s.Leads() && s.Holds(m) && m.State != StateUnreachable)
}

// describeBridge returns who serves the clients of m, which isBridged.
func (m Member) describeBridge() string {
	switch {
	case m.Bridge == nil:
		return "The bridge relays its clients to another balancer"
	case m.Bridge.Target == "":
		return "The bridge finds that it serves again, and the checks have yet to confirm that"
	}
	return "The bridge relays its clients to " + m.Bridge.Target
}

// bridgeFindings returns a warning for each balancer to which a bridge cannot relay clients, once the bridge is in use. It
// skips a balancer whose daemon has found the cause in haproxy.cfg, because that cause has its own warning. A fault from
// before a reload of HAProxy does not count, nor does a closed port at which the balancer serves no clients.
func (s Status) bridgeFindings() (found []Finding) {
	if !s.BridgeInUse() {
		return nil
	}
	for _, target := range s.Members {
		_, knowsCause := s.findFinding(target.ID, BridgeLines)
		if knowsCause || !target.Eligible {
			continue
		}
		for _, from := range s.Members {
			i := slices.IndexFunc(from.RelayFaults, func(f fsm.RelayFault) bool {
				wasReloaded := f.Process != 0 && target.Process != 0 && f.Process != target.Process
				return f.Member == target.ID && !wasReloaded && (f.Kind != fsm.RelayRefused || !target.LacksPort(f.At.Port()))
			})
			if i >= 0 {
				found = append(found, relayFaultFinding(from, from.RelayFaults[i]))
				break // The other bridges most likely have the same fault.
			}
		}
	}
	return found
}

// LacksPort reports whether m is known to serve no clients at port. The bridge's lines in haproxy.cfg would not change that.
func (m Member) LacksPort(port uint16) bool {
	return m.Report.ClientPorts != nil && !m.Report.ServesPort(port)
}

// relayFaultFinding returns the warning that the bridge on sender cannot use a port of another balancer.
func relayFaultFinding(sender Member, f fsm.RelayFault) Finding {
	from, _ := netip.ParseAddrPort(sender.Address) // The cluster has checked the address.
	newFinding := func(code Code, why string, args ...any) Finding {
		args = slices.Concat([]any{sender.ID}, args)
		return NewSharedFinding(code, f.Member, "the bridge on %s cannot relay clients to {subject}: "+why, args...).
			Because(Cause(f.Kind)).WithDetails(f.Error)
	}
	const runSetup = "update haproxy.cfg on {subject}: %s"
	switch f.Kind {
	case fsm.RelayNoHeader:
		return newFinding(BridgeLines, "HAProxy there does not expect the PROXY protocol").adviseOnSubject(runSetup, remedy.Setup).WithRepair(RepairBridgeLines)
	case fsm.RelayRefused:
		return newFinding(BridgeLines, "HAProxy there does not listen at %s", f.At).adviseOnSubject(runSetup, remedy.Setup).WithRepair(RepairBridgeLines)
	case fsm.RelayNotServed:
		return newFinding(BridgeBlocked, "HAProxy there answers no request at %s", f.At).
			adviseOnSubject("see whether a rule in haproxy.cfg on {subject} rejects the other balancers")
	default:
		return newFinding(BridgeBlocked, "%s does not answer", f.At).
			adviseOnSubject("in the firewall on {subject}, allow TCP port %d from the other balancers. With ufw, for each of them: %s", f.At.Port(),
				remedy.Commandf("sudo ufw allow proto tcp from %s to any port %d", from.Addr(), f.At.Port()))
	}
}
