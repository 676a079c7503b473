//go:build machines

package systemd

import (
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file lose the majority, and type only what the status suggests.

// awaitFinding waits until a finding on m has this text, logs the status, and returns the finding.
func (m *machine) awaitFinding(text string) view.Finding {
	m.t.Helper()
	hasText := func(f view.Finding) bool { return strings.Contains(f.Text, text) }
	v := m.awaitStatus(text, func(v view.Status) bool { return slices.ContainsFunc(v.Problems, hasText) })
	m.t.Logf("%s# buoy status\n%s", m.name, m.runIgnoringStatus("buoy status"))
	m.keepPage(text)
	return v.Problems[slices.IndexFunc(v.Problems, hasText)]
}

// loseMajority cuts the power of the holder and of a standby. It returns the commands that the survivor then offers.
func (s *lossScene) loseMajority() (survivor *machine, lost []*machine, offered []string) {
	s.t.Helper()
	survivor, lost = s.pick(false)
	// The holder goes last. Otherwise the other two might fail over between the two cuts.
	for _, m := range lost {
		if m != s.holder {
			m.cutPower()
		}
	}
	s.holder.cutPower()
	return survivor, lost, survivor.awaitFinding("buoy recover").Commands
}

// switchOnTogether boots the machines, and gives them their network at the same moment, so that they are a majority at once.
func switchOnTogether(machines []*machine) {
	for _, m := range machines {
		m.boot()
		m.runIP("address add " + anchor.String() + "/16 dev lo")
	}
	for _, m := range machines {
		m.configureNetwork()
	}
}

// rejoinAll types what the status offers on the machines that have given up the old cluster.
func (s *lossScene) rejoinAll(former []*machine) {
	s.t.Helper()
	for _, m := range former {
		f := m.awaitFinding("recovered without it")
		m.run("systemctl is-active haproxy")
		if said := m.runIgnoringStatus("buoy doctor"); !strings.Contains(said, f.Command) {
			s.t.Errorf("doctor does not name %q:\n%s", f.Command, said)
		}
		m.applyRemedy(f)
	}
}

func TestLossesOfTheMajorityAndRecover(t *testing.T) {
	s := newLossScene(t, false)
	survivor, lost, offered := s.loseMajority()
	for _, command := range offered[len(offered)-3:] {
		survivor.runInTerminal(command)
	}
	s.awaitServedBy(survivor.name)
	c := startPollingClient(t, s.deliver)
	survivor.applyRemedy(survivor.awaitFindingCode(view.HealthWarning, view.BridgeLines, survivor))
	switchOnTogether(lost)
	s.rejoinAll(lost)
	survivor.applyRemedy(survivor.awaitFindingCode(view.HealthWarning, view.BridgeLines, survivor))
	s.awaitGreen()
	if moves := c.stop(); moves > 0 {
		t.Errorf("%d moves after the rescue", moves)
	}
	t.Log(survivor.run("buoy status; buoy history"))
}

func TestLossesOfTheMajorityAndAssign(t *testing.T) {
	s := newLossScene(t, false)
	survivor, lost, offered := s.loseMajority()
	survivor.runInTerminal(offered[0])
	s.awaitServedBy(survivor.name)
	c := startPollingClient(t, s.deliver)
	survivor.awaitFirstWarning("has been moved to " + survivor.name)
	survivor.run("buoy status || status=$?; test $status = 1")
	for _, m := range lost {
		m.switchOn()
	}
	s.awaitGreen()
	if moves := c.stop(); moves > 0 {
		t.Errorf("%d moves after the rescue", moves)
	}
	t.Log(survivor.run("buoy status; buoy history"))
}

func TestLossesOfTheMajorityOnLayer2(t *testing.T) {
	s := &lossScene{scene: onLayer2(t)}
	s.setUp()
	s.awaitRest()
	survivor, lost, offered := s.loseMajority()
	for _, command := range offered[1:] {
		survivor.runInTerminal(command)
	}
	s.awaitServedBy(survivor.name) // The first command has added the address by hand.
	survivor.awaitVerdict("Clients are served by " + survivor.name)
	c := startPollingClient(t, s.deliver)
	switchOnTogether(lost)
	s.rejoinAll(lost)
	s.awaitGreen()
	if moves := c.stop(); moves > 0 {
		t.Errorf("%d moves after the rescue", moves)
	}
	s.splitAndReunite()
}

func TestLossesThatLeaveTwoClusters(t *testing.T) { newLossScene(t, false).splitAndReunite() }

// splitAndReunite recovers a member that is only cut off, reads the status on both sides, and repairs the network.
func (s *lossScene) splitAndReunite() {
	s.t.Helper()
	s.awaitRest()
	survivor, others := s.pick(false)
	survivor.cutPrivateLink()
	survivor.run("systemctl stop buoy; runuser -u buoy -- buoy recover --force; systemctl start buoy")
	for _, m := range s.machines {
		m.awaitFinding("a second cluster may be running")
	}
	survivor.removeFirewallRules()
	s.rejoinAll(others)
	s.awaitRest()
	s.awaitServedBy(s.holder.name)
}

// TestLossesOfTheWholeNetwork cuts off the standby of a pair, which has the vote, and then the holder.
func TestLossesOfTheWholeNetwork(t *testing.T) {
	s := newLossScene(t, true)
	standby, _ := s.pick(false)
	standby.runIP("link set eth1 down")
	standby.readsThatItHasNoNetwork()
	standby.runIP("link set eth1 up")
	standby.runIP("route replace default via " + router)
	s.awaitRest()

	s.holder.addFirewallRules("input iifname eth1 drop")
	s.holder.readsThatItHasNoNetwork()
	said := s.holder.run("systemctl stop buoy; runuser -u buoy -- buoy recover 2>&1")
	if t.Log(said); !strings.Contains(said, "warning: "+s.holder.name+" has no network") {
		t.Error("recover does not warn")
	}
	s.holder.run("mv /var/lib/buoy /var/lib/buoy.old; systemctl start --no-block buoy") // as the warning says
	s.holder.removeFirewallRules()
	s.holder.awaitFinding("not in a cluster")
	s.holder.run("buoy join --replace " + standby.address)
	s.awaitRest()
}

func (m *machine) readsThatItHasNoNetwork() {
	m.t.Helper()
	m.awaitStatus("it has no network", func(v view.Status) bool {
		if slices.ContainsFunc(v.Problems, func(f view.Finding) bool { return strings.Contains(f.Remedy, "recover") }) {
			m.t.Errorf("%s offers to recover: %+v", m.name, v.Problems)
		}
		return len(v.Problems) > 0 && v.Problems[0].Code == view.NoNetwork
	})
	m.t.Log(m.runIgnoringStatus("buoy status; true"), m.runIgnoringStatus("buoy doctor"))
	if first := m.runIgnoringStatus(`buoy doctor --json | grep -m 1 '"remedy"'`); !strings.Contains(first, "check its links") {
		m.t.Errorf("doctor's first remedy is %s", first)
	}
}
