//go:build machines

package systemd

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
)

// The tests of this file run `buoy recover` where it is wrong or in vain, and then do what buoy says.

func TestLossesOfAWitnessThatIsRecovered(t *testing.T) {
	s := &lossScene{scene: newScene(t)}
	s.cloud = s.bootOnDigitalOcean(time.Second)
	routeReservedIP(t, s.cloud)
	s.recoverWitnessByMistake()
}

func TestLossesOfAWitnessThatIsRecoveredOnLayer2(t *testing.T) {
	s := &lossScene{scene: onLayer2(t)}
	s.recoverWitnessByMistake()
}

// recoverWitnessByMistake sets up two balancers and a witness, and recovers the witness while it is cut off.
func (s *lossScene) recoverWitnessByMistake() {
	s.t.Helper()
	lb1, lb2, witness := s.machines[0], s.machines[1], s.machines[2]
	witness.run("apt purge --yes haproxy")
	s.setUp()
	s.awaitRest()
	c := startPollingClient(s.t, s.deliver)

	witness.cutPrivateLink()
	if f := witness.awaitFinding("there is no quorum"); strings.Contains(f.Text, "recover") {
		s.t.Errorf("the witness offers to recover: %s", f.Text)
	}
	if said := witness.run("systemctl stop buoy; runuser -u buoy -- buoy recover 2>&1; systemctl start buoy"); !strings.Contains(said, "lb3 is a witness") {
		s.t.Errorf("recover does not warn:\n%s", said)
	}
	witness.removeFirewallRules()
	const warning = "buoy recover was run on lb3"
	lb1.awaitFinding(warning)
	lb2.awaitFinding(warning)
	if moves := c.stop(); moves > 0 {
		s.t.Errorf("%d moves after the recovery", moves)
	}

	// While lb2 is off, lb1 has no leader, and finds the witness's cluster once a second.
	lb2.cutPower()
	lb1.awaitStatus("it has long had no leader", func(v view.Status) bool {
		return v.Raft.Leader == "" && v.Raft.LastContactMS != nil && *v.Raft.LastContactMS > (15*time.Second).Milliseconds()
	})
	lb2.switchOn()
	f := lb1.awaitFinding(warning)
	s.awaitServedBy(lb1.name, lb2.name)

	witness.startWithoutData()
	witness.runInTerminal(strings.Replace(f.Command, "ADDR", lb1.address, 1))
	s.awaitRest()
	holder, others := s.pick(true)
	holder.cutPower() // The failover needs the witness's vote.
	s.awaitServedBy(others[0].name)
}

// startWithoutData moves the data directory away, and starts the daemon as a new node.
func (m *machine) startWithoutData() {
	m.t.Helper()
	m.run("systemctl stop buoy; mv /var/lib/buoy /var/lib/buoy.old; systemctl start buoy")
	m.awaitFinding("not in a cluster")
}

// TestLossesAndARestoredBackup restores two backups of lb1: one knows the other members under former IDs, and one knows none of them.
func TestLossesAndARestoredBackup(t *testing.T) {
	s := &lossScene{scene: newScene(t)}
	s.cloud = s.bootOnDigitalOcean(time.Second)
	routeReservedIP(t, s.cloud)
	lb1, lb2 := s.machines[0], s.machines[1]
	backUp := func(name string) { // as a snapshot of the machine does
		lb1.run("pid=$(systemctl show --value --property MainPID buoy); kill -STOP $pid; cp -a /var/lib/buoy " + name + "; kill -CONT $pid")
	}
	s.beforeJoin = func(m *machine, _ string) {
		if m == lb2 {
			backUp("alone")
		}
	}
	s.setUp()
	s.awaitRest()
	backUp("three")
	for _, m := range s.machines[1:] {
		m.run("buoy leave")
		m.awaitFinding("not in a cluster")
		m.run("buoy join " + lb1.address)
		s.awaitRest()
	}
	lb1.run("buoy transfer lb2; systemctl stop buoy")
	s.awaitServedBy(lb2.name)
	c := startPollingClient(t, s.deliver)

	const join = "buoy join --replace 10.114.0.3:7400"
	for _, backup := range []string{"three", "alone"} {
		lb1.run("rm -r /var/lib/buoy; cp -a " + backup + " /var/lib/buoy")
		lb1.wantFailure("runuser -u buoy -- buoy recover --force", "answers at 10.114.0.3:7400", join)
	}
	lb1.startWithoutData()
	lb1.run(join)
	s.awaitRest()
	if moves := c.stop(); moves > 0 {
		t.Errorf("%d moves after the backup was restored", moves)
	}
}

// TestLossesOfTheRecoveredMachine loses the survivor when the others have given up their cluster, and have not joined it yet.
func TestLossesOfTheRecoveredMachine(t *testing.T) {
	s := newLossScene(t, false)
	survivor, lost, offered := s.loseMajority()
	for _, command := range offered[len(offered)-3:] {
		survivor.runInTerminal(command)
	}
	s.awaitServedBy(survivor.name)
	switchOnTogether(lost)
	for _, m := range lost {
		m.awaitFinding("recovered without it")
	}
	survivor.cutPower()

	commands := lost[0].awaitFinding("buoy init").Commands
	_, join, found := strings.Cut(lost[0].runInTerminal(commands[len(commands)-1]), "on each further node: ")
	if !found {
		t.Fatal("buoy init does not say how the others join")
	}
	s.awaitServedBy(lost[0].name)
	lost[1].runInTerminal(strings.TrimSpace(join))
	lost[0].run("systemctl stop haproxy")
	lost[1].awaitStatus("it has the address", func(v view.Status) bool { return len(v.Addresses) > 0 && v.Addresses[0].Holder == lost[1].name })
	s.awaitServedBy(lost[1].name)
}
