package walk

import (
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// This file has the inside network of a shape that has one. Its floating IP is on eth2, and the others are on eth0.

// insideIP takes the place of one floating IP.
var insideIP = netip.MustParseAddr("10.115.0.100")

// describeInterfaces returns cluster.Config.Interfaces for the machine.
func (m *machine) describeInterfaces() *fsm.Interfaces {
	if m.inside == 0 || !m.isBalancer() {
		return nil
	}
	return &fsm.Interfaces{Main: "eth0", Others: map[netip.Addr]string{insideIP: "eth2"}}
}

// setInsideCarrier gives eth2 a carrier or takes it, and lets the kernel tell the daemon.
func (m *machine) setInsideCarrier(hasCarrier bool) {
	var public publicFault
	m.setFaults(func(f *faults) { f.noInsideCarrier, public = !hasCarrier, f.public })
	m.changeLink(public)
}

// setInsideSwitch is setInsideCarrier for all machines.
func (s *site) setInsideSwitch(isOn bool) {
	for _, m := range s.machines {
		m.setInsideCarrier(isOn)
	}
}

// The following methods need the lock.

// nameInterface returns the interface of ip, and whether it has a carrier.
func (m *machine) nameInterface(ip netip.Addr) (name string, hasCarrier bool) {
	if ip == insideIP {
		return "eth2", !m.noInsideCarrier
	}
	return "eth0", m.public != noCarrier
}

func (m *machine) hasCarrierFor(ip netip.Addr) bool {
	_, hasCarrier := m.nameInterface(ip)
	return hasCarrier
}

// awaitsCarrier reports whether package layer2 would claim ip although its interface has no carrier.
func (m *machine) awaitsCarrier(ip netip.Addr) bool {
	return !m.hasCarrierFor(ip) && slices.ContainsFunc(m.ips, m.hasCarrierFor)
}

// isServed reports whether the clients of ip get all their answers.
func (s *site) isServed(ip netip.Addr) bool {
	holder := s.holderOf(ip)
	if ip != insideIP {
		return holder.wouldServe()
	}
	return holder != nil && !holder.off && !holder.noInsideCarrier && holder.wouldAnswerAll()
}
