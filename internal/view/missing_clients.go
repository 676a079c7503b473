package view

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// MissingClients says that an address on an own network had regular clients before a move, and that no client has
// reached it since.
type MissingClients struct {
	// SeenBy is the member that had the clients. It is empty if there is no warning, because the address is or was on
	// a member that does not look for clients.
	SeenBy string `json:"seen_by,omitempty"`
	// WasAlerted says that an earlier holder, or an earlier daemon of this holder, has sent the alert.
	WasAlerted bool `json:"alerted,omitempty"`
}

// missingClientsFindings returns a warning for each address whose clients may not have followed a move. It leaves out
// an address for which one of the problems already says that clients fail. The warning is a guess, so it must not be
// IsUncertain, which would cause the alert about an outage.
func (s Status) missingClientsFindings(problems []Finding) (found []Finding) {
	for _, ip := range s.Addresses {
		isExplained := func(f Finding) bool { return f.Address == ip.IP && f.mayHarmClients() }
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
		found = append(found, NewFinding(ClientsMissing, fact).Because("not followed", ip.IP).
			Advise(advice, origin, entry, ip.Holder, rules).About(ip.Holder).At(ip.IP))
	}
	return found
}

// wasAlertedBefore reports whether f is a warning about missing clients of which people have had the alert.
func (s Status) wasAlertedBefore(f Finding) bool {
	return f.Code == ClientsMissing && slices.ContainsFunc(s.Addresses, func(ip Address) bool {
		return ip.IP == f.Address && ip.MissingClients != nil && ip.MissingClients.WasAlerted
	})
}

// hasMissingClients reports whether the clients of addr are missing, even if no finding says so any more.
func (s Status) hasMissingClients(addr netip.Addr) bool {
	return slices.ContainsFunc(s.Addresses, func(ip Address) bool { return ip.IP == addr && ip.MissingClients != nil })
}
