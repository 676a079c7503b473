package view

import (
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// hasNoNetwork reports whether this node reaches neither another member nor the cloud.
func (s Status) hasNoNetwork() bool {
	if !s.FailsNetworkTest {
		return false
	}
	if s.Leads() { // It is the member of a pair that has the vote.
		partner := s.PartnerOf(s.Self)
		isReachedFromOutside := partner.MayServe() && partner.Comparison.HolderServes
		return partner.ReasonCode == fsm.ReasonUnreachable && !isReachedFromOutside
	}
	return !s.reachesAnyMachine()
}

// addNoNetwork returns found, and the finding that this node has no network. Its remedy replaces all advice about the other members,
// which are probably well.
func (s Status) addNoNetwork(found []Finding) []Finding {
	advice := remedy.Advise("check its links, routes and firewall: %s", remedy.Command("ip address"))
	for i, f := range found {
		if f.Member != s.Self || f.Code == NoServer {
			found[i] = f.WithAdvice(advice)
		}
	}
	fact := s.Self + " has no network: it reaches neither another member nor the cloud"
	if s.OnOwnNetwork() {
		fact = s.Self + " has no network: all its links are down"
	}
	return append(found, NewFinding(NoNetwork, fact).WithAdvice(advice).About(s.Self))
}
