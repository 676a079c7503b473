package cluster

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm/placement"
)

// These are the shortest times from the start of one round of a comparison to the start of the next. The rounds get rarer while
// nothing speaks against the silent holder, because a firewall that bans the standby would make it look lost.
const (
	compareInterval = 500 * time.Millisecond
	// servingInterval applies for the first earlySilence, in which a second fault is most likely, and calmInterval after that.
	servingInterval = time.Second
	earlySilence    = 8 * time.Second
	calmInterval    = 3 * time.Second
)

// Comparer makes one round of the comparison of this balancer with the silent holder of the floating IP ip. public is the
// holder's own public address, or the zero Addr. A round ends within 3 s, or with ctx.
type Comparer func(ctx context.Context, ip, public netip.Addr, ports []uint16) placement.Round

// comparison is the schedule of a standby that compares itself with the silent holder of its pair.
type comparison struct {
	since   time.Time // when the holder fell silent
	running bool
	beganAt time.Time        // of the last round
	round   *placement.Round // a round that has ended, and that no Decision has seen yet
}

// compareWithHolder starts the next round if one is due, and returns when to call it again.
func (l *loop) compareWithHolder(v placement.View, now time.Time) (next time.Time) {
	t := l.lead
	i, ip := v.FindSilentHolder()
	if i < 0 {
		t.comparison = nil // A round that is still running belongs to a silence that has ended.
		return time.Time{}
	}
	t.comparison = cmp.Or(t.comparison, &comparison{since: now})
	c := t.comparison
	if c.running || l.cfg.Compare == nil {
		return time.Time{}
	}
	if due := c.beganAt.Add(c.chooseInterval(v.Members[i].Comparison)); due.After(now) {
		return due
	}
	c.running, c.beganAt = true, now
	public, ports := findPublicAddress(v.Members[i], ip), *l.ports.Load()
	l.wg.Go(func() {
		round := l.cfg.Compare(t.ctx, ip, public, ports)
		l.postToLoop(func(l *loop) {
			c.running, c.round = false, &round
			l.log.Debug("compared with the silent holder", "round", round)
		})
	})
	return time.Time{}
}

// chooseInterval returns the time from the last round to the next.
func (c *comparison) chooseInterval(result placement.Comparison) time.Duration {
	switch {
	case !result.IsCalm():
		return compareInterval
	case c.beganAt.Sub(c.since) < earlySilence:
		return servingInterval
	}
	return calmInterval
}

// findPublicAddress returns the holder's own public address in the family of ip, or the zero Addr.
func findPublicAddress(holder placement.Candidate, ip netip.Addr) netip.Addr {
	if holder.Report == nil || holder.Report.Outside == nil {
		return netip.Addr{}
	}
	return holder.Report.Outside.PublicAddress(ip)
}
