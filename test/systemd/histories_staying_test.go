//go:build machines

package systemd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file have two balancers and a witness on an own network, and events in which keepalived would keep serving.

// migrate returns a site that has come from keepalived. keeps is the answer to setup's question about keep_without_majority.
func migrate(t *testing.T, keeps bool, addresses ...string) *ownNetwork {
	t.Helper()
	n := prepareOwnNetwork(t, addresses...)
	n.keeps = keeps
	n.setUp()
	n.handOver()
	return n
}

// sendMail gives the balancers alerts, and returns their empty inbox.
func (n *ownNetwork) sendMail() *inbox {
	in := startMailServer(n.t)
	runOnAll(n.machines[:2], "echo '"+mailURL+"' | install -m 600 -o buoy /dev/stdin /etc/buoy/alerts\n"+
		"echo 'alerts: [file:/etc/buoy/alerts]' >>/etc/buoy/buoy.yaml; buoy reload")
	return in
}

// runAndLog runs a command on m whatever its exit status, and returns its output in one line.
func (m *machine) runAndLog(command string) string {
	text := m.runIgnoringStatus(command)
	m.t.Logf("%s# %s\n%s", m.name, command, text)
	return strings.Join(strings.Fields(text), " ")
}

// awaitStatusText waits until `buoy status --check` on m has text.
func (m *machine) awaitStatusText(text string) string {
	m.t.Helper()
	m.awaitOutput("the status says so", "buoy status --check | tr -s '\n ' ' '", text)
	return m.runAndLog("buoy status")
}

const restartWarning = "Until it is back, a restart of any other member leaves the address on no machine"

func TestHistoryAfterKeepalivedFormerConfiguration(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb2 := n.machines[0], n.machines[1]
	for _, m := range []*machine{lb2, lb1} {
		m.run("cp /etc/haproxy/haproxy.cfg.before* /etc/haproxy/haproxy.cfg; systemctl reload haproxy")
		lb1.awaitStatus(m.name+" is not eligible", func(v view.Status) bool {
			member, _ := v.Member(m.name)
			return member.State == view.StateFault
		})
	}
	for range 3 {
		n.wantGapBelow(3*time.Second, "the restart", func() { lb1.run("systemctl restart buoy") })
		n.awaitCarriedOnlyBy(lb1)
	}
	lb1.runAndLog("buoy status; buoy history")
}

func TestHistoryAfterKeepalivedPause(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20", "fd00::100/64")
	lb1 := n.machines[0]
	lb1.runAndLog("buoy pause")
	n.wantGapBelow(4*time.Second, "the holder stands still for 1.5 s", func() { lb1.pause(1500 * time.Millisecond) })
	n.wantGapBelow(6*time.Second, "the members lose the holder for 2 s", func() {
		n.cutFromMembers(lb1)
		time.Sleep(2 * time.Second)
		lb1.removeFirewallRules()
	})
	n.awaitCarriedOnlyBy(lb1)

	n.wantGapBelow(6*time.Second, "the restart", func() { lb1.run("systemctl restart buoy") })
	n.awaitCarriedOnlyBy(lb1)
	n.wantGapBelow(8*time.Second, "the crash", func() { lb1.run("systemctl kill --signal KILL buoy; sleep 2") })
	n.awaitCarriedOnlyBy(lb1)
	lb1.runAndLog("buoy status; buoy history")

	lb1.run("buoy drain; systemctl restart buoy")
	lb1.awaitStatusText("held by nobody")
	n.wantNoClaimFor(5*time.Second, n.ips[0])

	runOnHost(t, "ip", "address", "add", n.ips[0], "dev", "vpc")
	lb1.run("systemctl stop buoy")
	n.machines[1].run("buoy undrain lb1")
	lb1.run("systemctl reset-failed buoy; systemctl start buoy")
	testutil.Eventually(t, "lb1 claims the other address", func() bool { return lb1.carries(n.ips[1]) })
	n.wantNoClaimFor(5*time.Second, n.ips[0])
}

func TestHistoryAfterKeepalivedWitnessAway(t *testing.T) {
	n := migrate(t, false, "10.114.0.100/20")
	lb1, lb2, lb3 := n.machines[0], n.machines[1], n.machines[2]
	in := n.sendMail()
	lb3.killBuoyForGood()
	lb2.awaitStatusText(restartWarning)
	testutil.Eventually(t, "the mail has the warning", func() bool { return in.hasText(restartWarning) })
	lb2.run("systemctl stop buoy")
	lb1.awaitStatusText("no machine has the address")
	if lb1.carries(n.ips[0]) {
		t.Error("lb1 keeps the address without the key")
	}
}

func TestHistoryAfterKeepalivedWitnessAwayWithKeeping(t *testing.T) {
	n := migrate(t, true, "10.114.0.100/20", "fd00::100/64")
	lb1, lb2, lb3 := n.machines[0], n.machines[1], n.machines[2]
	in := n.sendMail()
	lb3.run("systemctl stop buoy")
	if text := lb2.awaitStatusText("stopped on lb3"); strings.Contains(text, restartWarning) {
		t.Error("the status warns of a restart")
	}
	n.wantNoFailure("the standby's reboot", func() {
		lb2.endWith("systemctl reboot")
		if text := lb1.awaitStatusText("lb1 keeps the address"); !strings.HasPrefix(text, "Clients are served by lb1") {
			t.Error("the verdict is wrong")
		}
		testutil.Eventually(t, "a mail says so", func() bool { return in.hasText("lb1 keeps the address") })
		lb2.boot()
		n.configureNetwork(lb2)
		lb2.awaitBoot()
		lb1.awaitStatus("a new claim", view.Status.IsSettled)
	})
	if in.hasText("no machine has") || in.hasText("has taken") {
		t.Errorf("a mail is wrong: %q", in.list())
	}
	lb1.hasNextRelease()
	n.wantGapBelow(time.Second, "the holder's upgrade", func() {
		lb1.run("apt install -y ./next.deb </dev/null")
		lb1.awaitStatus("it has the address again", view.Status.Master)
	})

	n.wantNoFailure("the members lose each other", func() {
		n.cutFromMembers(lb1)
		lb2.awaitStatusText("lb1 still has the address")
		lb2.wantFailure("systemctl stop buoy; sudo -u buoy buoy recover", "another machine has")
	})
	n.wantGapBelow(30*time.Second, "the recovery on the holder", func() {
		lb1.awaitStatusText("The site is down from the stop")
		lb1.run("systemctl stop buoy; sudo -u buoy buoy recover; systemctl start buoy")
	})
}

func TestHistoryAfterKeepalivedKeepingHolderYields(t *testing.T) {
	n := migrate(t, true, "10.114.0.100/20", "fd00::100/64")
	lb1, lb2 := n.machines[0], n.machines[1]
	const dropOnCard = "add table netdev fault; add chain netdev fault %[1]s { type filter hook %[1]s device eth1 priority 0; policy drop; }"
	for _, fault := range []struct {
		name       string
		begin, end func()
		maxOverlap time.Duration
	}{
		{"a transfer", func() { lb1.run("buoy transfer lb2") }, func() {}, 0},
		{"only the members' network", func() { n.cutFromMembers(lb1) }, lb1.removeFirewallRules, 100 * time.Millisecond},
		{"deaf", func() { lb1.nft(fmt.Sprintf(dropOnCard, "ingress")) }, func() { lb1.nft("delete table netdev fault") }, 2 * time.Second},
		{"mute", func() { lb1.nft(fmt.Sprintf(dropOnCard, "egress")) }, func() { lb1.nft("delete table netdev fault") }, 2 * time.Second},
		{"no carrier", func() { runOnHost(t, "ip", "link", "set", "lb1", "down") }, func() { runOnHost(t, "ip", "link", "set", "lb1", "up") }, time.Second},
	} {
		began := time.Now()
		overlap := n.measureOverlap(func() {
			n.wantGapBelow(4*time.Second, fault.name, func() {
				fault.begin()
				n.awaitCarriedOnlyBy(lb2)
			})
		})
		t.Logf("%s: two machines had an address for %v", fault.name, overlap)
		if overlap > fault.maxOverlap && !hostHasStalled.Load() {
			t.Errorf("want at most %v", fault.maxOverlap)
		}
		if moves := n.countMovesSince(lb2, began); moves != len(n.ips) {
			t.Errorf("%s: %d moves, want one for each address", fault.name, moves)
		}
		fault.end()
		lb2.awaitStatus("lb1 is back", func(v view.Status) bool { return v.Raft.Tolerates == 1 })
		testutil.Eventually(t, "a transfer ends the damping", func() bool {
			return strings.HasSuffix(lb2.runIgnoringStatus("buoy transfer lb1 && echo done"), "done\n")
		})
		n.awaitCarriedOnlyBy(lb1)
		lb1.awaitStatus("it could keep the address", func(v view.Status) bool { return v.Master() && v.Members[0].KeepsAddresses })
	}
}

// countMovesSince returns how many moves the history on m has since the given time.
func (n *ownNetwork) countMovesSince(m *machine, since time.Time) (moves int) {
	var history []view.Transition
	m.must(json.Unmarshal([]byte(m.run("buoy history --json")), &history))
	return len(slices.DeleteFunc(history, func(move view.Transition) bool { return move.At.Before(since) }))
}

// cutFromMembers drops the packets of the members' port on m.
func (n *ownNetwork) cutFromMembers(m *machine) {
	m.addFirewallRules("input tcp dport 7400 drop", "input tcp sport 7400 drop", "output tcp dport 7400 drop", "output tcp sport 7400 drop")
}

// carries reports whether ip is on an interface of m. It starts no program, so it can be called every millisecond.
func (m *machine) carries(ip string) bool {
	file, entry := "fib_trie", " "+ip+"\n"
	if address := netip.MustParseAddr(ip); address.Is6() {
		file, entry = "if_inet6", fmt.Sprintf("%x", address.AsSlice())
	}
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", m.systemd.PID(), file)) // A machine that is gone has no address.
	return strings.Contains(string(text), entry)
}

// measureOverlap calls do, and returns for how long both balancers have had one of the addresses meanwhile.
func (n *ownNetwork) measureOverlap(do func()) (overlap time.Duration) {
	isOnBoth := func(ip string) bool {
		return n.machines[0].carries(ip) && n.machines[1].carries(ip) && n.machines[0].carries(ip)
	}
	ctx, stop := context.WithCancel(n.t.Context())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for last := time.Now(); ctx.Err() == nil; {
			time.Sleep(2 * time.Millisecond)
			if slices.ContainsFunc(n.ips, isOnBoth) {
				overlap += time.Since(last)
			}
			last = time.Now()
		}
	})
	do()
	stop()
	watcher.Wait()
	return overlap
}
