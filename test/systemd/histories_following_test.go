//go:build machines

package systemd

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file are about the warning that no client has followed a move on an own network.

const (
	// missingClientsLimit is how soon after a move `buoy status --check` must warn.
	missingClientsLimit = 90 * time.Second
	// regularTime is long enough for the holder to find its clients regular, and to report that.
	regularTime = 10 * time.Second
	// missingClientsText is in the warning, and in the subjects of its mails.
	missingClientsText = "o client has reached"
	// requestFromShell fails unless the floating IP answers a request of the machine.
	requestFromShell = `bash -c 'exec 3<>/dev/tcp/` + switchedIPv4 + `/80; printf "GET / HTTP/1.0\r\n\r\n" >&3; ` +
		`grep -q " 200 " <&3'`
)

func TestHistoryStaticARPEntry(t *testing.T) {
	s := setUpSwitchedScene(t, switchedIPv4)
	in := s.sendAlertsByMail()
	s.pinRouterTo(s.lb1)
	client := startPollingClient(t, s.deliver)
	time.Sleep(regularTime)
	s.lb1.run("buoy transfer lb2")
	s.wantMissingClientsOn(s.lb2)
	warnedAt := time.Now()

	// Requests of the balancers do not pass the router, so they prove nothing.
	runOnAll(s.machines[:2], requestFromShell)
	s.awaitMissingClientsMail(in, warnedAt)
	s.wantMissingClientsOn(s.lb2)
	if outages := in.listMatching("not (be )?served"); len(outages) > 0 {
		t.Errorf("want no alert about an outage: %q", outages)
	}

	client.end()
	client.done.Wait()
	s.pinRouterTo(s.lb2)
	s.awaitServedBy("lb2") // This is one request.
	s.awaitGreen()
	s.awaitWithin(time.Minute, "the mail about the end", func() bool {
		return len(in.listMatching("^resolved: n"+missingClientsText)) == 1
	})
}

// TestHistoryRuleLostOnAllBalancers lets the clients' SYNs arrive, and the answers get lost. The first holder notices
// that, and has the higher priority, so the address also returns there for a moment.
func TestHistoryRuleLostOnAllBalancers(t *testing.T) {
	const rule = "from " + switchedIPv4 + " table 100"
	s := setUpSwitchedScene(t, switchedIPv4)
	balancers := s.machines[:2]
	s.lb1.run("echo 'priority: 150' >>/etc/buoy/buoy.yaml")
	runOnAll(balancers, `echo 0 | tee /proc/sys/net/ipv4/conf/*/rp_filter
		ip route add default via 192.168.7.1 table 100; ip route add 192.168.7.0/24 dev eth2 table 100
		ip rule add `+rule+`; ip route replace default via 10.114.0.254 dev eth1; systemctl restart buoy`)
	s.awaitServedBy("lb1")
	s.awaitGreen()
	startPollingClient(t, s.deliver)
	time.Sleep(regularTime)
	runOnAll(balancers, "ip rule del "+rule)
	s.awaitWithin(5*time.Minute, "the warning", func() bool {
		return strings.Contains(s.lb2.run("buoy status --check || true"), missingClientsText)
	})
	s.lb2.runAndLog("buoy history")
	s.wantMissingClientsOn(s.lb2)
	s.lb2.run("ip rule add " + rule)
	s.lb2.awaitStatus("the end of the warning", func(status view.Status) bool {
		return status.Verdict() == "Clients are served by lb2"
	})
}

func TestHistoryClientsStopForGoodAtADrain(t *testing.T) {
	s := setUpSwitchedScene(t, switchedIPv4)
	in := s.sendAlertsByMail()
	client := startPollingClient(t, s.deliver)
	time.Sleep(regularTime)
	client.end()
	client.done.Wait()
	s.lb1.run("buoy drain")
	s.wantMissingClientsOn(s.lb2)
	s.awaitMissingClientsMail(in, time.Now())

	s.lb2.run("systemctl restart buoy")
	s.wantMissingClientsOn(s.lb2)
	s.lb1.run("buoy undrain; buoy transfer lb1")
	time.Sleep(view.FindingAlertDelay + 30*time.Second)
	s.wantMissingClientsOn(s.lb1)
	if mails := in.listMatching(missingClientsText); len(mails) != 1 {
		t.Errorf("want one mail: %q", mails)
	}
}

// TestHistoryClientOnTheFormerHolder wants no warning although a client stops at the move, because it was no client
// from outside.
func TestHistoryClientOnTheFormerHolder(t *testing.T) {
	s := setUpSwitchedScene(t, switchedIPv4)
	s.pinRouterTo(s.lb1)
	s.lb1.run("for i in $(seq 50); do " + requestFromShell + "; sleep 0.2; done; buoy transfer lb2")
	s.lb2.wantNoFindingFor(missingClientsLimit, view.ClientsMissing)
}

// pinRouterTo gives the router a static ARP entry that leads to m.
func (s *switchedScene) pinRouterTo(m *machine) {
	s.t.Helper()
	mac := m.run("cat /sys/class/net/eth2/address")
	s.runOnRouter("ip neighbour replace " + switchedIPv4 + " dev lan nud permanent lladdr " + mac)
}

// awaitWithin ends the test unless condition holds within limit, which may be longer than waitLimit.
func (s *switchedScene) awaitWithin(limit time.Duration, what string, condition func() bool) {
	s.t.Helper()
	began := time.Now()
	for !condition() {
		if time.Since(began) > limit {
			s.t.Fatalf("%s has not come within %v:\n%s", what, limit, s.lb2.run("buoy status; buoy history"))
		}
		time.Sleep(time.Second)
	}
	s.t.Logf("%s has come after %v", what, time.Since(began).Round(time.Second))
}

// wantMissingClientsOn waits for the warning about holder, and wants each member to show it as no more than a warning.
func (s *switchedScene) wantMissingClientsOn(holder *machine) {
	s.t.Helper()
	const check = "buoy status --check || echo exit status $?"
	s.awaitWithin(missingClientsLimit, "the warning", func() bool {
		return strings.Contains(holder.run(check), missingClientsText)
	})
	for _, m := range s.machines {
		// After a restart, the holder shows the warning before it has claimed the address again.
		testutil.Eventually(s.t, m.name+" shows only warnings", func(context.Context) error {
			text := m.run(check)
			hasVerdict := strings.HasPrefix(text, "WARNING: Clients seem to be served by "+holder.name)
			if !hasVerdict || !strings.Contains(text, missingClientsText) || !strings.Contains(text, "exit status 1") {
				return errors.New(text)
			}
			return nil
		})
		m.run("buoy status") // Scripts that wait for the exit status 0 go on.
	}
}

// awaitMissingClientsMail wants the mail about a warning that has begun at warnedAt to come five minutes later.
func (s *switchedScene) awaitMissingClientsMail(in *inbox, warnedAt time.Time) {
	s.t.Helper()
	s.awaitWithin(view.FindingAlertDelay+time.Minute, "the mail", func() bool {
		return len(in.listMatching(missingClientsText)) > 0
	})
	if after := time.Since(warnedAt); after < view.FindingAlertDelay-time.Minute {
		s.t.Errorf("the mail has come %v after the warning", after)
	}
}
