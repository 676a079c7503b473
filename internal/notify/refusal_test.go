package notify

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

func TestEach5xxBeforeDataIsAPermanentRefusal(t *testing.T) {
	type answers = map[string]string
	for name, tc := range map[string]struct {
		server                        *scriptedServer
		isPermanent, isAboutRecipient bool
		connections                   int // for a mail to each of two recipients
	}{
		"554 as the greeting":   {&scriptedServer{greeting: "554 not today"}, true, false, 1},
		"421 as the greeting":   {&scriptedServer{greeting: "421 busy"}, false, false, 2},
		"550 for EHLO":          {&scriptedServer{answers: answers{"EHLO": "550 no", "HELO": "550 no"}}, true, false, 1},
		"530 for the sender":    {&scriptedServer{answers: answers{"MAIL": "530 log in"}}, true, false, 1},
		"451 for the sender":    {&scriptedServer{answers: answers{"MAIL": "451 later"}}, false, false, 2},
		"550 for the recipient": {&scriptedServer{answers: answers{"RCPT": "550 unknown"}}, true, true, 2},
		"450 for the recipient": {&scriptedServer{answers: answers{"RCPT": "450 later"}}, false, true, 2},
		"554 for the mail":      {&scriptedServer{rejectsMails: true}, false, false, 2},
		"554 for DATA and QUIT": {&scriptedServer{answers: answers{"DATA": "554 x", "QUIT": "554 x"}}, false, false, 2},
	} {
		for _, to := range tc.server.start(t, "a@example.com,b@example.com") {
			_, err := to.sendMessage(t.Context(), testMessage)
			_, isAboutRecipient := errors.AsType[refusedRecipientError](err)
			if err == nil || isPermanentRefusal(err) != tc.isPermanent || isAboutRecipient != tc.isAboutRecipient {
				t.Errorf("%s: %#v", name, err)
			}
		}
		if _, connections := tc.server.readCounts(); connections != tc.connections {
			t.Errorf("%s: %d connections, want %d", name, connections, tc.connections)
		}
	}
}

func TestARefusedSTARTTLSIsAPermanentRefusal(t *testing.T) {
	server := &scriptedServer{answers: map[string]string{"EHLO": "250-mail\r\n250 STARTTLS", "STARTTLS": "554 no"}}
	to := server.start(t, "a@example.com")[0].target.(*mailer)
	to.noTLS = false
	if _, err := to.sendMessage(t.Context(), testMessage); !isPermanentRefusal(err) {
		t.Errorf("got %#v", err)
	}
}

func TestARefusedSenderHoldsUpNoOtherSender(t *testing.T) {
	server := &scriptedServer{answers: map[string]string{"MAIL": "553 not your address"}}
	targets := server.start(t, "a@example.com,b@example.com")
	targets[1].target.(*mailer).from = "other@example.com"
	for range 2 {
		for _, to := range targets {
			_, _ = to.sendMessage(t.Context(), testMessage)
		}
	}
	if _, connections := server.readCounts(); connections != 2 {
		t.Errorf("%d connections, want one for each sender", connections)
	}
}

// withLockedAccount runs body in simulated time, with alerts for six recipients at a real server that refuses the
// login. Simulated time stands still during a conversation.
func withLockedAccount(t *testing.T, body func(t *testing.T, a *Alerts, server *mailServer)) {
	server := newMailServer(t, false, nil)
	server.isLocked.Store(true)
	synctest.Test(t, func(t *testing.T) {
		targets := server.targets("smtp://USER:PASSWORD@HOST/?from=buoy@example.com&to=" + listRecipients(6))
		body(t, runAlerts(t, targets), server)
	})
}

func (m *mailServer) wantCounts(t *testing.T, when string, logins, mails int) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if got := int(m.logins.Load()); got != logins || len(m.mails) != mails {
		t.Errorf("%s: %d logins and %d mails, want %d and %d", when, got, len(m.mails), logins, mails)
	}
}

func TestARefusedLoginIsTriedOnceInFiveMinutes(t *testing.T) {
	withLockedAccount(t, func(t *testing.T, a *Alerts, server *mailServer) {
		a.Notify(moved("lb2", "one"))
		wait(4 * time.Minute)
		a.Notify(moved("lb3", "two"))
		wait(50 * time.Second)
		server.wantCounts(t, "within five minutes", 1, 0)
		got := a.Warnings("lb1")
		if len(got) != 1 || strings.Contains(got[0].Statement, "@") || !strings.Contains(got[0].Output, "535") {
			t.Errorf("want one warning that names no recipient: %+v", got)
		}
		wait(6 * time.Minute)
		server.wantCounts(t, "after ten minutes", 3, 0)
		server.isLocked.Store(false)
		wait(5 * time.Minute)
		server.wantCounts(t, "after the repair", 3+12, 12)
	})
}

func TestATestTriesARefusedLoginAtOnce(t *testing.T) {
	withLockedAccount(t, func(t *testing.T, a *Alerts, server *mailServer) {
		a.Notify(moved("lb2", "one"))
		wait(time.Minute)
		if err := a.Test(t.Context(), testIdentity, fsm.Event{}, func(string) {}); err == nil {
			t.Error("the test has passed")
		}
		wait(time.Minute)
		server.wantCounts(t, "after a refused test", 2, 0)
		server.isLocked.Store(false)
		if err := a.Test(t.Context(), testIdentity, fsm.Event{}, func(string) {}); err != nil {
			t.Error(err)
		}
		wait(0)
		server.wantCounts(t, "after an accepted test", 2+12, 12)
		if got := a.Warnings("lb1"); len(got) > 0 {
			t.Errorf("warnings: %+v", got)
		}
	})
}

func TestARecipientThatComesLaterWaitsOnlyForTheRest(t *testing.T) {
	server := newMailServer(t, false, nil)
	server.isLocked.Store(true)
	synctest.Test(t, func(t *testing.T) {
		targets := server.targets(mailURL)
		_, _ = targets[0].sendMessage(t.Context(), testMessage)
		a := runAlerts(t, targets[1:])
		wait(4 * time.Minute)
		a.Notify(moved("lb2", "one"))
		wait(59 * time.Second)
		server.wantCounts(t, "within five minutes", 1, 0)
		server.isLocked.Store(false)
		wait(time.Second)
		server.wantCounts(t, "after five minutes", 2, 1)
	})
}
