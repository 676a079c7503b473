package walk

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

// guard is the cluster.Guard of a machine with keep_without_majority. The segment here is never split, and a deaf machine sends no stray
// ARP requests: package layer2 and test/systemd have those cases.
type guard struct{ process }

// The times are those of package layer2.
const (
	guardInterval = 250 * time.Millisecond
	routerTimeout = time.Second
)

func (g guard) CanKeep(context.Context, ...netip.Addr) bool { return g.checkLocked(g.canSend) }

func (g guard) IsKept(ip netip.Addr) bool {
	return g.checkLocked(func() bool { return g.keeps(ip) })
}

func (g guard) Keep(ctx context.Context, term uint64) {
	g.locked(func() {
		for carried, claim := range g.cloud.carried {
			if carried.machine == g.machine && claim.term <= term && !g.isKilled() {
				g.cloud.carried[carried] = carriedClaim{term: claim.term, isKept: true}
			}
		}
	})
	heardRouterAt := time.Now()
	for slices.ContainsFunc(g.ips, g.IsKept) && ctx.Err() == nil {
		g.locked(func() {
			if g.canSend() {
				heardRouterAt = time.Now()
			}
			for _, ip := range g.ips {
				if g.keeps(ip) && !g.isKilled() && (g.findOtherCarrier(ip) != nil || time.Since(heardRouterAt) >= routerTimeout) {
					delete(g.cloud.carried, carriedAddress{g.machine, ip})
				}
			}
		})
		_ = clock.Sleep(ctx, guardInterval) // The loop ends with ctx.
	}
}

// keeps reports whether the machine has ip only because of its guard. The caller has the lock.
func (m *machine) keeps(ip netip.Addr) bool { return m.cloud.carried[carriedAddress{m, ip}].isKept }

// announce makes the machines that only keep ip, and hear this one, give it up. The caller has the lock.
func (m *machine) announce(ip netip.Addr) {
	for _, other := range m.machines {
		if other.keeps(ip) && other.daemon != nil && other.hears(m, ip) {
			delete(m.cloud.carried, carriedAddress{other, ip})
		}
	}
}
