package notify

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// setLeast reloads a with these targets, each with its least severity.
func setLeast(a *Alerts, leasts map[*fakeTarget]view.Severity) {
	var targets []urlTarget
	for fake, least := range leasts {
		t := withURLs(fake)[0]
		t.least = least
		targets = append(targets, t)
	}
	a.Replace(newAlerts(targets, a.log))
	wait(0)
}

// playEachSeverity causes an info, a warning and a critical alert, and then the ends of the last two.
func playEachSeverity(a *Alerts) {
	transfer := moved("lb2", "an operator has asked for it")
	transfer.Code = fsm.ReasonRequested
	for _, e := range []fsm.Event{
		transfer, away(fsm.PhaseBegan), clientsGetErrors(fsm.PhaseBegan),
		clientsGetErrors(fsm.PhaseOver), away(fsm.PhaseOver),
	} {
		a.Notify(e)
		wait(time.Minute)
	}
}

// wantsSeverities compares the severities in the titles that f has got.
func (f *fakeTarget) wantsSeverities(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, title := range f.titles {
		got = append(got, strings.Split(title, ": ")[1])
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", f.titles, want)
	}
}

func TestATargetGetsNothingBelowItsLeastSeverity(t *testing.T) {
	all, info, warning, critical := &fakeTarget{}, &fakeTarget{}, &fakeTarget{}, &fakeTarget{}
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		setLeast(a, map[*fakeTarget]view.Severity{
			all: "", info: view.SeverityInfo, warning: view.SeverityWarning, critical: view.SeverityCritical,
		})
		playEachSeverity(a)
	})
	all.wantsSeverities(t, "info warning critical critical warning")
	info.wantsSeverities(t, "info warning critical critical warning")
	warning.wantsSeverities(t, "warning critical critical warning")
	critical.wantsSeverities(t, "critical critical")
}

func TestAReloadChangesOnlyTheLeastSeverity(t *testing.T) {
	raised, lowered := &fakeTarget{}, &fakeTarget{}
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		setLeast(a, map[*fakeTarget]view.Severity{raised: "", lowered: view.SeverityCritical})
		setLeast(a, map[*fakeTarget]view.Severity{raised: view.SeverityCritical, lowered: ""})
		playEachSeverity(a)
	})
	raised.wantsSeverities(t, "critical critical")
	lowered.wantsSeverities(t, "info warning critical critical warning")
}

func TestANewTargetInheritsOnlyWhatItWants(t *testing.T) {
	pager := &fakeTarget{}
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		playEachSeverity(a)
		setLeast(a, map[*fakeTarget]view.Severity{pager: view.SeverityCritical})
		wait(time.Minute)
	}, &fakeTarget{hangs: true})
	pager.wantsSeverities(t, "critical critical")
}

func TestATestReachesEveryTarget(t *testing.T) {
	pager := &fakeTarget{}
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		setLeast(a, map[*fakeTarget]view.Severity{pager: view.SeverityCritical})
		if err := a.Test(t.Context(), testIdentity, fsm.Event{}, func(string) {}); err != nil {
			t.Error(err)
		}
	})
	pager.wantsSeverities(t, "info")
}

func TestAFullQueueKeepsTheCriticalAlerts(t *testing.T) {
	target := &fakeTarget{}
	target.fault.Store(new(errors.New("no route")))
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		playEachSeverity(a)
		for i := range 2 * maxAlerts {
			e := moved(fmt.Sprint("instance ", i), "it had been moved away")
			e.At = time.Now()
			a.Notify(e)
			wait(time.Second)
		}
		target.fault.Store(nil)
		wait(10 * time.Minute)
	}, target)
	count := func(part string) int {
		return strings.Count(strings.Join(target.titles, "\n"), part)
	}
	newest := fmt.Sprint("instance ", 2*maxAlerts-1)
	if len(target.titles) != maxAlerts || count(": critical: ") != 2 || count(": info: ") != 0 || count(newest) != 1 {
		t.Errorf("want both critical alerts and the newest warnings: %q", target.titles)
	}
}
