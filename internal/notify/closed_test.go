package notify

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

func newClosedMailbox() *fakeTarget {
	f := &fakeTarget{}
	f.fault.Store(new(error(permanentRefusalError{error: refusedRecipientError{errors.New("550 no such mailbox")}})))
	return f
}

func TestAClosedMailboxIsTriedEveryFiveMinutes(t *testing.T) {
	closed, open := newClosedMailbox(), &fakeTarget{}
	withAlerts(t, func(a *Alerts, log *testutil.Buffer) {
		for i := range 12 {
			a.Notify(moved(fmt.Sprint("lb", i), "it is gone"))
			wait(time.Second)
			if len(open.titles) != i+1 {
				t.Fatalf("the other recipient has %d of %d alerts", len(open.titles), i+1)
			}
			a.Replace(newAlerts(withURLs(closed, open), logger(log)))
			wait(time.Minute - time.Second)
		}
		closed.fault.Store(nil)
		wait(3 * time.Minute)
		want := []time.Duration{0, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute}
		if got := slices.Compact(closed.tries); len(closed.tries) != 3+12 || !slices.Equal(got, want) {
			t.Errorf("%d attempts after %v, want %v", len(closed.tries), got, want)
		}
		if !slices.Equal(closed.titles, open.titles) {
			t.Errorf("the mailbox is open again, and has %q, want %q", closed.titles, open.titles)
		}
	}, closed, open)
}

func TestARefusedTestStartsTheFiveMinutesAgain(t *testing.T) {
	closed := newClosedMailbox()
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		_ = a.Test(t.Context(), testIdentity, fsm.Event{}, func(string) {})
		a.Notify(moved("lb2", "lb2 is gone"))
		wait(time.Minute)
		_ = a.Test(t.Context(), testIdentity, fsm.Event{}, func(string) {})
		wait(6 * time.Minute)
		if want := []time.Duration{0, time.Minute, 6 * time.Minute}; !slices.Equal(closed.tries, want) {
			t.Errorf("tried after %v, want %v", closed.tries, want)
		}
	}, closed)
}

func TestAnAcceptedTestReleasesTheWaitingAlerts(t *testing.T) {
	closed := newClosedMailbox()
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		a.Notify(moved("lb2", "lb2 is gone"))
		a.Notify(away(fsm.PhaseBegan))
		wait(time.Minute)
		closed.fault.Store(nil)
		if err := a.Test(t.Context(), testIdentity, fsm.Event{}, func(string) {}); err != nil {
			t.Error(err)
		}
		wait(0)
		if len(closed.titles) != 3 || !strings.Contains(closed.titles[1], "has taken") || len(a.Warnings("lb1")) > 0 {
			t.Errorf("got %q, and the warnings %v", closed.titles, a.Warnings("lb1"))
		}
	}, closed)
}
