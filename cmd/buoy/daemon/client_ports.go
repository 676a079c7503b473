package daemon

import (
	"slices"

	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/fsm"
)

// maxPortRanges limits what a report says about ports. With more ranges, the ports count as unknown.
const maxPortRanges = haproxycfg.MaxPortRanges

// portTracker follows at which ports HAProxy serves clients. The zero value is ready for use.
type portTracker struct {
	process   int // the process of HAProxy that ports describes; 0 if they are not known
	ports     fsm.ClientPorts
	wasHolder bool // at the last update
}

// portSource is what haproxy.cfg says about the ports. hostcheck.Installation implements it.
type portSource interface {
	ListClientPorts() (ranges [][2]uint16, known bool)
	ListDefaultPorts() []uint16
	ListUnbridgedPorts() []uint16
}

// update returns the ports of the HAProxy with this process ID, or nil if they are not known. A process can gain ports, when a frontend
// is enabled again, but never loses any: a frontend is disabled only for a while, and a change of haproxy.cfg has no effect until the
// next reload.
func (t *portTracker) update(process int, file portSource, isHolder bool) *fsm.ClientPorts {
	hasHeld := isHolder || t.wasHolder // The address may have left just after a reload.
	t.wasHolder = isHolder
	ranges, known := file.ListClientPorts()
	losesPort := slices.ContainsFunc(t.ports.Served, func(r [2]uint16) bool { return !slices.Contains(ranges, r) })
	if known && len(ranges) <= maxPortRanges && (process != t.process || !losesPort) {
		t.process, t.ports.Served, t.ports.Default = process, ranges, file.ListDefaultPorts()
		t.ports.Unbridged = file.ListUnbridgedPorts()
	}
	if process == 0 || process != t.process {
		return nil
	}
	if hasHeld {
		var used []uint16
		for _, r := range t.ports.Served {
			used = append(used, r[0], r[1])
		}
		if len(t.ports.Used) < 2*maxPortRanges { // Otherwise the ports of former configurations are forgotten.
			used = append(used, t.ports.Used...)
		}
		slices.Sort(used)
		t.ports.Used = slices.Compact(used)
	}
	return new(t.ports)
}
