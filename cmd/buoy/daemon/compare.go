package daemon

import (
	"context"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
)

// addComparer creates p.comparer, and gives it to a node that could be part of a pair. It does not look at the key `pair`, which a
// reload may set.
func (p *parts) addComparer(node *cluster.Config) {
	p.comparer = wiring.NewComparer(p.current.Load, &p.haproxySites)
	if p.comparer != nil && p.cfg.Provider.Cloud != nil {
		node.Compare, node.PrepareComparison = p.comparer.Compare, p.comparer.ChooseSite
	}
}

// askOwnBalancer is healthcheck.Site.Ask.
func (p *parts) askOwnBalancer(ctx context.Context) (unanswered int) {
	if p.comparer == nil || len(p.cfg.FloatingIPs) == 0 {
		return 0
	}
	// Only the ports of buoy.yaml get requests, because a server behind another port may ban the sender.
	return p.comparer.CountUnanswered(ctx, p.cfg.FloatingIPs[0], p.current.Load().Ports)
}
