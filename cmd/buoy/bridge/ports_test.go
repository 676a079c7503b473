package bridge

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestE2EAllPortsAreRelayed: HAProxy also serves on a port that buoy.yaml does not name, and its clients are relayed, too.
func TestE2EAllPortsAreRelayed(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.ports, s.group = "80", s.newGroup()
	s.startHAProxy("lb1", "")
	s.group = ""
	s.startHAProxy("lb2", expectProxy)
	s.startDaemon()
	s.startBridge("")
	s.waitLog("ports=[80, 443]")
	s.waitAnswer(secure, "lb1 "+clientIPv4)
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer(secure, "lb2 "+clientIPv4)
	s.waitAnswer(web, "lb2 "+clientIPv4)
}

// newGroup makes a control group, as systemd does for each service.
func (s *site) newGroup() string {
	s.t.Helper()
	root := s.t.TempDir()
	s.must(syscall.Mount("cgroup2", root, "cgroup2", 0, ""))
	s.t.Cleanup(func() { _ = syscall.Unmount(root, syscall.MNT_DETACH) })
	group := fmt.Sprintf("%s/buoy-bridge-test-%d", root, os.Getpid())
	s.must(os.Mkdir(group, 0o755))
	s.t.Cleanup(func() {
		testutil.Eventually(s.t, "the control group to be empty", func() bool { return os.Remove(group) == nil })
	})
	return group
}

// TestE2ERetiredPortRelaysNobody removes a port from buoy.yaml, and from HAProxy at once afterwards.
func TestE2ERetiredPortRelaysNobody(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.ports = "80, 443, 8000, 8001"
	s.frontends = "frontend retired\n bind :8000\nfrontend listed\n bind :8001\n"
	s.startHAProxy("lb1", "")
	s.startHAProxy("lb2", expectProxy)
	s.startDaemon()
	s.startBridge("")
	s.waitLog("cannot relay to this port") // The further frontends have no lines for the bridge.
	s.waitAnswer(web, "lb1 "+clientIPv4)

	file := filepath.Join(s.dir, "buoy.yaml")
	s.must(exec.Command("sed", "-i", "s/ 8000,//", file).Run())
	s.haproxyCommand("disable frontend retired")
	testutil.Eventually(t, "the bridge to drop the port", func() bool {
		if got := s.get(web); got != "lb1 "+clientIPv4 {
			t.Fatalf("a client of port 80 gets %q", got)
		}
		return strings.Contains(s.log.String(), "ports=[80, 443, 8001]")
	})
	s.haproxyCommand("disable frontend listed")
	s.waitAnswer(web, "lb2 "+clientIPv4)
}

// TestE2EPortThatHAProxyLacksKeepsTheBridgeReady: buoy.yaml names a port before HAProxy has it.
func TestE2EPortThatHAProxyLacksKeepsTheBridgeReady(t *testing.T) {
	testutil.Slow(t)
	for name, isListedAtStart := range map[string]bool{"a running bridge": false, "a restarted bridge": true} {
		t.Run(name, func(t *testing.T) {
			s := newNetwork(t)
			s.ports = "80, 443, 8001"
			if isListedAtStart {
				s.ports = "80, 443, 8000"
			}
			s.startHAProxy("lb2", expectProxy)
			s.frontends = "frontend retired\n bind :8001\n"
			s.startHAProxy("lb1", "")
			s.startDaemon()
			s.startBridge("")
			if !isListedAtStart { // The end of port 8001 shows that the bridge has read the new file.
				s.waitLog("cannot relay to this port")
				s.must(exec.Command("sed", "-i", "s/443, 8001/443, 8000/", filepath.Join(s.dir, "buoy.yaml")).Run())
			}
			s.waitLog("ports=[80, 443]")
			s.waitLog("bridge ready")
		})
	}
}

// TestE2EBridgeThatStartsBesideADeadHAProxyRelays: another web server has taken port 80 at boot, so HAProxy has opened no port.
func TestE2EBridgeThatStartsBesideADeadHAProxyRelays(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.ports = "80, 443, 8000"
	s.startHAProxy("lb2", expectProxy)
	s.serve(s.lb1, "0.0.0.0:80", http.NotFound)
	s.startDaemon()
	s.startBridge("")
	s.waitAnswer(secure, "lb2 "+clientIPv4)
	s.must(exec.Command("sed", "-i", "s/443, 8000/443/", filepath.Join(s.dir, "buoy.yaml")).Run())
	s.waitLog("ports=[80, 443]") // The bridge has looked at the ports again.
	s.waitAnswer(secure, "lb2 "+clientIPv4)
}

// TestE2EBridgeThatFirstFindsNoPortOpenRelays: no port is open either if HAProxy dies just before the bridge first looks.
func TestE2EBridgeThatFirstFindsNoPortOpenRelays(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.ports = "81, 8000"
	s.startHAProxy("lb1", "")
	s.startHAProxy("lb2", "bind :81\n"+expectProxy)
	s.startDaemon()
	s.startBridge("")
	s.waitLog("ports=[81, 8000]")
	s.must(exec.Command("sed", "-i", "s/81, 8000/81/", filepath.Join(s.dir, "buoy.yaml")).Run())
	s.waitLog("ports=[81]") // The bridge has looked at the ports.
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer("http://"+anchor+":81/", "lb2 "+clientIPv4)
}

// TestE2EOnlyPortsThatHAProxyLacksAreNotRelayed: otherwise the bridge would keep the address here, and serve none of its clients.
func TestE2EOnlyPortsThatHAProxyLacksAreNotRelayed(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.ports = "80, 8000"
	s.startHAProxy("lb1", "")
	s.startDaemon()
	s.startBridge("")
	s.waitLog("ports=[80]")
	s.must(exec.Command("sed", "-i", "s/80, 8000/8000/", filepath.Join(s.dir, "buoy.yaml")).Run())
	s.waitLog("ports=[]")
}

// TestE2EPortAtTheClientsAddressCounts: HAProxy binds a listed port only to the address at which clients arrive.
func TestE2EPortAtTheClientsAddressCounts(t *testing.T) {
	testutil.Slow(t)
	s := newNetwork(t)
	s.ports = "80, 443, 8000, 8001"
	s.frontends = "frontend more\n bind " + anchor + ":8000\n"
	s.startHAProxy("lb1", "")
	s.startDaemon()
	s.startBridge("")
	s.waitLog("ports=[80, 443, 8000]")
}

// TestPortIsRelayedOnlyAtItsFloatingIP: the bridge must not offer a service at the address of another.
func TestPortIsRelayedOnlyAtItsFloatingIP(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.5.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	sockets, err := network.OpenSockets()
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	bound := netip.MustParseAddrPort(l.Addr().String())
	b, ports := &Bridge{}, []uint16{bound.Port()}
	b.ports.Store(&ports)
	b.localAddrs.Store(&[]netip.Addr{netip.MustParseAddr("127.0.5.1"), bound.Addr()})
	for _, when := range []string{"while HAProxy listens", "after HAProxy has died"} {
		b.noteOpenAddresses(sockets, ports)
		if got := *b.clientAddrs.Load(); !slices.Equal(got, []netip.AddrPort{bound}) {
			t.Errorf("%s, the bridge relays the clients of %v", when, got)
		}
		l.Close()
	}
}

// TestUnbridgedPortGetsNoConnection: another program than HAProxy may answer there.
func TestUnbridgedPortGetsNoConnection(t *testing.T) {
	all := newTargets([]uint16{80, 3306}, prober{}, hclog.NewNullLogger())
	member := view.Member{ID: "lb2", Address: "10.114.0.3:7400", Eligible: true, UnbridgedPorts: []uint16{3306}}
	all.setPeers(rankPeers(view.Status{Members: []view.Member{member}}, nil))
	database := netip.MustParseAddrPort("10.114.0.3:3306")
	due := all.findDuePorts(time.Now())
	if _, isProbed := due[database]; isProbed || len(due) != 1 {
		t.Errorf("the bridge probes %v", due)
	}
	all.recordResult(database, dialect{}, nil) // from before the member has reported its ports
	if found := all.findForPorts(3306); len(found) > 0 {
		t.Errorf("the bridge relays to %v", found)
	}
	all.recordResult(database, dialect{}, syscall.ECONNREFUSED)
	if faults := all.findFaults(time.Now().Add(2 * faultDelay)); len(faults) > 0 {
		t.Errorf("the bridge reports %v", faults)
	}
}
