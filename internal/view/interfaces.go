package view

import (
	"slices"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// This file is about balancers that have the floating IPs on several interfaces. Some of those lead to an inside
// network, so a finding names the interface, and calls it neither public nor outside.

// nameInterfaces adds to each address the interface on which its holder has it.
func (s *Status) nameInterfaces() {
	for _, m := range s.Members {
		interfaces := m.Report.Interfaces
		if interfaces == nil {
			continue
		}
		for i, ip := range s.Addresses {
			if ip.Holder == m.ID {
				s.Addresses[i].Interface = interfaces.NameOf(ip.IP)
				s.Addresses[i].IsUnprobed = interfaces.IsOnOther(ip.IP)
			}
		}
	}
}

// lacksCarrier reports whether the holder of ip says that the interface of ip has no carrier.
func (s Status) lacksCarrier(ip Address) bool {
	if ip.Interface == "" {
		return false
	}
	holder, _ := s.Member(ip.Holder)
	return slices.Contains(holder.NoCarrier, ip.Interface)
}

// noCarrierFinding returns the finding that these interfaces of m have no carrier.
func noCarrierFinding(code Code, m Member, names ...string) Finding {
	f := NewSharedFinding(code, m.ID, "{subject} [has|have] no carrier on %s", joinNames(names, "and"))
	return f.Advise("check the cable and the switch. To see the link's state there: %s",
		remedy.Commandf("ip link show %s", names[0]))
}

// hasStandbyWithAllCarriers reports whether an eligible member other than holder has a carrier on all its interfaces.
func (s Status) hasStandbyWithAllCarriers(holder Member) bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool {
		return m.Eligible && m.ID != holder.ID && len(m.NoCarrier) == 0
	})
}
