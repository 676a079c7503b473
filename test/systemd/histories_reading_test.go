//go:build machines

package systemd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file break the site, and compare what an operator then reads with what a client gets.

// reads types the commands that an operator reads after a fault, on a terminal of 80 columns. The status must begin with verdict,
// and have each of the texts once. It keeps the page too.
func (m *machine) reads(verdict string, once ...string) (history string) {
	m.t.Helper()
	status := m.runInTerminal("buoy status || true")
	history = m.runInTerminal("buoy history --faults")
	m.t.Logf("%s# buoy status --check\n%s", m.name, m.runIgnoringStatus("buoy status --check"))
	m.keepPage(verdict + " " + strings.Join(once, " "))
	for line := range strings.Lines(status + history) {
		if utf8.RuneCountInString(strings.TrimSuffix(line, "\n")) > 80 {
			m.t.Errorf("this line is too long: %s", line)
		}
	}
	if !strings.HasPrefix(status, verdict) {
		m.t.Errorf("the status does not begin with %q", verdict)
	}
	for _, text := range once {
		if n := strings.Count(strings.Join(strings.Fields(status), " "), text); n != 1 {
			m.t.Errorf("the status has %q %d times", text, n)
		}
	}
	return strings.Join(strings.Fields(history), " ")
}

// awaitProblems waits until the status on m has n findings with this code.
func (m *machine) awaitProblems(code view.Code, n int) {
	m.t.Helper()
	m.awaitStatus(fmt.Sprint(n, " times ", code), func(v view.Status) bool {
		found := 0
		for _, f := range v.Problems {
			if f.Code == code {
				found++
			}
		}
		return found == n
	})
}

func TestHistoryReadingOfARevokedToken(t *testing.T) {
	s := newLossScene(t, false)
	c := startPollingClient(t, s.deliver)
	s.cloud.RevokeToken("web")
	lb2 := s.machines[1]
	lb2.awaitProblems(view.CannotWrite, 3)
	lb2.reads("Clients are served by "+s.holder.name, "401", "the token is wrong", "cannot write", "sudo buoy setup --token-file FILE")
	if moves := c.stop(); moves > 0 {
		t.Errorf("%d moves", moves)
	}
}

func TestHistoryReadingOfStoppedServers(t *testing.T) {
	s := newLossScene(t, false)
	c := startPollingClient(t, s.deliver)
	for _, m := range s.machines {
		m.addFirewallRules(lostServers)
	}
	lb2 := s.machines[1]
	lb2.awaitProblems(view.FailedCheck, 3)
	lb2.awaitFinding("every balancer")
	lb2.reads("Clients get errors", "All servers of backend app are down on every balancer", "Check the servers")
	for _, m := range s.machines {
		m.removeFirewallRules()
	}
	s.awaitRest()
	if history := lb2.reads("Clients are served"); !strings.Contains(history, "Clients were affected") {
		t.Error("the history lacks the outage")
	}
	c.end()
	c.done.Wait()
	if len(c.failed) == 0 {
		t.Fatal("the client has noticed nothing")
	}
	t.Logf("the client got errors for %v", c.failed[len(c.failed)-1].ended.Sub(c.failed[0].began))
}

func TestHistoryReadingOfTwoHangs(t *testing.T) {
	s, cloud := onDigitalOcean(t, time.Second) // Without the bridge, clients notice a hang.
	routeReservedIP(t, cloud)
	s.setUp()
	losses := &lossScene{s, cloud}
	losses.awaitRest()
	c := startPollingClient(t, s.deliver)
	for _, hang := range []string{"first", "second"} {
		holder := s.holder
		reader, _ := losses.pick(false)
		holder.run("pkill -STOP haproxy")
		// From the moment at which buoy shows the hang until the address has left, no first line may say that the holder serves.
		var firstLines []string
		testutil.Eventually(t, "a failover after the "+hang+" hang", func(context.Context) error {
			v, err := reader.readStatus()
			if err != nil || v.Addresses[0].Holder != holder.name {
				return err
			}
			if m, _ := v.Member(holder.name); len(v.Problems) > 0 || !m.Checks[0].OK {
				firstLines = append(firstLines, strings.Join(strings.SplitN(v.Summarize()+"\n", "\n", 3)[:2], " "))
			}
			return errors.New(v.Summarize())
		})
		firstLines = slices.Compact(firstLines)
		t.Logf("during the %s hang:\n%s", hang, strings.Join(firstLines, "\n"))
		for _, line := range firstLines {
			if strings.Contains(line, "served by") || !strings.Contains(line, "HAProxy on "+holder.name+" hangs") {
				t.Errorf("during the %s hang: %s", hang, line)
			}
		}
		reader.reads("Clients are served", "HAProxy on "+holder.name+" hangs")
		holder.run("pkill -CONT haproxy")
		losses.awaitRest()
	}
	c.end()
	c.done.Wait()
	t.Logf("%d requests, %d moves, %d failed; the client waited up to %v", c.asked, c.moves, len(c.errors), c.gap)
}
