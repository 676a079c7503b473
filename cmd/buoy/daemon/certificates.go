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

// inspectionTime is how long one inspection continues the scan. A longer scan goes on at the next check of HAProxy. The
// pauses limit the load on HAProxy, and let the state follow a reload soon.
const inspectionTime = time.Second

// certificateWatcher remembers the last inspection of the clients' certificates, and requests another one whenever the result
// may have changed. It is safe for concurrent use.
type certificateWatcher struct {
	wake chan struct{}             // makes the host check inspect the certificates
	scan hostcheck.CertificateScan // only the host check uses it

	mu           sync.Mutex
	last         hostcheck.Certificates
	expired      *int // the result of countExpired
	isInspecting bool
	hasAdvanced  bool           // the latest inspection has moved the scan on
	inspectedAt  time.Time      // when the latest inspection began
	config       *config.Config // of the latest inspection
	loadedAt     time.Time      // when the running HAProxy was first seen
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
	began := w.beginInspection()
	found := w.scan.Inspect(ctx, c, nil, inspectionTime)
	w.record(began, found)
	return found.Fault
}

// lastIfCurrent returns the last inspection, and whether it can stand in for a new one with the configuration c. If not, it
// expects the caller to inspect now.
func (w *certificateWatcher) lastIfCurrent(c *config.Config) (last hostcheck.Certificates, isCurrent bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isCurrent = w.last.Fault != nil && !w.last.IsUnfinished && c == w.config && !w.isDue() &&
		time.Since(w.inspectedAt) < hostcheck.Interval
	w.config = c
	return w.last, isCurrent
}

// beginInspection notes that an inspection is running, and returns the time.
func (w *certificateWatcher) beginInspection() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isInspecting = true
	return time.Now()
}

// record stores the result of an inspection that began at the given time.
func (w *certificateWatcher) record(began time.Time, found hostcheck.Certificates) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if (found.State == fsm.CertificateExpired) != (w.last.State == fsm.CertificateExpired) {
		w.settlesAt = began.Add(fsm.BrokenAfter)
	}
	switch {
	case found.State == "":
		w.expired = nil
	case !found.IsUnfinished || found.Expired > 0 || w.expired != nil:
		w.expired = new(found.Expired)
	}
	w.hasAdvanced = found.Checked > 0 && found.Checked < found.Names && found.Checked != w.last.Checked
	w.last, w.inspectedAt, w.isInspecting = found, began, false
}

// refreshState returns the state of the certificates of a HAProxy that has been running since loadedAt. It also
// requests an inspection if one is due. The check of HAProxy calls it about once a second.
func (w *certificateWatcher) refreshState(loadedAt time.Time) fsm.CertificateState {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.loadedAt = loadedAt
	if w.isDue() && !w.isInspecting {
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

// countExpired returns how many expired certificates are known. It returns nil if there is no certificate, and until
// the first scan has either finished or found an expired one.
func (w *certificateWatcher) countExpired() *int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.expired
}

// The following methods need the lock.

// isDue reports whether the result of the last inspection may have changed, or needs to be confirmed or completed.
func (w *certificateWatcher) isDue() bool {
	hasOneExpired := !w.last.NextExpiry.IsZero() && time.Now().After(w.last.NextExpiry)
	needsRepeating := (w.isSettling() || w.last.IsUnfinished) && time.Since(w.inspectedAt) >= fsm.BrokenAfter
	return w.isOutdated() || hasOneExpired || w.hasAdvanced || needsRepeating
}

// isOutdated reports whether HAProxy has been reloaded since the last inspection, or its last valid certificate has expired.
func (w *certificateWatcher) isOutdated() bool {
	hasRunOut := w.last.State == fsm.CertificateValid && time.Now().After(w.last.ValidUntil)
	return hasRunOut || w.inspectedAt.Before(w.loadedAt)
}

func (w *certificateWatcher) isSettling() bool { return w.inspectedAt.Before(w.settlesAt) }
