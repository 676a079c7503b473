package setup

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
)

const (
	pairKey     = "\npair: true\n"
	pairLimits  = "The limits of a pair"
	isAPair     = "The pair survives the loss of either"
	cloudConfig = `# Ours.
cluster: web  # the shop
node: {id: lb1, listen: 10.114.0.2}
floating_ips: [203.0.113.10]
provider: {hetzner: {}}
checks: [{http: {url: "http://127.0.0.1/"}}]
`
)

// newCloudMember returns a machine in a cloud that is one of two members.
func newCloudMember(t *testing.T) *fakeMachine {
	t.Helper()
	f := newFakeMachine(t)
	f.write("buoy.yaml", cloudConfig)
	f.becomeMember(2)
	return f
}

func TestPairOnTheFirstMachine(t *testing.T) {
	f := newEC2Machine(t, awstest.Instance{Role: awstest.ReadWrite})
	f.cloud.AddAddress(elasticIP, thisInstance)
	f.succeeds(Options{Pair: true, Print: true, Yes: true}, "", pairLimits, "    pair: true\n")
	f.wantActions()
	f.succeeds(Options{Pair: true, Yes: true}, "", pairLimits, "add a second balancer")
	wantTexts(t, f.read("buoy.yaml"), pairKey)
}

// TestPairOnAJoin: the key comes from the flag or from the cluster. Without the key, setup names both ways on.
func TestPairOnAJoin(t *testing.T) {
	for name, test := range map[string]struct{ flag, inherited bool }{"flag": {true, false}, "inherited": {false, true}, "both": {true, true}, "none": {}} {
		t.Run(name, func(t *testing.T) {
			f := newEC2Machine(t, awstest.Instance{Role: awstest.ReadWrite})
			f.cloud.AddAddress(elasticIP, "")
			f.size, f.partnerHasKey = 2, true
			if test.inherited {
				f.shared += "pair: true\n"
			}
			inviteTo(f.fakeMachine, peernet.InviteMember{Name: "lb2"})
			shown := f.succeeds(Options{Pair: test.flag, Yes: true, CodeFile: f.path("code")}, "")
			want := test.flag || test.inherited
			if strings.Contains(f.read("buoy.yaml"), pairKey) != want || strings.Contains(shown, "third") == want {
				t.Errorf("want a pair: %v\n%s", want, f.read("buoy.yaml"))
			}
			if want {
				wantTexts(t, shown, pairLimits, "lb1 is a member of cluster web (a pair)", isAPair, "sudo buoy setup --bridge")
			} else {
				wantTexts(t, shown, "You have two options", "on both:\n\n    sudo buoy setup --pair\n", "sudo buoy invite")
			}
		})
	}
}

func TestPairOnAMember(t *testing.T) {
	f := newCloudMember(t)
	f.succeeds(Options{Pair: true, Print: true}, "", pairLimits, "+ pair: true")
	f.fails(Options{Pair: true}, "n\n", "nothing was changed")
	if f.wantActions(); f.read("buoy.yaml") != cloudConfig {
		t.Fatal("buoy.yaml was changed without permission")
	}
	synctest.Test(t, func(t *testing.T) {
		f.t = t
		f.succeeds(Options{Pair: true, Yes: true}, "", "not a pair yet", "on lb2:\n\n    sudo buoy setup --pair\n")
	})
	f.t = t
	f.wantActions("reload buoy")
	if f.read("buoy.yaml") != cloudConfig+"pair: true\n" || f.read("buoy.yaml.before-setup") != cloudConfig {
		t.Errorf("buoy.yaml:\n%s", f.read("buoy.yaml"))
	}

	f.partnerHasKey = true
	if shown := f.succeeds(Options{Pair: true}, "", "has pair: true", isAPair); strings.Contains(shown, "invite") {
		t.Error("it asks for a third machine")
	}
	f.succeeds(Options{}, "", "lb1 is in cluster web (a pair), and nothing is missing")
}

// TestPairBeforeTheDaemonRuns: the operator has written buoy.yaml, and there is no daemon to reload.
func TestPairBeforeTheDaemonRuns(t *testing.T) {
	f := newFakeMachine(t)
	f.write("secret", "")
	own := cloudConfig + "secret_file: " + f.path("secret") + "\n"
	f.write("buoy.yaml", own+"pair: false # for now\n")
	f.succeeds(Options{Pair: true, Yes: true}, "", pairLimits)
	if f.read("buoy.yaml") != own+"pair: true # for now\n" || slices.Contains(f.actions, "reload buoy") {
		t.Errorf("%q\n%s", f.actions, f.read("buoy.yaml"))
	}
}

func TestPairIsRefusedOnAMember(t *testing.T) {
	withProvider := func(provider string) string { return strings.Replace(cloudConfig, "hetzner: {}", provider, 1) }
	for want, prepare := range map[string]func(f *fakeMachine){
		"own network":      func(f *fakeMachine) { f.write("buoy.yaml", withProvider("layer2: {interface: eth0}")) },
		"provider command": func(f *fakeMachine) { f.write("buoy.yaml", withProvider(`command: {claim: [/bin/true, "{ip}"]}`)) },
		"with spread":      func(f *fakeMachine) { f.write("buoy.yaml", cloudConfig+"spread: true\n") },
		"has 3 members":    func(f *fakeMachine) { f.becomeMember(3) },
		"lb2 is a witness": func(f *fakeMachine) { f.status.Members[1].Role = fsm.RoleWitness },
		"machine is a witness": func(f *fakeMachine) {
			f.write("buoy.yaml", "cluster: web\nnode: {id: lb1, listen: 10.114.0.2, role: witness}\n")
		},
		"Set this value": func(f *fakeMachine) { f.write("buoy.yaml", "# Ansible managed\n"+cloudConfig) },
		"the old file is back": func(f *fakeMachine) {
			f.errors["reload buoy"] = fsm.Refusef("node.listen needs a restart")
		},
	} {
		t.Run(want, func(t *testing.T) {
			f := newCloudMember(t)
			prepare(f)
			before := f.read("buoy.yaml")
			f.fails(Options{Pair: true, Yes: true}, "", want)
			if files, _ := os.ReadDir(f.dir); f.read("buoy.yaml") != before || len(files) != 1 {
				t.Errorf("%v\n%s", files, f.read("buoy.yaml"))
			}
		})
	}
}

func TestPairIsRefusedOnANewMachine(t *testing.T) {
	f := newFakeMachine(t)
	f.fails(Options{Pair: true, Witness: true}, "", "this machine is a witness")
	f.startHAProxy(siteConfig)
	f.fails(Options{Pair: true, Yes: true, IPs: shared}, "", "own network")
	joins := Options{Pair: true, Yes: true, CodeFile: f.path("code")}
	inviteTo(f, peernet.InviteMember{Name: "lb2"})
	f.fails(joins, "", "own network")
	inviteTo(f, peernet.InviteMember{Name: "lb2"}, peernet.InviteMember{Name: "lb3"})
	f.fails(joins, "", "would have 3 members")
	inviteTo(f, peernet.InviteMember{Name: "lb2", Role: "witness"})
	f.fails(joins, "", "lb2 is a witness")
	if f.wantActions(); f.read("buoy.yaml") != "" || f.read("secret") != "" || f.read("haproxy.cfg") != f.expand(siteConfig) {
		t.Error("files were changed")
	}
}
