//go:build machines

package systemd

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file have faults in which a holder could take itself for a stranger.

// setUpLayer2WithLongTimers gives the members the timers that the manual advises for pauses of 1.5 s.
func setUpLayer2WithLongTimers(t *testing.T) *scene {
	t.Helper()
	s := setUpLayer2(newScene(t))
	runOnAll(s.machines, "systemctl stop buoy; sed -i 's/heartbeat: 900ms/heartbeat: 3s/' /etc/buoy/buoy.yaml")
	runOnAll(s.machines, "systemctl start buoy")
	s.awaitGreen()
	return s
}

// findHolder returns the machine that has the floating IP.
func (s *scene) findHolder() (holder *machine) {
	testutil.Eventually(s.t, "a machine has the address", func() bool {
		i := slices.IndexFunc(s.machines, s.isCarriedBy)
		holder = s.machines[max(i, 0)]
		return i >= 0
	})
	return holder
}

// measureGap returns the longest time without an answer while do runs.
func (s *scene) measureGap(do func()) time.Duration {
	ip, _ := s.deliver()
	return measureGaps(s.t, []string{ip}, do)[0].gap
}

func TestHistoryLongPausesOnLayer2(t *testing.T) {
	const pause = 1500 * time.Millisecond
	s := setUpLayer2WithLongTimers(t)
	withoutElection := 0
	for range 10 {
		holder := s.findHolder()
		term := holder.currentStatus().Raft.Term
		gap := s.measureGap(func() { holder.pause(pause) })
		hadElection := holder.currentStatus().Raft.Term != term
		t.Logf("no answer for %v after the pause; an election: %v", gap-pause, hadElection)
		if hadElection {
			s.awaitGreen()
			continue
		}
		withoutElection++
		if gap > pause+500*time.Millisecond {
			t.Error("want at most 0.5 s")
		}
	}
	if withoutElection < 4 { // Fewer would be repaired at once even if they counted as changes from outside.
		t.Errorf("only %d pauses have caused no election", withoutElection)
	}
	for _, m := range s.machines {
		if text := m.runIgnoringStatus("journalctl --unit buoy; buoy status; buoy history"); strings.Contains(text, "second cluster") || strings.Contains(text, "moved away") {
			t.Errorf("%s blames somebody else:\n%s", m.name, text)
		}
	}
}

// loseCarrier takes the carrier from the machines for the time d, as a switch does when it restarts.
func loseCarrier(d time.Duration, machines ...*machine) {
	for _, m := range machines {
		runOnHost(m.t, "ip", "link", "set", m.name, "down")
	}
	time.Sleep(d)
	for _, m := range machines {
		runOnHost(m.t, "ip", "link", "set", m.name, "up")
	}
}

// awaitVerification returns soon after the holder has verified the address, at a time when the next verification is seconds away.
// Only in the first 10 s after a move are the verifications less than 10 s apart.
func (s *scene) awaitVerification() {
	began := time.Now()
	s.machines[0].awaitStatus("a new verification", func(v view.Status) bool {
		a, move := v.Addresses[0], v.LastTransition
		isNew := a.VerifiedAt != nil && a.VerifiedAt.After(began) && time.Since(*a.VerifiedAt) < 3*time.Second
		return isNew && a.VerifiedAt.Sub(move.At) > 8*time.Second
	})
}

// TestHistoryLostCarrierOnLayer2: without a carrier, the holder seems to lack the address. That is no reason for a claim. A
// verification without a carrier does cause a failover, so the test avoids them.
func TestHistoryLostCarrierOnLayer2(t *testing.T) {
	s := setUpLayer2WithLongTimers(t)
	for range 4 {
		s.awaitVerification()
		holder := s.findHolder()
		t.Logf("the holder's carrier: no answer for %v", s.measureGap(func() { loseCarrier(1100*time.Millisecond, holder) }))
		if history := holder.run("buoy history"); strings.Contains(history, "no carrier") { // An election may move the address too.
			t.Fatalf("the holder has counted as unable to claim the address:\n%s", history)
		}
	}
	for range 3 {
		s.awaitVerification()
		gap := s.measureGap(func() { loseCarrier(1500*time.Millisecond, s.machines...) })
		t.Logf("all carriers: no answer for %v", gap)
		if gap > 8*time.Second { // That is enough for an election with these timers.
			t.Error("the members have counted as unable to claim the address")
		}
		s.awaitGreen()
	}
}

func TestHistorySecondCardOnLayer2(t *testing.T) {
	s := setUpLayer2(newScene(t))
	lb1 := s.machines[0]
	for i, m := range s.machines {
		runOnHost(t, "ip", "link", "add", m.name+"b", "type", "veth", "peer", "name", "eth2", "netns", strconv.Itoa(m.systemd.PID()))
		runOnHost(t, "ip", "link", "set", m.name+"b", "master", "vpc", "up")
		m.runIP("link set eth2 up")
		m.runIP("address add 10.116.0." + strconv.Itoa(i+2) + "/24 dev eth2")
	}
	lb1.wantNoFindingFor(30*time.Second, view.Unheld, view.Contested) // The address is verified in that time.
	lb1.run("buoy transfer lb2; buoy transfer lb1")
	s.awaitGreen()

	runOnHost(t, "ip", "address", "add", "10.114.0.100/32", "dev", "vpc") // a real stranger
	lb1.awaitStatus("red", func(v view.Status) bool { return v.Health == view.HealthDegraded })
}

// TestHistoryHAProxyCannotBind: "haproxy -c" passes in both cases, so the doctor must lead to the journal.
func TestHistoryHAProxyCannotBind(t *testing.T) {
	s := setUpLayer2(newScene(t))
	lb2, lb3 := s.machines[1], s.machines[2]
	lb2.run("sed -i 's/bind :80/&\\n\\tbind 10.114.0.100:81/' /etc/haproxy/haproxy.cfg; systemctl restart haproxy || true")
	lb3.writeFile("/root/app.pl", strings.Replace(application, "8080", "80", 1)) // It answers the monitor URL too.
	lb3.run("systemctl stop haproxy; systemd-run perl /root/app.pl")
	lb3.awaitOutput("another program has the port", "ss -ltnp", "perl")
	lb3.run("systemctl start haproxy || true")
	for _, m := range []*machine{lb2, lb3} {
		m.awaitOutput("the doctor names the journal", "buoy doctor | tr -s '\n ' ' '", "journalctl -u haproxy")
		t.Log(m.runIgnoringStatus("buoy doctor"))
		m.awaitOutput("the journal has the cause", "journalctl -u haproxy", "cannot bind socket")
	}
}
