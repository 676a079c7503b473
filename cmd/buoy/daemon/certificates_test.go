package daemon

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/fsm"
)

// watchedBalancer is a HAProxy with one certificate, and the watcher of its daemon.
type watchedBalancer struct {
	*testing.T
	watcher          certificateWatcher
	loadedAt, expiry time.Time
	timesOut         bool // inspections get no answer
	inspections      int
}

// startWatchedBalancer starts a HAProxy whose certificate is valid for this long.
func startWatchedBalancer(t *testing.T, validFor time.Duration) *watchedBalancer {
	t.Helper()
	b := &watchedBalancer{T: t}
	b.watcher.wake = make(chan struct{}, 1)
	b.reload(validFor)
	return b
}

func (b *watchedBalancer) reload(validFor time.Duration) {
	b.loadedAt, b.expiry = time.Now(), time.Now().Add(validFor)
}

// reports checks that the watcher has this state for so many seconds. Inspections run only when it requests them.
func (b *watchedBalancer) reports(want fsm.CertificateState, seconds int) {
	b.Helper()
	for second := range seconds {
		if got := b.watcher.refreshState(b.loadedAt); got != want {
			b.Fatalf("after %d of %d s, the state is %q, want %q", second, seconds, got, want)
		}
		select {
		case <-b.watcher.wake:
			b.inspections++
			b.watcher.record(time.Now(), b.inspect())
		default:
		}
		time.Sleep(time.Second)
	}
}

func (b *watchedBalancer) inspect() hostcheck.Certificates {
	switch {
	case b.timesOut:
		return hostcheck.Certificates{State: fsm.CertificateUnchecked, IsUnfinished: true}
	case time.Now().Before(b.expiry):
		return hostcheck.Certificates{State: fsm.CertificateValid, ValidUntil: b.expiry}
	}
	return hostcheck.Certificates{State: fsm.CertificateExpired}
}

// TestCertificateExpiresAndIsRenewed: both changes count only after fsm.BrokenAfter, in which the other balancers notice them too.
func TestCertificateExpiresAndIsRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startWatchedBalancer(t, 59500*time.Millisecond)
		b.reports(fsm.CertificateUnchecked, 1)
		b.reports(fsm.CertificateValid, 59)
		b.reports(fsm.CertificateUnchecked, 1)
		b.reports(fsm.CertificateDoubtful, 5)
		b.reports(fsm.CertificateExpired, 60)
		if b.inspections != 3 {
			t.Errorf("%d inspections, want one at the start, one at the expiry, and one to confirm that", b.inspections)
		}

		b.reload(-time.Hour)
		b.reports(fsm.CertificateExpired, 10)

		b.reload(time.Hour)
		b.reports(fsm.CertificateExpired, 1)
		b.reports(fsm.CertificateDoubtful, 5)
		b.reports(fsm.CertificateValid, 10)
	})
}

// TestCertificateOfANewProcess: a valid certificate says nothing about the next process, and a failed inspection is repeated soon.
func TestCertificateOfANewProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startWatchedBalancer(t, time.Hour)
		b.reports(fsm.CertificateUnchecked, 1)
		b.reports(fsm.CertificateValid, 10)

		b.reload(time.Hour)
		b.timesOut = true
		b.reports(fsm.CertificateUnchecked, 1)
		b.timesOut = false
		b.reports(fsm.CertificateUnchecked, 5)
		b.reports(fsm.CertificateValid, 10)

		b.reload(-time.Hour)
		b.reports(fsm.CertificateUnchecked, 1)
		b.reports(fsm.CertificateDoubtful, 5)
		b.reports(fsm.CertificateExpired, 1)
	})
}

// TestLastingFaultIsOnlyRechecked: the host check runs every 10 s while it has a finding, but scans all sites only for a reason.
func TestLastingFaultIsOnlyRechecked(t *testing.T) {
	for name, tc := range map[string]struct {
		after time.Duration
		// change returns the configuration for the next run.
		change func(w *certificateWatcher, c *config.Config) *config.Config
		scans  bool
	}{
		"nothing has changed":  {after: time.Minute},
		"another site expires": {after: 3 * time.Minute, scans: true},
		"the interval has passed": {after: hostcheck.Interval, scans: true, change: func(w *certificateWatcher, c *config.Config) *config.Config {
			w.last.NextExpiry = time.Time{}
			return c
		}},
		"HAProxy was reloaded": {after: time.Minute, scans: true, change: func(w *certificateWatcher, c *config.Config) *config.Config {
			w.refreshState(time.Now())
			return c
		}},
		"buoy was reloaded": {after: time.Minute, scans: true, change: func(*certificateWatcher, *config.Config) *config.Config {
			return &config.Config{}
		}},
		"the fault has changed": {after: time.Minute, scans: true, change: func(w *certificateWatcher, c *config.Config) *config.Config {
			w.last.Recheck = func(context.Context) bool { return false }
			return c
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &config.Config{} // It has no ports, so a scan finds no fault.
				w := &certificateWatcher{config: c}
				w.record(time.Now(), hostcheck.Certificates{
					State: fsm.CertificateValid, ValidUntil: time.Now().Add(time.Hour), NextExpiry: time.Now().Add(2 * time.Minute),
					Fault: hostcheck.ErrExpired, Recheck: func(context.Context) bool { return true },
				})
				time.Sleep(tc.after)
				if tc.change != nil {
					c = tc.change(w, c)
				}
				if hasScanned := w.inspect(t.Context(), c) == nil; hasScanned != tc.scans {
					t.Errorf("scanned: %v, want %v", hasScanned, tc.scans)
				}
			})
		})
	}
}

// TestUnfinishedScanGoesOn: a scan that advances continues at the next check of HAProxy, and one that is stuck after
// fsm.BrokenAfter. A finding does not stop it.
func TestUnfinishedScanGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &certificateWatcher{wake: make(chan struct{}, 1)}
		found := hostcheck.Certificates{
			State: fsm.CertificateValid, ValidUntil: time.Now().Add(time.Hour), Fault: hostcheck.ErrExpired,
			IsUnfinished: true, Checked: 10, Names: 20,
		}
		want := func(when string, isWoken bool) {
			t.Helper()
			if state := w.refreshState(time.Time{}); state != fsm.CertificateValid || (len(w.wake) > 0) != isWoken {
				t.Fatalf("%s: the state is %q, with %d signals", when, state, len(w.wake))
			}
			if isWoken {
				<-w.wake
			}
		}
		w.record(time.Now(), found)
		want("after progress", true)
		began := w.beginInspection()
		want("during an inspection", false)

		w.record(began, found)
		want("without progress", false)
		if _, isCurrent := w.lastIfCurrent(nil); isCurrent {
			t.Error("an unfinished scan stands in for a new one")
		}
		time.Sleep(fsm.BrokenAfter)
		want("a little later", true)

		found.IsUnfinished, found.Checked = false, 20
		w.record(time.Now(), found)
		time.Sleep(time.Minute)
		want("at the end", false)
	})
}

// TestCountOfExpiredCertificates: an unfinished first scan does not claim that none has expired, and a count that is
// known lasts through a scan that gets no answer.
func TestCountOfExpiredCertificates(t *testing.T) {
	const unknown = -1
	var w certificateWatcher
	for i, step := range []struct {
		found hostcheck.Certificates
		want  int
	}{
		{hostcheck.Certificates{State: fsm.CertificateValid, IsUnfinished: true}, unknown},
		{hostcheck.Certificates{State: fsm.CertificateValid, IsUnfinished: true, Expired: 1}, 1},
		{hostcheck.Certificates{State: fsm.CertificateUnchecked, IsUnfinished: true, Expired: 1}, 1},
		{hostcheck.Certificates{State: fsm.CertificateValid, IsUnfinished: true}, 0},
		{hostcheck.Certificates{}, unknown},
		{hostcheck.Certificates{State: fsm.CertificateValid}, 0},
	} {
		w.record(time.Now(), step.found)
		if got := *cmp.Or(w.countExpired(), new(unknown)); got != step.want {
			t.Errorf("step %d: %d, want %d", i+1, got, step.want)
		}
	}
}
