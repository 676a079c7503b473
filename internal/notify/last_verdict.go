package notify

import (
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// verdictLifetime is how long a good verdict counts without a further look. A rest and a slow look take less than
// 10 s together, so the verdict only expires if a look hangs.
const verdictLifetime = 15 * time.Second

// lastVerdict is what the last look has shown about the clients.
type lastVerdict struct {
	saysServed bool
	lookedAt   time.Time
}

// recordVerdict records the verdict in status. Only one goroutine may call it.
func (a *Alerts) recordVerdict(now time.Time, status view.Diagnosis) {
	next := lastVerdict{saysServed: status.AreClientsServed(a.verdict.saysServed), lookedAt: now}
	a.briefMu.Lock()
	defer a.briefMu.Unlock()
	a.verdict = next
}

// AreClientsServed reports whether the last look at the verdict has shown that clients are served, or seem to be.
// It asks nobody. It reports false before the first look, which Run takes after a second.
func (a *Alerts) AreClientsServed() bool {
	a.briefMu.Lock()
	defer a.briefMu.Unlock()
	return a.verdict.saysServed && time.Since(a.verdict.lookedAt) < verdictLifetime
}
