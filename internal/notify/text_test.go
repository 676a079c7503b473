package notify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// wantsText fails unless the text of m begins with event, has it only once, and repeats no line.
func wantsText(t *testing.T, m message, event string) {
	t.Helper()
	lines := slices.DeleteFunc(strings.Split(m.Text, "\n"), func(line string) bool { return line == "" })
	hasRepeats := len(slices.Compact(slices.Sorted(slices.Values(lines)))) < len(lines)
	text, event := strings.ToLower(m.Text), strings.ToLower(event)
	if !strings.HasPrefix(text, event) || strings.Count(text, event) != 1 || hasRepeats {
		t.Errorf("want %q first, and nothing twice:\n%s", event, m.Text)
	}
	for _, unwanted := range []string{"buoy remove", "term ", "leader lb", ".."} {
		if strings.Contains(text, unwanted) {
			t.Errorf("%q in\n%s", unwanted, m.Text)
		}
	}
}

func TestTextAboutALostMemberHasItsAdviceWithoutTheRemoval(t *testing.T) {
	q := newQueueTest(t)
	q.showSilentMember(0, false, nil)
	lost := q.status.UnansweredFinding("lb3")
	if !strings.Contains(lost.Remedy, "buoy remove") {
		t.Fatalf("the status advises no removal: %s", lost.Remedy)
	}
	e := away(fsm.PhaseBegan)
	e.Reason = lost.Fact()
	q.at(0, e)
	q.until(time.Minute)
	wantsLines(t, q.messages, "Now: Clients are served by lb1.")
	wantsText(t, q.messages[0], "lb3 does not answer")
	if text := q.messages[0].Text; !strings.Contains(text, "systemctl start buoy") {
		t.Errorf("no advice in\n%s", text)
	}
}

func TestTextAboutAMoveHasNoUnrelatedFinding(t *testing.T) {
	q := newQueueTest(t)
	q.showSilentMember(0, false, nil)
	q.at(0, moved("lb2", "lb2 is gone"))
	wantsLines(t, q.messages, "Why: lb2 is gone.")
	wantsText(t, q.messages[0], "lb1 has taken 203.0.113.10 from lb2")
	if text := q.messages[0].Text; strings.Contains(text, "lb3") || strings.Contains(text, "affected") {
		t.Errorf("want neither lb3 nor a length:\n%s", text)
	}
}

func TestTextAboutAnOutageHasItsCauseOnce(t *testing.T) {
	withThreeMembers(t, func(s *threeMembers) { setHolders(s.healthy, "lb1", "lb1") }, func(s *threeMembers) {
		cause := haproxyGone.Advise("start it: %s", remedy.Command("sudo systemctl start haproxy")).
			About("lb1").AdviseRemoval()
		s.at(10, cause, cause.At(testIP(11)))
		s.wants("20s lb2: " + notServed + " (203.0.113.10 and 1 other address)")
		wantsLines(t, s.messages, "Addresses concerned: 203.0.113.10, 203.0.113.11.")
		wantsText(t, s.messages[0], notServed)
		if text := s.messages[0].Text; strings.Count(text, cause.Statement) != 1 || !strings.Contains(text, "Start it") {
			t.Errorf("want the cause once, and its advice:\n%s", text)
		}
	})
}

func TestTextAboutALastingFindingSaysItOnce(t *testing.T) {
	q := newQueueTest(t)
	q.status.Warn(view.NewFinding(view.Backends, "lb2 cannot serve backend api").Advise("repair it").About("lb2"))
	q.at(0, finding(string(view.Backends), "lb2", fsm.PhaseBegan))
	q.until(time.Hour)
	wantsLines(t, q.messages, "Repair it.")
	wantsText(t, q.messages[0], "lb2 cannot serve backend api")
}

func TestALengthIsALowerBoundUnlessTheStartIsKnown(t *testing.T) {
	for mayBeOlder, lines := range map[bool][]string{
		false: {"Since: 2026-11-26 12:00:00 UTC.", "Until: 2026-11-26 12:00:28 UTC, 28s later."},
		true:  {"Since: 2026-11-26 12:00:00 UTC, or earlier.", "Until: 2026-11-26 12:00:28 UTC, at least 28s later."},
	} {
		q, began := newQueueTest(t), away(fsm.PhaseBegan)
		began.MayBeOlder = mayBeOlder
		q.at(0, began)
		q.at(28*time.Second, away(fsm.PhaseOver))
		q.until(time.Hour)
		wantsLines(t, q.messages, lines...)
	}
}

func TestTextAboutAFailoverHasTheLongestOutageOfItsAddresses(t *testing.T) {
	q := newMoveTest(t, 3)
	for i, outage := range []time.Duration{2 * time.Second, 4200 * time.Millisecond, 0} {
		e := confirmMove(q.status, byte(10+i), q.now)
		e.Outage = outage
		q.at(0, e)
	}
	wantsLines(t, q.messages, "Clients were affected for 4.2s before the move was complete.")
}

func TestManyAddressesKeepTitleAndTextShort(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, slices.Repeat([]string{"lb1"}, 200)...)
	for _, ip := range q.status.Addresses {
		q.status.Warn(noBackend.At(ip.IP))
		q.at(0, fsm.Event{Kind: fsm.EventClientsGetErrors, Subject: ip.IP.String(), Phase: fsm.PhaseBegan})
	}
	q.until(time.Minute)
	q.wants("10s: clients of 203.0.113.10 and 199 other addresses get errors")
	if m := q.messages[0]; len(m.Addresses) != 200 || len(m.Text) > 1000 {
		t.Errorf("%d addresses, and the text\n%s", len(m.Addresses), m.Text)
	}
}
