package daemon

import (
	"context"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/wakeup"
)

// certificateWatcher remembers the last inspection of the clients' certificates, and requests another one whenever the result
// may have changed. It is safe for concurrent use.
type certificateWatcher struct {
	wake chan struct{} // makes the host check inspect the certificates

	mu          sync.Mutex
	last        hostcheck.Certificates
	inspectedAt time.Time      // when the latest inspection began
	config      *config.Config // of the latest inspection
	loadedAt    time.Time      // when the running HAProxy was first seen
	// settlesAt is fsm.BrokenAfter after an inspection has found that the last certificate has expired, or has been replaced. The
	// state is doubtful until a later inspection confirms that, because the balancers notice a shared change at different times.
	settlesAt time.Time
}

// inspect is the host check of the certificates. It records what it finds. The host check runs every few seconds while it has
// a finding, so a lasting fault is confirmed with one connection instead of a connection for each site.
func (w *certificateWatcher) inspect(ctx context.Context, c *config.Config) error {
	if last, isCurrent := w.lastIfCurrent(c); isCurrent && (last.Recheck == nil || last.Recheck(ctx)) {
		return last.Fault
	}
	began := time.Now()
	found := hostcheck.InspectCertificates(ctx, c, nil)
	w.record(began, found)
	return found.Fault
}

// lastIfCurrent returns the last inspection, and whether it can stand in for a new one with the configuration c. If not, it
// expects the caller to inspect now.
func (w *certificateWatcher) lastIfCurrent(c *config.Config) (last hostcheck.Certificates, isCurrent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isCurrent = w.last.Fault != nil && c == w.config && !w.isDue() && time.Since(w.inspectedAt) < hostcheck.Interval
	w.config = c
	return w.last, isCurrent
}

// record stores the result of an inspection that began at the given time.
func (w *certificateWatcher) record(began time.Time, found hostcheck.Certificates) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if (found.State == fsm.CertificateExpired) != (w.last.State == fsm.CertificateExpired) {
		w.settlesAt = began.Add(fsm.BrokenAfter)
	}
	w.last, w.inspectedAt = found, began
}

// refreshState returns the state of the certificates of a HAProxy that has been running since loadedAt. It also
// requests an inspection if one is due. The check of HAProxy calls it about once a second.
func (w *certificateWatcher) refreshState(loadedAt time.Time) fsm.CertificateState {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loadedAt = loadedAt
	if w.isDue() {
		wakeup.Send(w.wake)
	}
	switch {
	case w.isSettling():
		return fsm.CertificateDoubtful
	case w.isOutdated() && (w.last.State == fsm.CertificateValid || w.last.State == ""):
		return fsm.CertificateUnchecked // An expired or doubtful state lasts through a reload, until an inspection ends it.
	}
	return w.last.State
}

// countExpired returns how many expired certificates the last inspection has found, or nil if it has seen no certificate.
func (w *certificateWatcher) countExpired() *int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.last.State == "" || w.last.State == fsm.CertificateUnchecked {
		return nil
	}
	return new(w.last.Expired)
}

// The following methods need the lock.

// isDue reports whether the result of the last inspection may have changed, or needs to be confirmed.
func (w *certificateWatcher) isDue() bool {
	hasOneExpired := !w.last.NextExpiry.IsZero() && time.Now().After(w.last.NextExpiry)
	needsRepeating := w.isSettling() || w.last.State == fsm.CertificateUnchecked
	return w.isOutdated() || hasOneExpired || (needsRepeating && time.Since(w.inspectedAt) >= fsm.BrokenAfter)
}

// isOutdated reports whether HAProxy has been reloaded since the last inspection, or its last valid certificate has expired.
func (w *certificateWatcher) isOutdated() bool {
	hasRunOut := w.last.State == fsm.CertificateValid && time.Now().After(w.last.ValidUntil)
	return hasRunOut || w.inspectedAt.Before(w.loadedAt)
}

func (w *certificateWatcher) isSettling() bool { return w.inspectedAt.Before(w.settlesAt) }
