package notify

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestARelayedAlertThatNoTargetWantsCountsAsSent: it neither holds up the next alert nor causes a warning.
func TestARelayedAlertThatNoTargetWantsCountsAsSent(t *testing.T) {
	withThreeMembers(t, func(s *threeMembers) {
		s.least, s.members["lb1"].lacksAlerts = view.SeverityCritical, true
	}, func(s *threeMembers) {
		lb1 := s.members["lb1"].alerts
		s.at(5)
		lb1.Notify(moved("lb2", "lb2 is gone"))
		s.at(10, noBackend)
		if warnings := lb1.Warnings("lb1"); len(warnings) > 0 {
			t.Errorf("warnings: %+v", warnings)
		}
		lb1.Notify(clientsGetErrors(fsm.PhaseBegan))
		s.at(50)
		lb1.Notify(clientsGetErrors(fsm.PhaseOver))
		s.wants("20s lb2: clients of 203.0.113.10 get errors", "1m0s lb2: 203.0.113.10 is served again, after 40s")
		const keys = "critical 203.0.113.10 [203.0.113.10]"
		wantsKeys(t, s.messages, keys, keys)
	})
}

// relayJSON passes a request to a as another member would, and returns what a says about it ten seconds later.
func relayJSON(t *testing.T, a *Alerts, send string) (Answer, error) {
	t.Helper()
	var request Request
	if err := json.Unmarshal([]byte(`{"send":`+send+`}`), &request); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Answer(request); err != nil {
		t.Fatal(err)
	}
	wait(2 * deliveryTime)
	return a.Answer(Request{Follow: request.Send.ID})
}

func TestOnlyATargetThatWantsARelayedAlertCounts(t *testing.T) {
	const warning = `{"id": "1", "message": {"title": "buoy web: warning: lb3 does not answer", "severity": "warning"}}`
	for _, mailboxHangs := range []bool{false, true} {
		pager, mailbox := &fakeTarget{}, &fakeTarget{hangs: mailboxHangs}
		withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
			setLeast(a, map[*fakeTarget]view.Severity{pager: view.SeverityCritical, mailbox: ""})
			answer, err := relayJSON(t, a, warning)
			if isSent := err == nil && !answer.IsSending; isSent == mailboxHangs {
				t.Errorf("the mailbox hangs: %v; the answer is %+v, %v", mailboxHangs, answer, err)
			}
		})
		pager.wantsSeverities(t, "")
	}
}

func TestAnAlertRelayedWithoutASeverityReachesEveryTarget(t *testing.T) {
	pager := &fakeTarget{}
	withAlerts(t, func(a *Alerts, _ *testutil.Buffer) {
		setLeast(a, map[*fakeTarget]view.Severity{pager: view.SeverityCritical})
		for _, send := range []string{
			`{"id": "1", "message": {"title": "buoy web: lb3 does not answer", "cluster": "web"}}`,
			`{"id": "2", "outage": true, "message": {"title": "buoy web: no machine has it", "cluster": "web"}}`,
			`{"id": "3", "end": true,
			  "message": {"title": "buoy web: lb1 has it", "cluster": "web", "kind": "role", "code": "no_leader"}}`,
		} {
			if answer, err := relayJSON(t, a, send); err != nil || answer.IsSending {
				t.Errorf("%s: %+v, %v", send, answer, err)
			}
		}
		wait(time.Minute)
	})
	want := []string{
		"buoy web: warning: lb3 does not answer", "buoy web: critical: no machine has it",
		"buoy web: critical: lb1 has it",
	}
	if !slices.Equal(pager.titles, want) {
		t.Errorf("got %q, want %q", pager.titles, want)
	}
}
