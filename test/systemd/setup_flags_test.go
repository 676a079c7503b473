//go:build machines

package systemd

import (
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestHistoryOfTokens replaces the token with setup, first in time and then after it has been revoked. The address must stay
// where it is, and no daemon may restart.
func TestHistoryOfTokens(t *testing.T) {
	s := newLossScene(t, false)
	s.awaitGreen() // The first bridge needs a moment to notice that the others are set up too.
	lb1 := s.machines[0]
	const process = "systemctl show --property MainPID buoy"
	before := lb1.run(process)
	c := startPollingClient(t, s.deliver)

	s.cloud.AddToken("next", nextToken, dotest.AssignScopes()...)
	runOnAll(s.machines, "echo "+nextToken+" >next; echo "+token+" >first; echo dop_v1_wrong >wrong")
	lb1.refusesSetup("--token-file wrong", "was not installed", "refuses this token")
	for _, m := range s.machines {
		m.setupSays("--yes --token-file next", "buoy now uses the new token")
	}
	s.cloud.RevokeToken("web")
	lb1.setupSays("--yes --token-file next", "already contains this token", "nothing is missing")
	for _, file := range []string{"first", "deleted"} { // The command that has installed the machine still works.
		lb1.setupSays("--yes --token-file "+file+" --ip "+floatingIP.String(), "--token-file was not applied", "nothing is missing")
	}

	s.cloud.RevokeToken("next")
	lb1.wantFailure("buoy transfer lb2 2>&1", "token")
	lb1.awaitFindingCode(view.HealthWarning, view.CannotWrite, nil)
	s.cloud.AddToken("web", token, dotest.AssignScopes()...)
	s.machines[2].setupSays("--token-file - <first", "buoy now uses the new token")
	s.machines[1].runInTerminal("sudo buoy setup --token-file first", answerYes)
	lb1.setupSays("--yes --token-file first", "buoy now uses the new token")
	s.awaitRest()
	if moves := c.stop(); moves != 0 || lb1.run(process) != before {
		t.Errorf("the address has moved %d times, or the daemon has restarted", moves)
	}
	lb1.run("buoy transfer lb2")
}

// TestHistoryOfSetupFlags gives setup flags that it cannot apply, and follows the notices.
func TestHistoryOfSetupFlags(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb3 := s.machines[0], s.machines[2]
	inEffect := "--yes --ip " + floatingIP.String() + " --listen " + lb3.address + " --join " + lb1.address
	if out := lb3.setupSays(inEffect + " --name lb3"); strings.Contains(out, "not applied") {
		t.Error("there is a notice for a flag that is in effect")
	}
	lb3.run("cp /etc/buoy/buoy.yaml /tmp/copy.yaml")
	lb3.setupSays("--yes --config /tmp/copy.yaml", "--config was not applied")
	lb3.refusesSetup("--socket /run/other.sock", "no daemon answers at /run/other.sock")
	lb3.fits("\nSetting up buoy \n" + lb3.runInTerminal("sudo buoy setup --ip 203.0.113.99 --name lb9 --witness --no-token --layer2"))

	lb3.run("buoy leave; systemctl stop buoy; rm -r /var/lib/buoy; sed -i 's/id: lb3/id: lb9/' /etc/buoy/buoy.yaml")
	lb1.awaitOutput("setup offers to remove the bridge's lines for lb3", "buoy setup --print", "Changes to haproxy.cfg:")
	lb1.runInTerminal("sudo buoy setup", answerYes)
	lb3.writeFile("/root/code", lb1.run("buoy invite --code-file code >/dev/null; cat code"))
	lb3.setupSays("--yes --code-file code --take-over", "--take-over was not applied", "lb9 is a voting member")

	lb3.run(`sed -i 's/^  id: lb9/&\n  role: witness/' /etc/buoy/buoy.yaml; systemctl restart buoy`)
	lb1.awaitOutput("it is a witness", "buoy status", "WITNESS")
	if out := lb3.setupSays(inEffect+" --witness --token-file code", "a witness needs no API token"); strings.Count(out, "not applied") != 1 {
		t.Error("there is a notice for a flag that is in effect")
	}
}

// setupSays runs setup without a terminal, and wants it to succeed and to print these texts.
func (m *machine) setupSays(flags string, texts ...string) string {
	m.t.Helper()
	out := m.run("buoy setup " + flags + " 2>&1")
	m.t.Logf("%s# buoy setup %s\n%s", m.name, flags, out)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			m.t.Errorf("%s: setup does not say %q", m.name, text)
		}
	}
	return out
}
