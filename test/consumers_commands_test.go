package test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/testutil"
)

// This file has the scripts of TestE2EConsumerScripts that change a cluster. None of their commands may be refused.

func playCommands(t *testing.T, binary string) {
	t.Run("rolling restart", func(t *testing.T) { playRollingRestart(t, binary) })
	t.Run("setup again", func(t *testing.T) { playRepeatedSetup(t, binary) })
	// lb1 begins the cluster, so it is a member before the others are.
	for command, last := range map[string]string{
		"pause": "lb3", "resume": "lb2", "drain": "lb1", "undrain lb3": "lb1", "transfer lb3": "lb1", "remove --force lb2": "lb3",
	} {
		t.Run(command+" while the cluster forms", func(t *testing.T) { playCommandWhileForming(t, binary, last, command) })
	}
}

// playRollingRestart drains each balancer, restarts its HAProxy and undrains it, with two addresses on three balancers. The only
// spare is always the balancer whose checks are still rising. At last, a holder leaves in the same situation.
func playRollingRestart(t *testing.T, binary string) {
	s := &story{T: t, w: newWorld(t, binary, []int{110, 105, 100}, false)}
	s.spread()
	for _, n := range s.w.Nodes() {
		text, err := os.ReadFile(n.ConfigFile())
		s.must(err)
		slowRise := strings.Replace(string(text), "- name: haproxy", "- name: haproxy\n    interval: 200ms\n    rise: 16", 1)
		s.must(os.WriteFile(n.ConfigFile(), []byte(slowRise), 0o600))
	}
	s.shared("form a cluster", formCluster, "lb1", "lb2")
	wantNoAddress := func(n *sandbox.Node) {
		t.Helper()
		if s.w.Cloud.Holder(sandbox.Address) == n.Droplet || s.w.Cloud.Holder(second) == n.Droplet {
			t.Fatalf("the command has returned while %s still has an address", n.Name)
		}
	}
	for i, drain := range []string{"drain", "drain", "drain --force"} {
		n := s.w.Nodes()[i]
		s.runCommand(n, drain)
		wantNoAddress(n)
		n.HAProxy.Kill()
		awaitOutput(t, n, "the check to fail", "false", `buoy status --json | jq '.self as $me | .members[] | select(.id == $me).checks[0].ok'`)
		s.must(n.StartHAProxy(t.Context()))
		s.runCommand(n, "undrain")
	}
	s.runCommand(s.w.Node("lb2"), "leave")
	wantNoAddress(s.w.Node("lb2"))
}

// playCommandWhileForming runs command on the node last, as soon as that node has started. It is the last node that a cluster
// with bootstrap_expect waits for.
func playCommandWhileForming(t *testing.T, binary, last, command string) {
	s := &story{T: t, w: newWorld(t, binary, []int{110, 105, 100}, true)}
	for _, n := range s.w.Nodes() {
		settings := n.Settings
		for _, peer := range s.w.Nodes() {
			if peer != n {
				settings.Peers = append(settings.Peers, peer.Address)
			}
		}
		s.must(n.WriteConfig(settings))
		s.must(n.StartHAProxy(t.Context()))
		if n.Name != last {
			s.must(n.StartDaemon(t.Context()))
		}
	}
	s.must(s.w.Node(last).StartDaemon(t.Context()))
	s.runCommand(s.w.Node(last), command)
}

// playRepeatedSetup repeats the command that has installed a member, after its token has become useless.
func playRepeatedSetup(t *testing.T, binary string) {
	testutil.Require(t, testutil.MakeNamespaces)
	s := &story{T: t, w: newWorld(t, binary, []int{110}, true)}
	s.step("form a cluster", 2*stepTimeout, formCluster, "lb1")
	lb1 := s.w.Node("lb1")
	// setup must see neither the real systemd nor any HAProxy, which it might try to repair. The daemon's user is root.
	const fakeMachine = `mount -t tmpfs run /run; mkdir -p /run/systemd/system
		for dir in /etc/systemd /etc/haproxy; do [ ! -d $dir ] || mount -t tmpfs etc $dir; done
		echo buoy:x:0:0::/:/bin/false >/run/passwd; mount --bind /run/passwd /etc/passwd
		`
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
		"sh", "-exc", fakeMachine+defineBuoy+readScript(t, "setup-again"))
	cmd.Dir, cmd.Env = t.TempDir(), scriptEnvironment(lb1)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// runCommand runs a command of buoy on n once, and ends the test if it fails.
func (s *story) runCommand(n *sandbox.Node, command string) {
	s.Helper()
	_, err := n.Buoy(s.Context(), strings.Fields(command)...)
	s.must(err)
}
