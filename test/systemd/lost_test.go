//go:build machines

package systemd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// The tests of this file lose a machine in each way, read the status of each survivor, and do what it says.

// lossScene is a scene for tests that lose a machine: a pair or three machines on DigitalOcean, with the bridge enabled. The
// members can reach the reserved IP, so their probes of it work.
type lossScene struct {
	*scene
	cloud *dotest.Server
}

// newLossScene boots and sets up a pair or three machines, enables the bridge, and waits until the cluster is healthy.
func newLossScene(t *testing.T, pair bool) *lossScene {
	t.Helper()
	s := &lossScene{scene: newScene(t)}
	s.pair = pair
	s.cloud = s.bootOnDigitalOcean(time.Second)
	s.cloud.AddDroplet(dotest.Droplet{ID: firstDroplet + 4, Name: "lb4", Region: "nyc3", AnchorIPv4: anchor, PrivateIPv4: netip.MustParseAddr("10.114.0.5")})
	routeReservedIP(t, s.cloud)
	s.setUp()
	s.applySetupAdvice()
	s.awaitRest()
	return s
}

// awaitRest waits until the cluster has settled and no machine reports a finding other than a damped member. It stores the
// current holder in the scene.
func (s *lossScene) awaitRest() {
	s.t.Helper()
	testutil.Eventually(s.t, "all are well", func(context.Context) error {
		for _, m := range s.machines {
			v, err := m.readStatus()
			isFault := func(f view.Finding) bool { return f.Code != view.Damped }
			if err != nil || slices.ContainsFunc(v.Problems, isFault) || !v.IsSettled() || v.Pair != s.pair || (s.pair && v.Raft.Leader == v.Addresses[0].Holder) {
				return fmt.Errorf("%s: %s", m.name, m.runIgnoringStatus("buoy status"))
			}
			s.holder = s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.name == v.Addresses[0].Holder })]
		}
		return nil
	})
}

// pick chooses the machine that a test will lose: the holder if holder is true, or else a standby. It also returns the other
// machines.
func (s *lossScene) pick(holder bool) (lost *machine, others []*machine) {
	lost = s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return (m == s.holder) == holder })]
	return lost, slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m == lost })
}

// awaitFirstWarning waits until the machine's status is yellow and its first finding contains text, and returns that finding. It
// fails the test if the printed status does not begin with who serves the clients, or if it suggests `buoy recover`.
func (m *machine) awaitFirstWarning(text string) view.Finding {
	m.t.Helper()
	v := m.awaitStatus("yellow, with: "+text, func(v view.Status) bool {
		return v.Health == view.HealthWarning && strings.Contains(v.Problems[0].Text, text)
	})
	shown := m.runIgnoringStatus("buoy status")
	m.t.Logf("%s# buoy status\n%s", m.name, shown)
	if first, _, _ := strings.Cut(shown, "\n"); !strings.HasPrefix(first, "Clients ") || !strings.Contains(first, " served by ") || strings.Contains(shown, " recover") {
		m.t.Errorf("%s: the first line does not say who serves, or the status offers to recover", m.name)
	}
	m.keepPage(text)
	return v.Problems[0]
}

// keepPage writes the status page of m into the folder that BUOY_PAGES names, if it is set.
func (m *machine) keepPage(title string) {
	m.t.Helper()
	if dir := os.Getenv("BUOY_PAGES"); dir != "" {
		name := regexp.MustCompile(`\W+`).ReplaceAllString(m.t.Name()+" "+m.name+" "+title, "-")
		page := m.run(`bash -c 'exec 3<>/dev/tcp/127.0.0.1/7401; printf "GET / HTTP/1.0\r\nHost: localhost\r\n\r\n" >&3; sed "1,/^\r$/d" <&3'`)
		m.must(os.WriteFile(dir+"/"+name+".html", []byte(page), 0o644))
	}
}

// cutPower disconnects the machine and kills all its processes, without a shutdown.
func (m *machine) cutPower() {
	m.t.Helper()
	runOnHost(m.t, "ip", "link", "delete", m.name)
	m.systemd.Kill()
}

// cutPrivateLink leaves the machine its clients and the API, which come through the router.
func (m *machine) cutPrivateLink() {
	m.addFirewallRules("input iifname eth1 ip saddr 10.114.0.2-10.114.0.20 drop", "output oifname eth1 ip daddr 10.114.0.2-10.114.0.20 drop")
}

// loseAndRestore loses the holder and a standby in each way after which the machine returns.
func (s *lossScene) loseAndRestore() {
	s.t.Helper()
	for _, isHolder := range []bool{false, true} {
		for _, way := range []struct {
			lose, restore func(*machine)
			said          string
		}{
			{(*machine).shutDown, (*machine).switchOn, "buoy has been stopped on %s"},
			{(*machine).cutPower, (*machine).switchOn, "%s does not answer"},
			{(*machine).cutPrivateLink, (*machine).removeFirewallRules, "%s does not answer"},
		} {
			lost, others := s.pick(isHolder)
			way.lose(lost)
			s.awaitServedBy(others[0].name, others[len(others)-1].name)
			c := startPollingClient(s.t, s.deliver)
			for _, m := range others {
				m.awaitFirstWarning(fmt.Sprintf(way.said, lost.name))
			}
			if lost.systemd.Running() {
				s.readsOnCutOffMachine(lost, isHolder)
			}
			isRemoved := s.typeAllOffered(lost)
			way.restore(lost)
			if isRemoved {
				s.rejoin(lost, others[0])
			}
			s.awaitRest()
			if moves := c.stop(); moves > 0 {
				s.t.Errorf("the return of %s has moved the address", lost.name)
			}
		}
	}
}

// readsOnCutOffMachine wants the machine that has lost its private link to know who serves, and to refuse `buoy recover`.
func (s *lossScene) readsOnCutOffMachine(m *machine, wasHolder bool) {
	s.t.Helper()
	if s.pair && !wasHolder { // It has the vote, and leads.
		m.awaitFirstWarning("does not answer. It still serves its clients")
		return
	}
	text := "still accepts connections"
	if wasHolder {
		text = "has taken over 203.0.113.10"
	}
	m.awaitFirstWarning(text)
	m.run("systemctl stop buoy")
	m.wantFailure("runuser -u buoy -- buoy recover", "has 203.0.113.10, and accepts clients there", "--force")
	if shown := m.runIgnoringStatus("systemctl start buoy; buoy status"); strings.Contains(shown, " recover") || strings.Contains(shown, "served by "+m.name) {
		s.t.Errorf("right after its start, %s says:\n%s", m.name, shown)
	}
}

// typeAllOffered reads the status on each machine that runs, and then types all of its commands there, in the order shown. The commands
// for the lost machine are also typed on that one, if it runs. It reports whether a command has removed the lost machine.
func (s *lossScene) typeAllOffered(lost *machine) (isRemoved bool) {
	s.t.Helper()
	offered := map[*machine][]view.Finding{}
	for _, m := range s.machines {
		if m.systemd.Running() {
			offered[m] = m.awaitStatus("a finding", func(v view.Status) bool { return len(v.Problems) > 0 }).ShownProblems()
		}
	}
	for _, m := range s.machines {
		for _, f := range offered[m] {
			for _, command := range f.Commands {
				if strings.Contains(command, "recover") {
					s.t.Errorf("%s offers to recover: %s", m.name, f.Text)
				}
				m.runInTerminal(command+" || true", isNotGone, answerYes)
				if f.Member == lost.name && strings.Contains(f.Remedy, " there") && lost.systemd.Running() && command == f.Command {
					lost.runInTerminal(command+" || true", isNotGone, answerYes)
				}
				isRemoved = isRemoved || command == "sudo buoy remove "+lost.name
			}
		}
	}
	return isRemoved
}

// rejoin types what the status offers on a machine that has returned after its removal.
func (s *lossScene) rejoin(m, member *machine) {
	s.t.Helper()
	f := m.awaitFindingCode(view.HealthDegraded, view.NoCluster, nil)
	m.runInTerminal(strings.Replace(f.Command, "ADDR", member.address, 1), answerYes)
}

var (
	isNotGone     = answer{question: isGone.question, text: "n"}
	isGone        = answer{question: regexp.MustCompile(`gone for good\? \[y/N\]$`), text: "y"}
	isReplacement = answer{question: regexp.MustCompile(`replacement\? \[y/N\]$`), text: "y"}
)

// destroyAndReplace destroys a machine, and replaces it by the machine with this number. No request may fail meanwhile.
func (s *lossScene) destroyAndReplace(isHolder bool, number int) {
	s.t.Helper()
	lost, others := s.pick(isHolder)
	others[0].awaitStatus("each bridge has been able to relay", func(v view.Status) bool {
		return !slices.ContainsFunc(v.Members, func(m view.Member) bool { return !m.UsesBridge })
	})
	lost.cutPower()
	s.awaitServedBy(others[0].name, others[len(others)-1].name)
	c := startPollingClient(s.t, s.deliver)
	f := others[0].awaitFirstWarning(lost.name + " does not answer")
	code := ""
	for _, command := range f.Commands {
		if s.pair || isHolder || !strings.HasPrefix(command, "sudo buoy remove") { // Setup replaces a member that is still there, too.
			code = codePattern.FindString(others[0].runInTerminal(command, isGone))
		}
	}

	fresh := bootMachine(s.t, s.root, number)
	fresh.configureNetwork()
	s.installSite(fresh)
	fresh.runIP("address add " + anchor.String() + "/16 dev lo")
	fresh.runInTerminal("apt install ./buoy_*.deb && sudo buoy setup", answer{question: codeQuestion, text: code, secret: true}, isReplacement, answerYes)
	fresh.name = cmp.Or(strings.TrimSpace(fresh.run(`sed -n 's/^  id: //p' /etc/buoy/buoy.yaml`)), fresh.name)
	s.machines = append(others, fresh)
	if fresh.address != lost.address { // The bridge's lines name the former address.
		for _, m := range others {
			m.applyRemedy(m.awaitFindingCode(view.HealthWarning, view.BridgeLines, m))
		}
	}
	s.awaitRest()
	if moves := c.stop(); moves > 0 {
		s.t.Errorf("the replacement of %s has moved the address", lost.name)
	}
}

func TestLossesOfAPair(t *testing.T) { newLossScene(t, true).loseAndRestore() }
func TestLossesOfThree(t *testing.T) { newLossScene(t, false).loseAndRestore() }

func TestLossesReplacedInThree(t *testing.T) {
	s := newLossScene(t, false)
	s.destroyAndReplace(false, 2)
	s.destroyAndReplace(true, 4)
}

// TestLossesReplacedInAPair also loses HAProxy while the standby is lost, which needs no leader to repair.
func TestLossesReplacedInAPair(t *testing.T) {
	s := newLossScene(t, true)
	holder, standby := s.machines[0], s.machines[1]
	awaitAlert := holder.sendAlertsHere()
	standby.cutPower()
	const lostStandby = "lb2 does not answer. No member could take over from lb1"
	holder.awaitFirstWarning(lostStandby)
	alert := awaitAlert("lb2 does not answer")
	for _, text := range []string{"No member could take over from lb1", "\nNow: Clients are served by lb1."} {
		if !strings.Contains(alert, text) {
			t.Errorf("the alert lacks %q", text)
		}
	}
	holder.run("systemctl stop haproxy")
	holder.awaitStatus("HAProxy comes first", func(v view.Status) bool {
		return v.Health == view.HealthDegraded && v.Problems[0].Command == "sudo systemctl start haproxy"
	})
	holder.keepPage("HAProxy is down too")
	t.Log(holder.run("buoy setup --yes"))
	s.awaitServedBy(holder.name)
	if out := holder.run("buoy invite --code-file code </dev/null"); !strings.Contains(out, "No machine can join") {
		t.Errorf("without a terminal, invite says:\n%s", out)
	}
	standby.switchOn()
	s.awaitRest()
	for _, m := range s.machines {
		m.awaitOutput("the history has both faults", "buoy history --faults | tr -s '\n ' ' '", "lb2 does not answer")
		m.awaitOutput("the history has both faults", "buoy history --faults | tr -s '\n ' ' '", "HAProxy is not running on lb1")
	}

	s.destroyAndReplace(false, 2)
	s.destroyAndReplace(true, 4)
	t.Log(s.machines[0].run("buoy history --faults; buoy history"))
}

// sendAlertsHere makes m send its alerts to the test. The function that it returns waits for an alert whose text has
// this beginning, and returns the text.
func (m *machine) sendAlertsHere() (await func(beginning string) string) {
	m.t.Helper()
	texts := make(chan string, 100)
	serve(m.t, router+":8099", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var alert struct{ Message string }
		if json.NewDecoder(r.Body).Decode(&alert) == nil {
			texts <- alert.Message
		}
	}))
	m.run("echo generic+http://" + router + `:8099/ >alerts; install -m 600 -o buoy alerts /etc/buoy/
		echo 'alerts: ["file:/etc/buoy/alerts"]' >>/etc/buoy/buoy.yaml; buoy reload`)
	return func(beginning string) (text string) {
		m.t.Helper()
		for ; !strings.HasPrefix(text, beginning); m.t.Logf("an alert:\n%s", text) {
			select {
			case text = <-texts:
			case <-time.After(waitLimit):
				m.t.Fatalf("no alert begins with %q", beginning)
			}
		}
		return text
	}
}

// TestLossesOfTheToken revokes the token, which `buoy transfer` has to say. A member that joins before must not log old moves as new.
func TestLossesOfTheToken(t *testing.T) {
	s := newLossScene(t, false)
	lb1, lb3 := s.machines[0], s.machines[2]
	lb3.run("buoy leave")
	lb1.run("buoy transfer lb2")
	lb3.run("buoy setup --yes --join " + lb1.address)
	lb3.awaitOutput("the log has the time of the move", "journalctl --no-pager --unit buoy | grep 'moved.*to=lb2'", " at=")
	s.awaitRest()

	s.cloud.RevokeToken("web")
	lb1.wantFailure("buoy transfer lb1 2>&1", "token")
	lb1.awaitFindingCode(view.HealthWarning, view.CannotWrite, nil)
	shown := lb1.runIgnoringStatus("buoy status")
	t.Log(shown)
	if n := strings.Count(shown, "401"); n > 1 {
		t.Errorf("the status has the same error %d times", n)
	}
	s.awaitServedBy("lb2")
}

// TestNextStart breaks what only the next start needs, and does what the findings say.
func TestNextStart(t *testing.T) {
	s := newLossScene(t, true)
	m, other := s.machines[0], s.machines[1]
	if !strings.Contains(s.advice, "No alert is configured") || !strings.Contains(m.run("buoy doctor"), "No alert is configured") {
		t.Errorf("nobody says that there is no alert:\n%s", s.advice)
	}
	m.run("systemctl disable buoy haproxy buoy-bridge")
	other.run("cp /etc/buoy/buoy.yaml good.yaml; echo 'priorty: 5' >>/etc/buoy/buoy.yaml")
	if f := other.awaitFindingCode(view.HealthWarning, view.UnitDisabled, m); f.Command != "sudo systemctl enable buoy.service buoy-bridge.service haproxy.service" {
		t.Errorf("the command is %q", f.Command)
	}
	t.Log(m.run("buoy setup --yes; systemctl is-enabled buoy haproxy buoy-bridge"))
	m.awaitFindingCode(view.HealthWarning, view.WouldNotStart, other)
	other.run("rm /etc/buoy/buoy.yaml")
	other.wantFailure("buoy doctor", "the daemon runs, but would not start again")
	other.run("install -m 644 good.yaml /etc/buoy/buoy.yaml; chown root /etc/buoy/do-token")
	other.awaitStatus("the token is named", func(v view.Status) bool {
		return slices.ContainsFunc(v.Problems, func(f view.Finding) bool { return f.Code == view.WouldNotStart && strings.Contains(f.Text, "do-token") })
	})
	other.applyRemedy(other.awaitFindingCode(view.HealthWarning, view.WouldNotStart, other))
	s.awaitRest()
}
