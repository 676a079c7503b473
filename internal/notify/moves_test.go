package notify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// newMoveTest returns a queue whose status has count addresses on their way from lb2 to lb1.
func newMoveTest(t *testing.T, count int) *queueTest {
	q := newQueueTest(t)
	setHolders(q.status, slices.Repeat([]string{"lb2"}, count)...)
	for i := range q.status.Addresses {
		q.status.Addresses[i].Moving = &view.Moving{To: "lb1", Since: q.now}
	}
	return q
}

// confirmMove shows in status that lb1 has got the address that ends in last, and returns the event about that.
func confirmMove(status *diagnosis.Facts, last byte, now time.Time) fsm.Event {
	ip := &status.Addresses[last-10]
	e := moved(ip.Holder, ip.Holder+" is gone")
	e.Subject, ip.Holder, ip.Moving, ip.Since = ip.IP.String(), "lb1", nil, &now
	return e
}

// arrive lets the addresses that end in lasts arrive at lb1, one after the other.
func (q *queueTest) arrive(at time.Duration, lasts ...byte) {
	q.until(at)
	for _, last := range lasts {
		q.at(at, confirmMove(q.status, last, q.now))
	}
}

func TestAMoveIsSentWhenItsLastAddressArrives(t *testing.T) {
	q := newMoveTest(t, 3)
	q.arrive(0, 12)
	q.arrive(2*time.Second, 10)
	q.arrive(4*time.Second, 11)
	q.until(time.Hour)
	q.wants("4s: lb1 has taken " + threeAddresses + " from lb2")
	wantsKeys(t, q.messages, "warning 203.0.113.10 [203.0.113.10 203.0.113.11 203.0.113.12]")
}

func TestAMoveWaitsTenSecondsAndNamesWhatIsStillMoving(t *testing.T) {
	q := newMoveTest(t, 4)
	q.arrive(0, 10)
	q.arrive(9*time.Second, 12)
	q.arrive(15*time.Second, 11)
	q.arrive(40*time.Second, 13)
	q.until(time.Hour)
	q.wants("10s: lb1 has taken 203.0.113.10 and 3 other addresses from lb2 (2 still moving)")
	wantsKeys(t, q.messages, "warning 203.0.113.10 [203.0.113.10 203.0.113.12 203.0.113.11 203.0.113.13]")
	wantsLines(t, q.messages,
		"Addresses concerned: 203.0.113.10, 203.0.113.12.", "Still moving: 203.0.113.11, 203.0.113.13.")
}

// wantsLines fails unless the text of the last message has each of the lines.
func wantsLines(t *testing.T, messages []message, lines ...string) {
	t.Helper()
	if len(messages) == 0 {
		t.Fatal("no message")
	}
	text := messages[len(messages)-1].Text
	for _, line := range lines {
		if !slices.Contains(strings.Split(text, "\n"), line) {
			t.Errorf("no line %q in\n%s", line, text)
		}
	}
}

func TestASlowMoveOfManyAddressesIsOneAlert(t *testing.T) {
	q := newMoveTest(t, 100)
	for i := range 100 {
		q.arrive(time.Duration(i)*3*time.Second, byte(10+i))
	}
	q.until(time.Hour)
	q.wants("10s: lb1 has taken 203.0.113.10 and 99 other addresses from lb2 (96 still moving)")
}

func TestAnAddressThatArrivesMuchLaterGetsAFurtherAlert(t *testing.T) {
	q := newMoveTest(t, 3)
	q.arrive(0, 10)
	q.arrive(5*time.Minute, 11, 12)
	q.until(time.Hour)
	q.wants("10s: lb1 has taken "+threeAddresses+" from lb2 (2 still moving)",
		"5m0s: lb1 has taken 203.0.113.11 and 1 other address from lb2")
}

func TestAnAddressThatDoesNotArriveGetsAFurtherAlert(t *testing.T) {
	q := newMoveTest(t, 2)
	q.arrive(0, 10)
	slow := finding(string(view.SlowMove), "", fsm.PhaseBegan)
	slow.Address, slow.Reason = testIP(11), "203.0.113.11 has not arrived"
	q.at(view.SlowMoveThreshold, slow)
	q.until(time.Hour)
	q.wants("10s: lb1 has taken 203.0.113.10 and 1 other address from lb2 (1 still moving)",
		"1m10s: 203.0.113.11 has not arrived")
}

func TestAMoveWaitsForAddressesThatTheLeaderHasSeenArrive(t *testing.T) {
	q := newMoveTest(t, 2)
	first, second := confirmMove(q.status, 10, q.now), confirmMove(q.status, 11, q.now)
	q.at(0, first)
	q.at(time.Second, second)
	q.until(time.Hour)
	q.wants("1s: lb1 has taken 203.0.113.10 and 1 other address from lb2")
}

func TestAMoveDelaysNoOtherAlert(t *testing.T) {
	q := newMoveTest(t, 2)
	q.at(0, away(fsm.PhaseBegan))
	q.arrive(5*time.Second, 10)
	q.until(time.Hour)
	q.wants("10s: lb3 does not answer", "15s: lb1 has taken 203.0.113.10 and 1 other address from lb2 (1 still moving)")
}

func TestAnAddressThatMovesTwiceIsNamedOnce(t *testing.T) {
	q := newQueueTest(t)
	q.at(0, moved("lb2", "lb2 is gone"), moved("lb2", "lb2 is in FAULT"))
	q.at(time.Minute, moved("lb2", "lb2 is gone"))
	q.at(2*time.Minute, moved("lb2", "lb2 is in FAULT"))
	q.until(time.Hour)
	for _, m := range q.messages {
		if len(m.Addresses) != 1 {
			t.Errorf("%s: %v", m.Title, m.Addresses)
		}
	}
}

func TestMovesFromDifferentHoldersAreDifferentEvents(t *testing.T) {
	q := newMoveTest(t, 3)
	q.status.Addresses[1].Holder = "lb3"
	q.arrive(0, 10, 11, 12)
	q.until(time.Hour)
	q.wants("0s: lb1 has taken 203.0.113.10 and 1 other address from lb2", "0s: lb1 has taken 203.0.113.11 from lb3")
}

// TestWhichAddressesAMoveWaitsFor: lb2 has a second address, for which there is no order yet.
func TestWhichAddressesAMoveWaitsFor(t *testing.T) {
	const (
		alone = "10s lb1: lb1 has taken 203.0.113.10 from lb2"
		both  = "20s lb1: lb1 has taken 203.0.113.10 and 1 other address from lb2 (1 still moving)"
	)
	for name, tc := range map[string]struct {
		isSpread  bool
		lb2       view.MemberState
		successor string
		want      string
	}{
		"without spread, all addresses follow": {false, view.StateBackup, "lb1", both},
		"a healthy member keeps its address":   {true, view.StateMaster, "lb1", alone},
		"a failed member's address comes here": {true, view.StateFault, "lb1", both},
		"it goes to a third member":            {true, view.StateFault, "lb3", alone},
	} {
		t.Run(name, func(t *testing.T) {
			var move fsm.Event
			withThreeMembers(t, func(s *threeMembers) {
				setHolders(s.healthy, "lb2", "lb2")
				s.isSpread, s.healthy.Members[1].State = tc.isSpread, tc.lb2
				s.healthy.Addresses[1].Succession = &view.Succession{From: "lb2", To: tc.successor}
				move = confirmMove(s.healthy, 10, time.Now())
			}, func(s *threeMembers) {
				s.at(10)
				s.members["lb1"].alerts.Notify(move)
				s.wants(tc.want)
			})
		})
	}
}

func TestSeverityOfAMove(t *testing.T) {
	for want, codes := range map[view.Severity][]fsm.Code{
		view.SeverityInfo: {fsm.ReasonRequested, fsm.ReasonDrained, fsm.ReasonStopping, fsm.ReasonOutranked},
		view.SeverityWarning: {
			fsm.MoveUnreachable, fsm.MoveStopped, fsm.MoveDrift, fsm.ReasonFault, fsm.ReasonDegraded, fsm.ReasonCutOff,
		},
	} {
		for _, code := range codes {
			q, e := newQueueTest(t), moved("lb2", "a reason")
			e.Code = code
			q.at(0, e)
			title := "buoy web: " + string(want) + ": lb1 has taken 203.0.113.10 from lb2"
			if len(q.messages) != 1 || q.messages[0].Severity != want || q.messages[0].Title != title {
				t.Errorf("%s: %+v, want %s", code, q.messages, want)
			}
		}
	}
}

func TestAMoveHasTheReasonOfTheAddressThatTheOthersFollow(t *testing.T) {
	for code, severity := range map[fsm.Code]string{fsm.ReasonFault: "warning", fsm.ReasonRequested: "info"} {
		q := newMoveTest(t, 2)
		follower, cause := confirmMove(q.status, 10, q.now), confirmMove(q.status, 11, q.now)
		follower.Code, follower.Reason, cause.Code, cause.Reason = fsm.ReasonFollows, "it follows", code, "the cause"
		q.at(0, follower, cause)
		wantsKeys(t, q.messages, severity+" 203.0.113.10 [203.0.113.10 203.0.113.11]")
		wantsLines(t, q.messages, "Why: the cause.")
	}
}

func TestTheEndOfAPowerCutIsCritical(t *testing.T) {
	q := newQueueTest(t)
	q.status = sampleStatus("layer2", "healthy")
	q.queue.start.stoppedBy = q.begin.Add(-5 * time.Minute)
	q.at(0, role(fsm.VRRPBackup))
	q.at(time.Second, takenBack())
	wantsKeys(t, q.messages, "critical 203.0.113.10 [203.0.113.10]")
}

func TestARepeatedTrialGetsNoAlert(t *testing.T) {
	q := newMoveTest(t, 2)
	trial, follower := confirmMove(q.status, 10, q.now), confirmMove(q.status, 11, q.now)
	trial.Code, trial.IsRepeatedTrial, follower.Code = fsm.ReasonDegraded, true, fsm.ReasonFollows
	q.at(0, trial)
	q.at(time.Second, follower)
	q.until(time.Hour)
	q.wants()
}
