package setup

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	complete     = "nothing is missing"
	startHAProxy = "start haproxy.service"
	startsBridge = "start buoy-bridge.service"
	renewsBridge = "try-restart buoy-bridge.service"
)

// addFault lets the doctor ask for a repair until setup has done this action.
func (f *fakeMachine) addFault(repair view.Repair, until string) *fault {
	found := doctor.Finding{Check: "test", State: doctor.Problem, Found: "the fault of " + string(repair), Remedy: "by hand", Repair: repair}
	f.faults = append(f.faults, fault{Finding: found, until: until})
	return &f.faults[len(f.faults)-1]
}

// TestRepairsInOrder: each repair is made once, also one whose fault shows only after another repair.
func TestRepairsInOrder(t *testing.T) {
	f := newFakeMember(t)
	const first, second = "buoy-address@10.114.0.100.service", "buoy-address@2001:db8::1.service"
	f.addFault(view.RepairStartBridge, startsBridge)
	f.addFault(view.RepairStartHAProxy, startHAProxy)
	f.addFault(view.RepairStartHAProxy, startHAProxy).Address = addr("10.114.0.100")
	f.addFault(view.RepairRestartHAProxy, "restart haproxy.service").from = startHAProxy
	f.addFault(view.RepairAddress, "restart "+first).Address = addr("10.114.0.100")
	f.addFault(view.RepairAddress, "restart "+second).Address = addr("2001:db8::1")

	if shown := f.succeeds(Options{Print: true}, "", "the fault of start_haproxy", "systemctl restart "+first, "Remaining issues"); strings.Contains(shown, complete) {
		t.Error("--print says that nothing is missing")
	}
	f.fails(Options{}, "", "--yes is needed")
	f.wantActions()
	f.succeeds(Options{Yes: true}, "", complete)
	f.wantActions("enable "+first, "restart "+first, "enable "+second, "restart "+second, startHAProxy, startsBridge, "restart haproxy.service")
}

func TestRefusedRepair(t *testing.T) {
	f := newFakeMember(t)
	f.addFault(view.RepairStartHAProxy, startHAProxy)
	f.addFault(view.RepairStartBridge, startsBridge)
	_, remains, _ := strings.Cut(f.fails(Options{}, "n\ny\n"), "Remaining issues")
	wantTexts(t, remains, "the fault of start_haproxy", "by hand", "some problems are not repaired")
	f.wantActions(startsBridge)
}

func TestHAProxyDoesNotStart(t *testing.T) {
	f := newFakeMember(t)
	f.addFault(view.RepairStartHAProxy, "")
	f.errors[startHAProxy] = errors.New("Job for haproxy.service failed")
	f.fails(Options{Yes: true}, "", "HAProxy does not start: unknown keyword 'bnd'")
}

// TestRepairThatDoesNotHelp: setup waits for the daemon only so long, and does not try again.
func TestRepairThatDoesNotHelp(t *testing.T) {
	f := newFakeMember(t)
	f.addFault(view.RepairStartBridge, "")
	f.status.Problems = []view.Finding{view.NewFinding(view.BridgeStopped, "stopped").About("lb1").WithRepair(view.RepairStartBridge)}
	synctest.Test(t, func(t *testing.T) {
		f.t = t
		start := time.Now()
		f.fails(Options{Yes: true}, "", "waiting for the daemon to notice", "some problems are not repaired")
		if waited := time.Since(start); waited != noticeTimeout {
			t.Errorf("it has waited for %v", waited)
		}
		f.wantActions(startsBridge)
	})
}

// TestFindingReturnsAfterItsRepair: the status had no finding for a moment, and then another member's old report came back.
func TestFindingReturnsAfterItsRepair(t *testing.T) {
	f := newFakeMember(t)
	f.addFault(view.RepairStartBridge, startsBridge).lingers = 1
	f.succeeds(Options{Yes: true}, "", complete)
	f.wantActions(startsBridge)
}

// TestFindingsWithoutRepair: a tool can run setup on a cluster that is half built. A repair of a later build counts as none.
func TestFindingsWithoutRepair(t *testing.T) {
	f := newFakeMember(t)
	f.addFault("of_a_later_build", "")
	small := f.addFault("", "")
	small.State, small.Code = doctor.Warning, view.TooFewMembers
	if shown := f.succeeds(Options{Yes: true}, "", "warning  test", "remedy", "\n    sudo buoy invite"); strings.Contains(shown, complete) {
		t.Error("it says that nothing is missing")
	}
	f.wantActions()
}

func TestHolderIsRepairedWithoutLeader(t *testing.T) {
	f := newFakeMember(t)
	f.status.Raft.Leader, f.status.Addresses = "", []view.Address{{Holder: f.status.Self}}
	f.addFault(view.RepairStartHAProxy, startHAProxy)
	synctest.Test(t, func(t *testing.T) {
		f.t = t
		f.succeeds(Options{Yes: true}, "", "HAProxy is running")
		f.wantActions(startHAProxy)
	})
}

// TestMemberWithoutLeader: a standby gets its repairs and findings, and fails, so that no tool goes on to stop the next member.
func TestMemberWithoutLeader(t *testing.T) {
	f := newFakeMember(t)
	f.status.Raft.Leader, f.status.Addresses = "", []view.Address{{Holder: "lb2"}}
	f.addFault(view.RepairStartHAProxy, startHAProxy)
	f.addFault("", "").Found = "no leader"
	synctest.Test(t, func(t *testing.T) {
		f.t = t
		start := time.Now()
		f.fails(Options{Yes: true}, "", "no leader", "lost contact")
		if waited := time.Since(start); waited < catchUpTimeout {
			t.Errorf("it has given up after %v", waited)
		}
		f.wantActions(startHAProxy)
	})
}

// movePort returns a member whose HAProxy serves at another port than buoy.yaml names, and the buoy.yaml that fits.
func movePort(t *testing.T, haproxy string) (f *fakeMachine, fitting string) {
	t.Helper()
	f = newFakeMember(t)
	f.port = testutil.FreePort(t).Port()
	f.startHAProxy(haproxy)
	f.addFault(view.RepairPorts, "reload buoy")
	return f, f.expand(memberConfig)
}

func TestRepairPorts(t *testing.T) {
	f, fitting := movePort(t, siteConfig)
	old := f.read("buoy.yaml")
	f.write("buoy.yaml.before-setup", "of an earlier repair")
	f.succeeds(Options{Print: true}, "", f.expand("  + ports: [PORT]\n"), "  - ports: [", "+    monitor-uri")
	f.fails(Options{}, "n\n")
	if f.wantActions(); f.read("buoy.yaml") != old {
		t.Fatal("buoy.yaml was changed without permission")
	}
	f.succeeds(Options{}, "y\n", "backup: buoy.yaml.before-setup.2", complete)
	f.wantActions("reload HAProxy", "reload buoy", renewsBridge)
	info, err := os.Stat(f.path("buoy.yaml"))
	if err != nil || info.Mode() != 0o640 || f.read("buoy.yaml") != fitting || f.read("buoy.yaml.before-setup.2") != old {
		t.Errorf("%v, %v\n%s", info, err, f.read("buoy.yaml"))
	}
}

func TestRepairPortsKeepsAMonitorThatIsServed(t *testing.T) {
	f := newFakeMember(t)
	monitor := f.expand("frontend health\n  bind 127.0.0.1:PORT\n" + monitorLine)
	old, oldPorts := f.read("buoy.yaml"), f.expand("[PORT]")
	f.port = testutil.FreePort(t).Port()
	f.startHAProxy(siteConfig + monitorLine + monitor)
	f.addFault(view.RepairPorts, "reload buoy")
	f.succeeds(Options{Yes: true}, "", complete)
	if want := strings.Replace(old, oldPorts, fmt.Sprintf("[%d]", f.port), 1); f.read("buoy.yaml") != want {
		t.Errorf("got\n%s\nwant\n%s", f.read("buoy.yaml"), want)
	}
	f.wantActions("reload buoy") // The bridge follows the ports without a restart.
}

// TestConfigThatSetupMustNotChange: the file stays if it is not setup's to change, or if the daemon refuses the new one.
func TestConfigThatSetupMustNotChange(t *testing.T) {
	for shown, prepare := range map[string]func(f *fakeMachine){
		`line 1 says "Ansible managed"`: func(f *fakeMachine) { f.write("buoy.yaml", "# Ansible managed\n"+f.read("buoy.yaml")) },
		"it is a link to real.yaml": func(f *fakeMachine) {
			if err := errors.Join(os.Rename(f.path("buoy.yaml"), f.path("real.yaml")), os.Symlink("real.yaml", f.path("buoy.yaml"))); err != nil {
				t.Fatal(err)
			}
		},
		"the old file is back: needs a restart": func(f *fakeMachine) { f.errors["reload buoy"] = fsm.Refusef("needs a restart") },
	} {
		f, _ := movePort(t, siteConfig+monitorLine)
		prepare(f)
		old := f.read("buoy.yaml")
		f.fails(Options{Yes: true}, "", shown, f.expand("ports: [PORT]"))
		if f.read("buoy.yaml") != old || fileExists(f.path("buoy.yaml.before-setup")) {
			t.Errorf("%s: buoy.yaml is now\n%s", shown, f.read("buoy.yaml"))
		}
	}
}

func TestRepairHAProxyLines(t *testing.T) {
	t.Run("the doctor has not noticed", func(t *testing.T) {
		f := newFakeMember(t)
		f.startHAProxy(siteConfig)
		f.succeeds(Options{Yes: true}, "", "lacks lines that buoy needs", complete)
		f.wantActions("reload HAProxy")
		wantTexts(t, f.read("haproxy.cfg"), monitorLine)
	})
	t.Run("buoy.yaml has another socket and path", func(t *testing.T) {
		f := newFakeMember(t)
		f.startHAProxy(siteConfig)
		f.write("buoy.yaml", strings.NewReplacer("admin.sock", "gone.sock", "/buoy-health", "/up").Replace(f.read("buoy.yaml")))
		f.addFault(view.RepairHAProxyLines, "reload buoy")
		f.succeeds(Options{Yes: true}, "", complete)
		f.wantActions("reload HAProxy", "reload buoy", renewsBridge)
		if f.read("buoy.yaml") != f.expand(memberConfig) {
			t.Errorf("buoy.yaml is now\n%s", f.read("buoy.yaml"))
		}
	})
	t.Run("a tool writes haproxy.cfg", func(t *testing.T) {
		f := newFakeMember(t)
		f.startHAProxy("# Ansible managed\n" + siteConfig)
		f.fails(Options{Yes: true}, "", "buoy does not change haproxy.cfg", "    monitor-uri /buoy-health\n")
		f.wantActions()
	})
}

func TestRepairBridgeLines(t *testing.T) {
	f := newFakeMember(t)
	f.startHAProxy(siteConfig + monitorLine)
	f.addFault(view.RepairBridgeLines, "reload HAProxy")
	f.succeeds(Options{Yes: true}, "", "+    tcp-request connection expect-proxy", complete)
	f.wantActions("reload HAProxy")

	// The same finding with all lines in the file means that HAProxy has not read them.
	f.actions = nil
	whole := f.read("haproxy.cfg")
	f.write("haproxy.cfg", whole+"  nonsense\n")
	f.fails(Options{Yes: true}, "", "HAProxy does not accept", "nonsense")
	f.wantActions()
	f.write("haproxy.cfg", whole)
	f.succeeds(Options{Yes: true}, "", "a reload is needed", complete)
	f.wantActions("reload HAProxy")
}
