package notify

import (
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

const threeAddresses = "203.0.113.10 and 2 other addresses"

// aboutAddresses returns an event for each address that ends in one of lasts.
func aboutAddresses(kind fsm.EventKind, phase fsm.Phase, lasts ...byte) (events []fsm.Event) {
	for _, last := range lasts {
		events = append(events, fsm.Event{Kind: kind, Subject: testIP(last).String(), Phase: phase})
	}
	return events
}

func TestManyAddressesShareOneAlertAndOneEnd(t *testing.T) {
	for kind, want := range map[fsm.EventKind]struct{ severity, began, over string }{
		fsm.EventClientsGetErrors: {
			"critical", "clients of " + threeAddresses + " get errors",
			threeAddresses + " are served again, after 1m30s",
		},
		fsm.EventClientsCutOff: {
			"critical", "clients do not reach " + threeAddresses,
			"clients reach " + threeAddresses + " again, after 1m30s",
		},
		fsm.EventUnconfirmed: {
			"warning", threeAddresses + " cannot be confirmed", threeAddresses + " are confirmed again",
		},
		fsm.EventExternalChange: {
			"warning", "something else keeps moving " + threeAddresses + " away",
			threeAddresses + " are no longer being moved away",
		},
	} {
		t.Run(string(kind), func(t *testing.T) {
			q := newQueueTest(t)
			setHolders(q.status, "lb1", "lb1", "lb1", "lb1")
			q.at(0, aboutAddresses(kind, fsm.PhaseBegan, 12)...)
			q.at(9*time.Second, aboutAddresses(kind, fsm.PhaseBegan, 11, 10)...)
			q.at(81*time.Second, aboutAddresses(kind, fsm.PhaseOver, 10, 12)...)
			q.at(90*time.Second, aboutAddresses(kind, fsm.PhaseOver, 11)...)
			q.until(time.Hour)
			q.wants("10s: "+want.began, "1m40s: "+want.over)
			keys := want.severity + " 203.0.113.10 [203.0.113.10 203.0.113.11 203.0.113.12]"
			wantsKeys(t, q.messages, keys, keys)
		})
	}
}

// TestPeopleLearnThatSomeAddressesAreServedAgain: they do so once. Only the last end is Over, and it has all addresses.
func TestPeopleLearnThatSomeAddressesAreServedAgain(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, "lb1", "lb1", "lb1")
	q.at(0, aboutAddresses(fsm.EventClientsGetErrors, fsm.PhaseBegan, 10, 11, 12)...)
	q.at(time.Minute, aboutAddresses(fsm.EventClientsGetErrors, fsm.PhaseOver, 10)...)
	q.at(75*time.Second, aboutAddresses(fsm.EventClientsGetErrors, fsm.PhaseOver, 12)...)
	q.at(90*time.Second, aboutAddresses(fsm.EventClientsGetErrors, fsm.PhaseOver, 11)...)
	q.until(time.Hour)
	q.wants("10s: clients of "+threeAddresses+" get errors",
		"1m10s: 203.0.113.10 is served again, after 1m0s, but not 203.0.113.11 or 1 other address",
		"1m40s: "+threeAddresses+" are served again, after 1m30s")
	const all = "critical 203.0.113.10 [203.0.113.10 203.0.113.11 203.0.113.12]"
	wantsKeys(t, q.messages, all, "critical 203.0.113.10 [203.0.113.11 203.0.113.12]", all)
	if q.messages[1].Over || !q.messages[2].Over {
		t.Errorf("over is %v, and then %v", q.messages[1].Over, q.messages[2].Over)
	}
}

func TestAFindingAtManyAddressesIsOneAlert(t *testing.T) {
	for member, subject := range map[string]string{"": "203.0.113.10", "lb1": "lb1"} {
		q := newQueueTest(t)
		setHolders(q.status, "lb1", "lb1", "lb1")
		atAll := func(phase fsm.Phase) (events []fsm.Event) {
			for _, ip := range q.status.Addresses {
				e := finding(string(view.ClientsMissing), member, phase)
				e.Address, e.Reason = ip.IP, "lb1 has no clients"
				events = append(events, e)
			}
			return events
		}
		q.at(0, atAll(fsm.PhaseBegan)...)
		q.at(time.Hour, atAll(fsm.PhaseOver)...)
		q.until(2 * time.Hour)
		const title = "lb1 has no clients (" + threeAddresses + ")"
		q.wants("5m0s: "+title, "1h0m10s: resolved: "+title)
		keys := "warning " + subject + " [203.0.113.10 203.0.113.11 203.0.113.12]"
		wantsKeys(t, q.messages, keys, keys)
	}
}

func TestALostMajorityNamesOnlyTheFirstAddress(t *testing.T) {
	q := newQueueTest(t)
	q.loseMajority(0, "lb1", nil)
	setHolders(q.status, "lb1", "lb1", "lb1")
	q.status.Diagnose()
	q.at(time.Minute, leaderless("lb1", fsm.PhaseOver, fsm.VRRPBackup))
	q.status = sampleStatus("layer2", "healthy")
	setHolders(q.status, "lb2", "lb2", "lb2")
	q.until(time.Hour)
	q.wants("10s: no machine has 203.0.113.10 or 2 other addresses",
		"1m10s: lb2 has "+threeAddresses+", after an outage of 1m0s")
	const keys = "critical 203.0.113.10 [203.0.113.10 203.0.113.11 203.0.113.12]"
	wantsKeys(t, q.messages, keys, keys)
}

func TestAnAlertAboutAMemberHasAnEmptyListOfAddresses(t *testing.T) {
	q := newQueueTest(t)
	q.at(0, away(fsm.PhaseBegan))
	q.at(time.Minute, away(fsm.PhaseOver))
	q.until(time.Hour)
	wantsKeys(t, q.messages, "warning lb3 []", "warning lb3 []")
}

func TestAnAddressThatFailsLaterGetsAFurtherAlert(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, "lb1", "lb1", "lb1")
	q.at(0, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 11, 12)...)
	q.at(time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 10)...)
	q.at(2*time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseOver, 10, 11, 12)...)
	q.until(time.Hour)
	const first, further = "critical 203.0.113.11 [203.0.113.11 203.0.113.12]", "critical 203.0.113.10 [203.0.113.10]"
	wantsKeys(t, q.messages, first, further, further, first)
}

func TestAnEndOmitsAnAddressThatHasFailedAgain(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, "lb1", "lb1")
	q.at(0, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 10, 11)...)
	q.at(time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseOver, 11)...)
	q.at(2*time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 11)...)
	q.at(3*time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseOver, 10)...)
	q.until(time.Hour)
	q.wants("10s: clients do not reach 203.0.113.10 and 1 other address",
		"1m10s: clients reach 203.0.113.11 again, after 1m0s, but not 203.0.113.10",
		"2m10s: clients do not reach 203.0.113.11",
		"3m10s: clients reach 203.0.113.10 again, after 3m0s")
}

// TestEachSubjectGetsItsEnd: a pager closes an incident when an end has the subject of its beginning.
func TestEachSubjectGetsItsEnd(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, "lb1", "lb1")
	q.at(0, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 10, 11)...)
	q.at(time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseOver, 10)...)
	q.at(2*time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 10)...)
	q.at(3*time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseOver, 11)...)
	q.until(4 * time.Minute)
	if slices.ContainsFunc(q.messages, func(m message) bool { return m.Over && m.Subject == "203.0.113.10" }) {
		t.Errorf("the incident of an address that is still down is closed: %q", q.sent)
	}
	q.at(4*time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseOver, 10)...)
	q.until(time.Hour)
	isOpen := map[string]bool{}
	for _, m := range q.messages {
		isOpen[m.Subject] = !m.Over
	}
	if len(isOpen) == 0 || isOpen["203.0.113.10"] || isOpen["203.0.113.11"] {
		t.Errorf("open: %v, after %q", isOpen, q.sent)
	}
}

func TestAddressesWithDifferentHoldersAreDifferentEvents(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, "lb1", "lb2", "lb1")
	q.at(0, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 10, 11, 12)...)
	q.until(time.Hour)
	q.wants("10s: clients do not reach 203.0.113.10 and 1 other address", "10s: clients do not reach 203.0.113.11")
}

func TestOutagesOfManyAddressesAreCountedInOneAlert(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, "lb1", "lb1", "lb1")
	for i := range 5 {
		at := time.Duration(i) * time.Minute
		q.at(at, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 10, 11, 12)...)
		q.at(at+20*time.Second, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseOver, 10, 11, 12)...)
	}
	q.until(time.Hour)
	const keys = "critical 203.0.113.10 [203.0.113.10 203.0.113.11 203.0.113.12]"
	wantsKeys(t, q.messages, slices.Repeat([]string{keys}, 2*outagesPerInterval+1)...)
}

func TestAnotherMemberRepeatsTheSubjectInTheEndOfAnOutage(t *testing.T) {
	prepare := func(s *threeMembers) { setHolders(s.healthy, "lb1", "lb1", "lb1") }
	const keys = "critical 203.0.113.11 [203.0.113.11 203.0.113.12]"
	t.Run("the alert about an outage", func(t *testing.T) {
		withThreeMembers(t, prepare, func(s *threeMembers) {
			down := []view.Finding{haproxyGone.At(testIP(11)), haproxyGone.At(testIP(12))}
			s.at(10, down...)
			s.at(30, down...)
			s.members["lb2"].stop()
			s.at(50)
			const addresses = " (203.0.113.11 and 1 other address)"
			s.wants("20s lb2: "+notServed+addresses, "1m0s lb3: "+servedAgain+"40s"+addresses)
			wantsKeys(t, s.messages, keys, keys)
		})
	})
	t.Run("the alert of a leader that has restarted", func(t *testing.T) {
		withThreeMembers(t, prepare, func(s *threeMembers) {
			s.at(10, noBackend.At(testIP(11)), noBackend.At(testIP(12)))
			for _, e := range aboutAddresses(fsm.EventClientsGetErrors, fsm.PhaseBegan, 11, 12) {
				s.members["lb1"].alerts.Notify(e)
			}
			s.at(50)
			s.members["lb1"].stop()
			s.members["lb1"].start()
			wait(time.Minute)
			s.locked(func() { wantsKeys(t, s.messages, keys, keys) })
		})
	})
}
