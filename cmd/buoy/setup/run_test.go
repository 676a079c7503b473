package setup

import (
	"context"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

var shared = []netip.Addr{addr("10.114.0.100")}

func TestFirstMachine(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig)
	f.succeeds(Options{Print: true, IPs: shared}, "", "+    monitor-uri /buoy-health", "create a cluster. Nothing was changed.")
	f.fails(Options{}, "10.114.0.100\nn\n", "nothing was changed")
	if f.wantActions(); f.read("buoy.yaml") != "" || f.read("haproxy.cfg") != f.expand(siteConfig) {
		t.Fatal("files were changed without permission")
	}

	f.succeeds(Options{Yes: true, IPs: shared}, "", "cluster web is formed, and 10.114.0.100 is on lb1")
	f.wantActions("reload HAProxy", "daemon-reload", "enable --now buoy.service", "init")
	c, err := config.Load(f.path("buoy.yaml"))
	if err != nil || c.Checks[0].HAProxy.Monitor != f.expand("http://127.0.0.1:PORT/buoy-health") || f.read("secret") == "" {
		t.Errorf("%v\n%s", err, f.read("buoy.yaml"))
	}
	f.actions = nil
	f.succeeds(Options{}, "", "nothing is missing")
	f.wantActions()
}

func TestFirstMachineWithAFirewall(t *testing.T) {
	f := newFakeMachine(t)
	f.firewall.Name = "ufw"
	f.startHAProxy(siteConfig)
	f.succeeds(Options{Yes: true, IPs: shared}, "", "ufw allow 7400/tcp", f.expand("ufw allow PORT/tcp"))
}

func TestStoppedHAProxyOnANewMachine(t *testing.T) {
	f := newFakeMachine(t)
	f.fails(Options{Yes: true, IPs: shared}, "", "\n    sudo systemctl start haproxy\n")
	f.wantActions()
}

// inviteTo returns a code for f, which is also in its file "code", and the address of the member that has made it.
func inviteTo(f *fakeMachine, members ...peernet.InviteMember) (code, address string) {
	f.t.Helper()
	member, secret := newMember(f.t)
	code, _, err := member.Invite(func(context.Context, peernet.InviteRequest) (peernet.InviteAnswer, error) {
		return peernet.InviteAnswer{
			From: "lb2", Cluster: "web", Config: f.shared + "secret_file: " + f.path("secret") + "\n", Members: members,
			Files: []peernet.InviteFile{{Path: f.path("secret"), Text: secret + "\n"}},
		}, nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
	address = member.API().Addr().String()
	code = peernet.WithAddress(code, address)
	f.write("code", code)
	return code, address
}

// TestJoinWithACode: a machine that joins is not asked about a cloud that buoy does not know.
func TestJoinWithACode(t *testing.T) {
	f := newFakeMachine(t)
	f.inCloud = true
	f.startHAProxy(siteConfig)
	code, member := inviteTo(f)
	f.succeeds(Options{}, code+"\ny\n", "lb1 is a voting member", "the address is down while the cluster has no quorum")
	f.wantActions("reload HAProxy", "daemon-reload", "enable --now buoy.service", "join "+member+", replace false")
	if fileExists(f.path(pendingFile)) {
		t.Error("the join is still stored")
	}
}

// TestInterruptedJoin: each way to begin a join is also a way to go on with it, although the code is gone.
func TestInterruptedJoin(t *testing.T) {
	for name, test := range map[string]struct {
		first, again Options
		typed        string // after the code
		failing      string
	}{
		"at a terminal":         {typed: "y\ny\n", failing: "join"},
		"in a script":           {first: Options{Yes: true, Replace: true, CodeFile: "code"}, again: Options{Yes: true, Replace: true, CodeFile: "code"}, failing: "join"},
		"before the daemon ran": {first: Options{Yes: true, Replace: true, CodeFile: "code"}, again: Options{Yes: true}, failing: "daemon-reload"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFakeMachine(t)
			t.Chdir(f.dir)
			f.startHAProxy(siteConfig + monitorLine)
			code, member := inviteTo(f, peernet.InviteMember{Name: "lb1"})
			f.errors[test.failing] = fsm.Refuse(fsm.RefusedUnreachable, "", "the others cannot reach this machine", "; open it")
			typed, again := "", ""
			if test.typed != "" {
				typed, again = code+"\n"+test.typed, "y\n"
			}
			f.fails(test.first, typed, "the others cannot reach this machine; open it")

			clear(f.errors)
			f.actions = nil
			f.write("code", "used")
			f.succeeds(test.again, again, "Resuming", "lb1 is a voting member")
			f.wantActions("daemon-reload", "enable --now buoy.service", "join "+member+", replace true")
			if fileExists(f.path(pendingFile)) {
				t.Error("the join is still stored")
			}
		})
	}
}

// TestJoinInterruptedBeforeItsFiles: the code is needed again, and only --take-over begins a cluster instead.
func TestJoinInterruptedBeforeItsFiles(t *testing.T) {
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig + monitorLine)
	f.write(pendingFile, `{"member": "10.114.0.3:7400"}`)
	f.fails(Options{Yes: true, IPs: shared}, "", "--code-file is needed")
	f.write(pendingFile, "{")
	f.fails(Options{Yes: true, IPs: shared}, "", "does not say which cluster")
	f.wantActions()
	f.succeeds(Options{Yes: true, IPs: shared, TakeOver: true}, "", "cluster web is formed")
	if fileExists(f.path(pendingFile)) {
		t.Error("the join is still stored")
	}
}

func TestUnknownCloud(t *testing.T) {
	f := newFakeMachine(t)
	f.inCloud = true
	f.startHAProxy(siteConfig + monitorLine)
	const unknown = "a cloud that buoy does not know"
	f.fails(Options{Yes: true, IPs: shared}, "", unknown, "docs/command.md", "--layer2")
	if shown := f.fails(Options{}, "10.114.0.100\n\n", unknown, "[y/N]", "nothing was changed"); strings.Contains(shown, "No cloud") {
		t.Error("it says that no cloud answers")
	}
	f.succeeds(Options{Print: true, IPs: shared}, "", unknown)
	f.wantActions()
	f.fails(Options{}, "10.114.0.100\ny\nn\n", "Start buoy?")
	f.succeeds(Options{Yes: true, IPs: shared, Layer2: true}, "", "cluster web is formed")
}

// TestLostConfiguration: the package puts its template in the place of a buoy.yaml that is missing.
func TestLostConfiguration(t *testing.T) {
	f := newFakeMember(t)
	const node = `node: {id: lb1, listen: "10.114.0.2:7400"}`
	f.write("buoy.yaml", "node:\n  listen:\nfloating_ips: []\n")
	f.fails(Options{Yes: true}, "", "its configuration is gone", "copy it from another member", node, "chmod 640")
	if err := os.Remove(f.path("buoy.yaml")); err != nil {
		t.Fatal(err)
	}
	f.fails(Options{Yes: true}, "", node)
	s, _ := f.prepare(Options{Yes: true}, "")
	if err := s.Bridge(t.Context()); err == nil || !strings.Contains(err.Error(), node) {
		t.Errorf("--bridge: %v", err)
	}
	f.wantActions()
}

// The vote passes to a machine that has joined a pair. In that moment, the status does not say that the holder uses the bridge.
func TestPairIsReadFromAnInformedLeader(t *testing.T) {
	f := newFakeMember(t)
	f.write("buoy.yaml", "pair: true\n"+f.read("buoy.yaml"))
	f.becomeMember(2)
	passing := *f.status
	passing.Pair = true
	passing.Addresses = []view.Address{{IP: addr("10.114.0.100"), Holder: "lb1"}}
	f.bridged = true
	f.becomeMember(2)
	informed := *f.status
	informed.Pair = true

	s, _ := f.prepare(Options{}, "")
	f.nextStatuses = []view.Status{passing, passing, informed, passing}
	synctest.Test(t, func(t *testing.T) {
		if status, err := s.awaitPair(t.Context()); err != nil || !status.BridgeInUse() {
			t.Errorf("setup does not see the bridge: %+v, %v", status.Members, err)
		}
	})
}

// TestJoinOffersTheBridge: the lines are offered only where the bridge is in use, and the machine is a member in any case.
func TestJoinOffersTheBridge(t *testing.T) {
	for _, test := range []struct {
		inUse        bool
		typed, shown string
		lines        bool
	}{{false, "", "", false}, {true, "y\n", "each of the other balancers:\n\n    sudo buoy setup\n", true}, {true, "n\n", "this balancer and on the others", false}} {
		f := newFakeMember(t)
		f.bridged = test.inUse
		f.becomeMember(3)
		f.startHAProxy(siteConfig + monitorLine)
		f.write("buoy.yaml", strings.Replace(f.read("buoy.yaml"), "{layer2: {interface: eth0}}", "{command: {claim: [/bin/true], instance: lb1}}", 1))
		s, shown := f.prepare(Options{}, test.typed)
		m, err := s.gatherFacts(t.Context())
		if err == nil {
			err = s.offerBridgeAfterJoin(t.Context(), m, *f.status)
		}
		hasLines := strings.Contains(f.read("haproxy.cfg"), "expect-proxy") && slices.Contains(f.actions, "reload HAProxy")
		if err != nil || hasLines != test.lines || !strings.Contains(shown.String(), test.shown) {
			t.Errorf("%+v: %v\n%s", test, err, shown)
		}
	}
}

func TestUncheckedServerIsOnlyNoted(t *testing.T) {
	const note = "Note: server app/a has no `check`"
	f := newFakeMachine(t)
	f.startHAProxy(siteConfig + monitorLine + "backend app\n  server a 127.0.0.1:1\n")
	f.succeeds(Options{Yes: true, IPs: shared}, "", note, "cluster web is formed")
	f.succeeds(Options{}, "", note, "nothing is missing")
}

// TestJoinChecksHAProxyBesideAScript: a member that has come from keepalived may share only a script.
func TestJoinChecksHAProxyBesideAScript(t *testing.T) {
	f := newFakeMachine(t)
	f.shared += "checks: [{name: haproxy, command: [/bin/true]}]\n"
	f.startHAProxy(siteConfig)
	code, _ := inviteTo(f)
	f.succeeds(Options{}, code+"\ny\n", "lb1 is a voting member")
	c, err := config.Load(f.path("buoy.yaml"))
	if err != nil || len(c.Checks) != 2 || c.Checks[0].Command == nil || !usesHAProxy(c) || !slices.Equal(c.Ports, []uint16{f.port}) {
		t.Errorf("%v\n%s", err, f.read("buoy.yaml"))
	}
}
