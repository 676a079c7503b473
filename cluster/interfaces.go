package cluster

import (
	"cmp"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// retryWhereCarrierReturned repeats at once the failed calls about the addresses of an interface whose carrier has
// returned. It is for a machine with Config.Interfaces. With only one interface, endClaimFault does that.
func (l *loop) retryWhereCarrierReturned(now time.Time) {
	if l.cfg.Interfaces == nil {
		return
	}
	_, report := l.self.get()
	before := l.lead.lostCarriers
	l.lead.lostCarriers = cmp.Or(report.Outside, &fsm.Outside{}).ListLostCarriers()
	for ip, addr := range l.lead.addresses {
		name := l.cfg.Interfaces.NameOf(ip)
		if addr.failures > 0 && slices.Contains(before, name) && !slices.Contains(l.lead.lostCarriers, name) {
			addr.resumeAt(now)
		}
	}
}
