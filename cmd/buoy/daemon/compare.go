package daemon

import (
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
)

// newComparer creates p.comparer and returns its function for the node, or nil. It does not look at the key `pair`, which a reload
// may set.
func (p *parts) newComparer() cluster.Comparer {
	p.comparer = wiring.NewComparer(p.current.Load, func() int {
		process, _ := findHAProxyState(p.monitor.Statuses()) // The monitor is made after the node, and before the node runs.
		return process
	})
	if p.comparer == nil {
		return nil
	}
	return p.comparer.Compare
}
