package placement

import (
	"cmp"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
)

// findMissingPorts sets missingPorts in each member. A port is missing on a balancer if a holder has served clients there, and
// another balancer still has it. The last report of a member that no longer answers counts too: it may be that of a lost holder.
func (v *View) findMissingPorts() {
	var used []uint16
	for _, candidate := range v.Members {
		ports := candidate.reportedPorts()
		if ports == nil {
			continue
		}
		used = append(used, ports.Used...)
		if v.holdsAny(candidate) { // A new holder needs some seconds to report its ports as used.
			for _, ends := range ports.Served {
				used = append(used, ends[:]...)
			}
		}
	}
	slices.Sort(used)
	for _, port := range slices.Compact(used) {
		if !slices.ContainsFunc(v.Members, func(other Candidate) bool { return other.Report.ServesPort(port) }) {
			continue // The port is retired.
		}
		for i, candidate := range v.Members {
			if candidate.reportedPorts() != nil && !candidate.Report.ServesPort(port) {
				v.Members[i].missingPorts = append(candidate.missingPorts, port)
			}
		}
	}
}

// MissingPorts returns the ports that the member's balancer lacks, although a holder has served clients there and another balancer
// still has them. The Candidate must come from a Decision.
func (c Candidate) MissingPorts() []uint16 { return c.missingPorts }

// splitMissingPorts returns the names of the ports that standby lacks: those that are in the holder's `ports` setting and open
// there, and the further ones.
func splitMissingPorts(holder, standby Candidate) (listed, further []string) {
	for _, port := range standby.missingPorts {
		name := fsm.PortName(port)
		if holder.Report.ServesPort(port) && holder.listsPort(port) {
			listed = append(listed, name)
		} else {
			further = append(further, name)
		}
	}
	return listed, further
}

// reportedPorts returns the ports at which the member's balancer serves clients, or nil if they are not known.
func (c Candidate) reportedPorts() *fsm.ClientPorts {
	if c.Report == nil {
		return nil
	}
	return c.Report.ClientPorts
}

// listsPort reports whether the member's health check or its daemon watches port, as it does with those of `ports`.
func (c Candidate) listsPort(port uint16) bool {
	_, isChecked := cmp.Or(c.reportedService(), &fsm.Service{}).FindBackend(fsm.PortName(port))
	mayBeIdle := slices.Contains(cmp.Or(c.reportedPorts(), &fsm.ClientPorts{}).Default, port)
	return isChecked || (slices.Contains(c.Report.Ports, port) && !mayBeIdle)
}
