package cluster

import (
	"maps"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// portGapDelay is how long a balancer must lack a port before the status warns. A deployment may take a minute to reach all members,
// and each of them reads its ports only every 20 s.
const portGapDelay = 85 * time.Second

// SetClientPorts sets the ports at which the balancer on this machine serves clients, or nil if they are not known. The status warns
// if the members differ. The caller must not change ports afterwards.
func (n *Node) SetClientPorts(ports *fsm.ClientPorts) { n.clientPorts.Store(ports) }

// listClientPorts returns the ports of the balancers that answer this leader and know their ports, by name.
func (l *loop) listClientPorts() map[string]fsm.ClientPorts {
	all := map[string]fsm.ClientPorts{}
	if own := l.clientPorts.Load(); own != nil {
		all[l.cfg.Member.Name] = *own
	}
	for _, p := range l.lead.peers {
		if p.contact.ClientPorts != nil && !p.answeredAt.IsZero() {
			all[p.contact.Name] = *p.contact.ClientPorts
		}
	}
	return all
}

// portGap is a port that one balancer lacks, although a holder has served clients there and another balancer still has it.
type portGap struct {
	member string
	port   uint16
}

// portGaps follows the gaps from one tick to the next. The zero value is ready for use.
type portGaps struct {
	since     map[portGap]time.Time
	servedBy  map[uint16]string // a balancer that has the port
	updatedAt time.Time
}

// update compares the ports of the balancers, which are given by name.
func (g *portGaps) update(balancers map[string]fsm.ClientPorts, now time.Time) {
	before := g.since
	if now.Sub(g.updatedAt) > lostTermLifetime { // Another member has led since.
		before = nil
	}
	*g = portGaps{since: map[portGap]time.Time{}, servedBy: map[uint16]string{}, updatedAt: now}
	names := slices.Sorted(maps.Keys(balancers))
	for _, ports := range balancers {
		for _, port := range ports.Used {
			serves := func(name string) bool { return servesPort(balancers[name], port) }
			first := slices.IndexFunc(names, serves)
			if first < 0 {
				continue
			}
			g.servedBy[port] = names[first]
			for _, name := range slices.DeleteFunc(slices.Clone(names), serves) {
				gap := portGap{name, port}
				g.since[gap] = fsm.Earliest(before[gap], now)
			}
		}
	}
}

func servesPort(balancer fsm.ClientPorts, port uint16) bool {
	return slices.ContainsFunc(balancer.Served, func(r [2]uint16) bool { return r[0] <= port && port <= r[1] })
}

// findings returns a warning for each balancer that has lacked a port for portGapDelay.
func (g *portGaps) findings(now time.Time) (found []view.Finding) {
	if now.Sub(g.updatedAt) > lostTermLifetime {
		return nil
	}
	lacking := map[string][]uint16{}
	for gap, since := range g.since {
		if g.updatedAt.Sub(since) >= portGapDelay {
			lacking[gap.member] = append(lacking[gap.member], gap.port)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(lacking)) {
		ports := slices.Sorted(slices.Values(lacking[name]))
		found = append(found, view.MissingPortsFinding(name, ports, g.servedBy[ports[0]]))
	}
	return found
}
