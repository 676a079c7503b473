package daemon

import (
	"context"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/fsm"
)

// certificateWatcher remembers the last inspection of the clients' certificates, and requests another one whenever the result
// may have changed. It is safe for concurrent use.
type certificateWatcher struct {
	wake chan struct{} // makes the host check inspect the certificates

	mu          sync.Mutex
	last        hostcheck.Certificates
	inspectedAt time.Time // when the latest inspection began
	// settlesAt is fsm.BrokenAfter after an inspection has found that the last certificate has expired, or has been replaced. The
	// state is doubtful until a later inspection confirms that, because the balancers notice a shared change at different times.
	settlesAt time.Time
}

// inspect is the host check of the certificates. It records what it finds.
func (w *certificateWatcher) inspect(ctx context.Context, c *config.Config) error {
	began := time.Now()
	found := hostcheck.InspectCertificates(ctx, c, nil)
	w.record(began, found)
	return found.Fault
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
	hasRunOut := w.last.State == fsm.CertificateValid && time.Now().After(w.last.ValidUntil)
	isOutdated := hasRunOut || w.inspectedAt.Before(loadedAt)
	isSettling := w.inspectedAt.Before(w.settlesAt)
	needsRepeating := isSettling || w.last.State == fsm.CertificateUnchecked
	if isOutdated || (needsRepeating && time.Since(w.inspectedAt) >= fsm.BrokenAfter) {
		select {
		case w.wake <- struct{}{}:
		default:
		}
	}
	switch {
	case isSettling:
		return fsm.CertificateDoubtful
	case isOutdated && (w.last.State == fsm.CertificateValid || w.last.State == ""):
		return fsm.CertificateUnchecked // An expired or doubtful state lasts through a reload, until an inspection ends it.
	}
	return w.last.State
}
