package notify

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

const lb3Stopped = ": lb3 does not answer: buoy has been stopped on lb3"

// showSilentMember makes the status say that lb3 does not answer. isOff says that it was stopped cleanly.
func (q *queueTest) showSilentMember(at time.Duration, isOff bool, drain *view.Drain) {
	q.until(at)
	q.status = sampleStatus("digitalocean", "healthy")
	lb3 := &q.status.Members[2]
	lb3.State, lb3.Off, lb3.Drain = view.StateUnreachable, isOff, drain
	q.status.Warn(q.status.UnansweredFinding("lb3"))
}

// drainFor returns a drain that ends at the given time after begin.
func (q *queueTest) drainFor(length time.Duration) *view.Drain {
	return &view.Drain{Since: q.begin, Until: new(q.begin.Add(length))}
}

func TestWhenASilentMemberIsSent(t *testing.T) {
	q := newQueueTest(t)
	for name, tc := range map[string]struct {
		isOff bool
		drain *view.Drain
		want  string
	}{
		"stopped":                         {true, nil, "5m0s" + lb3Stopped},
		"stopped in a drain without end":  {true, &view.Drain{Since: q.begin}, "5m0s" + lb3Stopped},
		"stopped in a drain with an end":  {true, q.drainFor(20 * time.Minute), "20m0s" + lb3Stopped},
		"stopped in a drain that is over": {true, q.drainFor(time.Minute), "5m0s" + lb3Stopped},
		"lost":                            {false, nil, "10s: lb3 does not answer"},
		"lost in a drain with an end":     {false, q.drainFor(20 * time.Minute), "10s: lb3 does not answer"},
	} {
		t.Run(name, func(t *testing.T) {
			q := newQueueTest(t)
			q.showSilentMember(0, tc.isOff, tc.drain)
			q.at(0, away(fsm.PhaseBegan))
			q.showLeader(time.Hour, "lb1", true)
			q.at(time.Hour, away(fsm.PhaseOver))
			q.until(2 * time.Hour)
			q.wants(tc.want, "1h0m10s: lb3 answers again")
			wantsKeys(t, q.messages, "warning lb3 []", "warning lb3 []")
		})
	}
}

func TestAnUndrainEndsTheQuietOfAStoppedMember(t *testing.T) {
	for undrainAt, want := range map[time.Duration]string{time.Minute: "5m0s", 8*time.Minute + time.Second: "8m10s"} {
		q := newQueueTest(t)
		q.showSilentMember(0, true, q.drainFor(20*time.Minute))
		q.at(0, away(fsm.PhaseBegan))
		q.showSilentMember(undrainAt, true, nil)
		q.until(time.Hour)
		q.wants(want + lb3Stopped)
	}
}

// TestAStoppedMemberThatReturnsInTimeIsNotSent: the leader hears of its start a moment before it counts as answering.
func TestAStoppedMemberThatReturnsInTimeIsNotSent(t *testing.T) {
	q := newQueueTest(t)
	drains := map[time.Duration]*view.Drain{4 * time.Minute: nil, 19 * time.Minute: q.drainFor(20 * time.Minute)}
	for backAt, drain := range drains {
		q := newQueueTest(t)
		q.showSilentMember(0, true, drain)
		q.at(0, away(fsm.PhaseBegan))
		q.showSilentMember(backAt-time.Second, false, drain)
		q.at(backAt+time.Second, away(fsm.PhaseOver))
		q.until(time.Hour)
		q.wants()
	}
}

func TestAMemberThatIsLostAfterACleanStopIsSentSoon(t *testing.T) {
	q := newQueueTest(t)
	q.showSilentMember(0, true, nil)
	q.at(0, away(fsm.PhaseBegan))
	q.showSilentMember(time.Minute+time.Second, false, nil) // Its daemon has started, and died.
	q.until(time.Hour)
	q.wants("1m20s: lb3 does not answer")

	q = newQueueTest(t)
	q.showSilentMember(0, true, nil)
	q.at(0, away(fsm.PhaseBegan))
	q.at(time.Minute, away(fsm.PhaseOver))
	q.showSilentMember(2*time.Minute, false, nil)
	q.at(2*time.Minute, away(fsm.PhaseBegan))
	q.until(2*time.Minute + settleTime)
	wantsKeys(t, q.messages, "warning lb3 []")
}

func TestAProblemAndItsEndHaveOneSeverity(t *testing.T) {
	for want, events := range map[view.Severity][]fsm.Event{
		view.SeverityInfo: {finding(string(view.Damped), "lb2", "")},
		view.SeverityWarning: {
			away(""), finding(string(view.Paused), "", ""), finding(string(view.CannotWrite), "lb2", ""),
			{Kind: fsm.EventBridged, Subject: "lb2"},
			{Kind: fsm.EventCertificate, Subject: "lb2"},
			{Kind: fsm.EventRole},
		},
		view.SeverityCritical: {clientsGetErrors(""), {Kind: fsm.EventClientsCutOff, Subject: "203.0.113.10"}},
	} {
		for _, e := range events {
			q := newQueueTest(t)
			e.Phase, e.State = fsm.PhaseBegan, fsm.VRRPFault
			q.at(0, e)
			e.Phase, e.State = fsm.PhaseOver, fsm.VRRPBackup
			q.at(time.Hour, e)
			q.until(2 * time.Hour)
			if len(q.messages) != 2 || q.messages[0].Severity != want || q.messages[1].Severity != want {
				t.Errorf("%s %s: %+v, want two that are %s", e.Kind, e.Finding, q.messages, want)
			}
		}
	}
}

// TestAnEndHasTheSeverityOfABeginningThatWasHeldBack: the first three losses of the leader have cost no address.
func TestAnEndHasTheSeverityOfABeginningThatWasHeldBack(t *testing.T) {
	for isLastAnOutage, want := range map[bool]view.Severity{false: view.SeverityWarning, true: view.SeverityCritical} {
		q := newQueueTest(t)
		for i := range outagesPerInterval + 1 {
			at := time.Duration(i) * time.Minute
			q.loseMajority(at, "lb2", func(s *diagnosis.Facts) {
				s.Addresses[0].Kept = i < outagesPerInterval || !isLastAnOutage
			})
			q.at(at+20*time.Second, leaderless("lb2", fsm.PhaseOver, fsm.VRRPBackup), role(fsm.VRRPBackup))
			q.status = sampleStatus("layer2", "healthy")
		}
		q.until(time.Hour)
		if len(q.messages) != 2*outagesPerInterval+1 {
			t.Fatalf("sent %q", q.sent)
		}
		first, last := q.messages[0], q.messages[len(q.messages)-1]
		if first.Severity != view.SeverityWarning || !last.Over || last.Severity != want {
			t.Errorf("the first is %q, and the last %q; want a warning, and an end that is %s",
				first.Title, last.Title, want)
		}
	}
}
