//go:build machines

package systemd

import (
	"strings"
	"testing"
)

// TestJoinOnLayer2: a machine leaves the cluster, and joins it again after its operator has forgotten --join.
func TestJoinOnLayer2(t *testing.T) {
	s := onLayer2(t)
	s.bindToAddresses()
	s.setUp()
	s.joinsAgain()
	s.machines[2].hasClosedConfig() // Setup has removed the file of the other cluster, and has written a new one.
	s.machines[2].isForItsGroupAlone()
	s.checkFailover()
}

// bindToAddresses lets HAProxy listen at the machine's own address on lb2, and only for IPv6 on lb3.
func (s *scene) bindToAddresses() {
	s.t.Helper()
	for i, address := range []string{s.machines[1].address + ":80", ":::80 v6only"} {
		s.machines[i+1].run("sed -i 's/bind :80/bind " + address + "/' /etc/haproxy/haproxy.cfg; systemctl restart haproxy")
	}
}

// joinsAgain has lb3 leave the cluster, which keeps its address whatever is then typed on lb3 first.
func (s *scene) joinsAgain() {
	s.t.Helper()
	lb1, lb2, lb3 := s.machines[0], s.machines[1], s.machines[2]
	join := "sudo buoy setup --join " + lb1.address
	refused := func(want string) {
		s.t.Helper()
		if out := lb3.runIgnoringStatus("sudo buoy setup --yes 2>&1 || echo refused"); !strings.Contains(out, want) || !strings.HasSuffix(out, "refused\n") {
			s.t.Errorf("lb3 begins a second cluster, or does not say %q:\n%s", want, out)
		} else {
			s.t.Log(out)
		}
		s.awaitServedBy("lb1")
	}

	lb3.run("buoy leave")
	lb3.awaitOutput("it is in no cluster", "buoy status --json", `"members": []`)
	refused(`"` + join + `"`)
	refused(`"sudo buoy setup --take-over"`)
	lb3.run(join + " --yes") // it has the secret
	lb3.awaitOutput("all vote", "buoy status", "voters  3 of 3 up")

	// Its files are those of a cluster that has never begun, because lb1 was faster.
	lb3.run("buoy leave; buoy keygen >secret; cat secret >/etc/buoy/secret; systemctl restart buoy")
	refused(`"` + join + `"`)
	code := codePattern.FindString(lb2.runInTerminal("sudo buoy invite"))
	lb3.runInTerminal(join, answer{question: codeQuestion, text: code, secret: true}, answerYes)
	lb3.awaitOutput("all vote", "buoy status", "voters  3 of 3 up")
	lb3.run("systemctl stop buoy; buoy setup --yes") // it is a member still
	lb3.awaitOutput("all vote", "buoy status", "voters  3 of 3 up")
	s.awaitServedBy("lb1")

	// Somebody has typed a free address on lb3 instead of the code.
	lb3.run("buoy leave; apt purge --yes buoy; apt install ./buoy_*.deb; buoy setup --yes --ip 10.114.0.101")
	said := lb3.runIgnoringStatus(join + " --yes 2>&1")
	_, leave, ok := strings.Cut(said, "first leave this one:\n")
	if !ok {
		s.t.Fatalf("lb3 does not say that it is in another cluster:\n%s", said)
	}
	lb3.run(leave)
	code = codePattern.FindString(lb2.runInTerminal("sudo buoy invite"))
	lb3.runInTerminal(join, answer{question: codeQuestion, text: code, secret: true}, answerYes)
	lb3.awaitOutput("all vote", "buoy status", "voters  3 of 3 up")
}
