package view

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// BridgeInUse reports whether the cluster relies on the bridge: on some member, the bridge runs and has been able to relay
// clients. `buoy setup` starts the bridge on every new balancer, so a bridge that merely runs is no sign of that.
func (s Status) BridgeInUse() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.UsesBridge })
}

// ofBridges returns a warning for each balancer to which a bridge cannot relay clients, once the bridge is in use. If the
// daemon of that balancer has found the cause in haproxy.cfg, there is a warning already.
func (s Status) ofBridges() (found []Finding) {
	if !s.BridgeInUse() {
		return nil
	}
	for _, target := range s.Members {
		_, knowsCause := s.find(target.ID, BridgeLines)
		_, portsChanged := s.find(target.ID, PortsChanged)
		if knowsCause || portsChanged || !target.Eligible {
			continue
		}
		for _, from := range s.Members {
			i := slices.IndexFunc(from.RelayFaults, func(f fsm.RelayFault) bool { return f.Member == target.ID })
			if i >= 0 {
				found = append(found, describeRelayFault(from.ID, from.RelayFaults[i]))
				break // The other bridges most likely have the same fault.
			}
		}
	}
	return found
}

// describeRelayFault returns the warning that the bridge on the member from cannot use a port of another balancer.
func describeRelayFault(from string, f fsm.RelayFault) Finding {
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
