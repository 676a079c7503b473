package view

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// BridgeInUse reports whether the cluster relies on the bridge, which means that on some member the bridge runs and has been
// able to relay clients. A bridge that merely runs proves nothing, because `buoy setup` starts it on every new balancer.
func (s Status) BridgeInUse() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.UsesBridge })
}

// bridgeFindings returns a warning for each balancer to which a bridge cannot relay clients, once the bridge is in use. It
// skips a balancer whose daemon has found the cause in haproxy.cfg, because that cause has its own warning.
func (s Status) bridgeFindings() (found []Finding) {
	if !s.BridgeInUse() {
		return nil
	}
	for _, target := range s.Members {
		_, knowsCause := s.findFinding(target.ID, BridgeLines)
		_, portsChanged := s.findFinding(target.ID, PortsChanged)
		if knowsCause || portsChanged || !target.Eligible {
			continue
		}
		for _, from := range s.Members {
			i := slices.IndexFunc(from.RelayFaults, func(f fsm.RelayFault) bool { return f.Member == target.ID })
			if i >= 0 {
				found = append(found, relayFaultFinding(from.ID, from.RelayFaults[i]))
				break // The other bridges most likely have the same fault.
			}
		}
	}
	return found
}

// relayFaultFinding returns the warning that the bridge on the member from cannot use a port of another balancer.
func relayFaultFinding(from string, f fsm.RelayFault) Finding {
	fact := fmt.Sprintf("the bridge on %s cannot relay clients to %s", from, f.Member)
	setup := fmt.Sprintf(`run "sudo buoy setup" on %s`, f.Member)
	var found Finding
	switch f.Kind {
	case fsm.RelayNoHeader:
		found = Warning(BridgeLines, fact+": HAProxy there does not expect the PROXY protocol", setup).WithRepair(RepairBridgeLines)
	case fsm.RelayRefused:
		found = Warning(BridgeLines, fmt.Sprintf("%s: HAProxy there does not listen at %s", fact, f.At), setup).WithRepair(RepairBridgeLines)
	case fsm.RelayNotServed:
		found = Warning(BridgeBlocked, fmt.Sprintf("%s: HAProxy there answers no request at %s", fact, f.At),
			fmt.Sprintf("see whether a rule in haproxy.cfg on %s rejects the other balancers", f.Member))
	default:
		found = Warning(BridgeBlocked, fmt.Sprintf("%s: %s does not answer", fact, f.At),
			fmt.Sprintf("in the firewall on %s, allow TCP port %d from the other balancers", f.Member, f.At.Port()))
	}
	return found.About(f.Member).WithDetails(f.Error)
}
