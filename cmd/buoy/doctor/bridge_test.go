package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// elsewhere is another address of this machine.
const elsewhere = "127.0.0.2"

// startHAProxy starts a HAProxy whose only frontend has these lines.
func startHAProxy(t *testing.T, frontend ...string) (pid int, stop func()) {
	t.Helper()
	h := testutil.StartHAProxy(t, "user", "defaults\n mode http\n timeout client 5s\nfrontend web\n monitor-uri /health\n "+strings.Join(frontend, "\n ")+"\n")
	return h.Pid, h.Stop
}

// bridgeDoctor examines lb1, whose clients can be relayed to lb2. It has its own /proc and /etc, without a bridge.
func bridgeDoctor(t *testing.T, lb2 string, ports ...uint16) (*doctor, *view.Member) {
	members := []view.Member{
		{ID: "lb1", Address: "127.0.0.1:7400", Role: "balancer", Eligible: true},
		{ID: "lb2", Address: lb2 + ":7400", Role: "balancer", Eligible: true, UsesBridge: true},
		{ID: "w1", Address: "127.0.0.3:7400", Role: "witness"},
	}
	d := &doctor{
		Path: "/etc/buoy/buoy.yaml", Config: &config.Config{
			Node: config.Node{ID: "lb1"}, Ports: ports,
			Checks: []config.Check{{HAProxy: &config.HAProxyCheck{Monitor: "http://127.0.0.1/health"}}},
		},
		root:          t.TempDir(),
		status:        func() (view.Status, error) { return view.Status{Self: "lb1", Members: members}, nil },
		healthResults: func() checkResults { return checkResults{} },
	}
	d.installation = d.findInstallation
	return d, &members[1]
}

// write creates a file below d.root.
func (d *doctor) write(t *testing.T, path, text string) {
	t.Helper()
	path = filepath.Join(d.root, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// down is the finding about haproxy.cfg while this node's HAProxy is down.
const down = "skipped haproxy.cfg was not checked: HAProxy does not answer"

// wantBridge waits until the findings about the bridge are these, and returns what is in quotation marks in their
// remedies.
func (d *doctor) wantBridge(t *testing.T, want ...string) (quoted []string) {
	t.Helper()
	all := d.listExaminations()
	i := slices.IndexFunc(all, func(e examination) bool { return e.name == "bridge" })
	testutil.Eventually(t, fmt.Sprintf("the findings %q", want), func(context.Context) error {
		var found []string
		quoted = nil
		for _, f := range all[i].run(t.Context()) {
			found = append(found, string(f.State)+" "+f.Found)
			if parts := strings.Split(f.Remedy, `"`); len(parts) == 3 {
				quoted = append(quoted, parts[1])
			}
		}
		if !slices.Equal(found, want) {
			return fmt.Errorf("%q", found)
		}
		return nil
	})
	return quoted
}

// TestBridge: with the lines that the doctor prints, HAProxy on another balancer accepts relayed clients.
func TestBridge(t *testing.T) {
	open, closed := testutil.FreePort(t).Port(), testutil.FreePort(t).Port()
	first, second := fmt.Sprintf("%s:%d", elsewhere, open), fmt.Sprintf("%s:%d", elsewhere, closed)
	d, lb2 := bridgeDoctor(t, elsewhere, open, closed)
	d.write(t, "proc/4/cmdline", "/usr/bin/buoy\x00--config\x00/etc/buoy/buoy.yaml\x00bridge\x00")
	_, stop := startHAProxy(t, "bind "+first)
	lines := d.wantBridge(t, down,
		"warning HAProxy on lb2 does not expect the PROXY protocol from this machine at "+first,
		"warning HAProxy on lb2 does not listen at "+second)
	if want := []string{"sudo buoy setup --bridge", "sudo buoy setup --bridge"}; !slices.Equal(lines, want) {
		t.Fatalf("commands: %q\nwant %q", lines, want)
	}
	lb2.Eligible, lb2.Reason = false, "lb2 is drained"
	d.wantBridge(t, down, "skipped clients cannot be relayed to lb2 now: lb2 is drained")
	lb2.Eligible = true
	stop()
	startHAProxy(t, "bind "+first, "bind "+second,
		fmt.Sprintf("tcp-request connection expect-proxy layer4 if { src 127.0.0.1 %s } { dst 127.0.0.1 %[1]s }", elsewhere))
	d.wantBridge(t, down, "ok clients can be relayed to lb2 at "+first, "ok clients can be relayed to lb2 at "+second)
}

// TestBridgeInUse: the other balancers are tested only if this machine uses the bridge.
func TestBridgeInUse(t *testing.T) {
	closed := testutil.FreePort(t).Port()
	d, _ := bridgeDoctor(t, elsewhere, closed)
	d.write(t, "proc/1/cmdline", "/usr/bin/buoy\x00run\x00")
	d.write(t, "proc/2/cmdline", "") // a thread of the kernel
	d.write(t, "proc/3/cmdline", "vi\x00bridge\x00")
	d.write(t, "proc/6/cmdline", "/usr/bin/buoy\x00bridge\x00")
	d.write(t, "proc/6/status", "Name:\tbuoy\nNSpid:\t6\t1\n") // in a container
	d.write(t, "proc/4/cmdline", "bin/buoy\x00--config\x00/tmp/buoy-demo/lb1/buoy.yaml\x00bridge\x00")
	d.wantBridge(t, down)
	d.write(t, "etc/systemd/system/multi-user.target.wants/buoy-bridge.service", "")
	refused := fmt.Sprintf("warning HAProxy on lb2 does not listen at %s:%d", elsewhere, closed)
	d.wantBridge(t, down, refused, "warning the bridge on lb1 is enabled, but does not run")
	d.write(t, "proc/5/cmdline", "/usr/bin/buoy\x00bridge\x00")
	d.wantBridge(t, down, refused)
	d.Config.Ports = nil
	d.wantBridge(t, "warning ports: missing")
}
