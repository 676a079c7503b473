package doctor

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/proc"
	"github.com/buoy-lb/buoy/test/testutil"
)

// besideHAProxy examines a member without checks, on whose machine HAProxy has a frontend with these lines.
func besideHAProxy(t *testing.T, frontend ...string) *doctor {
	t.Helper()
	d, _ := bridgeDoctor(t, elsewhere)
	d.Config.Checks = nil
	d.Config.Node.Advertise = netip.MustParseAddrPort("127.0.0.1:7400")
	pid, _ := startHAProxy(t, frontend...)
	d.processes = func() []proc.Process { return []proc.Process{proc.Of(os.Getpid()), proc.Of(pid)} }
	return d
}

func TestNoteOnUncheckedHAProxyHasAWorkingCheck(t *testing.T) {
	port := testutil.FreePort(t).Port()
	d := besideHAProxy(t, fmt.Sprintf("bind :%d", port), "http-request return status 200")
	d.Config.Checks = []config.Check{{Name: "haproxy"}} // A script of keepalived has the default name.
	found := d.examineUncheckedHAProxy(t.Context())
	if len(found) != 1 || found[0].State != Skipped || found[0].Repair != "" {
		t.Fatalf("want one note, got %+v", found)
	}
	lines := strings.Join(regexp.MustCompile(`(?m)^  .*\n?`).FindAllString(found[0].Found, -1), "")
	c, err := config.Parse("buoy.yaml", []byte("  cluster: web\n  node: {id: lb1, listen: 10.0.0.2}\n  floating_ips: [203.0.113.10]\n  provider: {hetzner: }\n"+lines))
	if err != nil || !slices.Equal(c.Ports, []uint16{port}) || c.Checks[0].Name == "haproxy" {
		t.Fatalf("%v: %s", err, found[0].Found)
	}
	d.Config.Checks = c.Checks
	if _, r := d.runCheck(t.Context(), c.Checks[0], healthcheck.Site{}); r.Process == 0 {
		t.Errorf("the check does not find HAProxy: %+v", r)
	}
	if found := d.examineUncheckedHAProxy(t.Context()); found != nil {
		t.Errorf("with the check: %+v", found)
	}
}

func TestNoteOnUncheckedHAProxyHasTheMissingBindLine(t *testing.T) {
	port := testutil.FreePort(t).Port()
	d := besideHAProxy(t, fmt.Sprintf("bind %s:%d", elsewhere, port), "http-request return status 200")
	d.Config.FloatingIPs = []netip.Addr{netip.MustParseAddr(elsewhere)}
	if found := d.examineUncheckedHAProxy(t.Context()); len(found) != 1 || !strings.Contains(found[0].Found, fmt.Sprintf("bind 127.0.0.1:%d", port)) {
		t.Errorf("%+v", found)
	}
}

func TestNoteOnUncheckedHAProxyGuessesNothingWithoutItsFile(t *testing.T) {
	d := besideHAProxy(t, fmt.Sprintf("bind :%d", testutil.FreePort(t).Port()), "http-request return status 200")
	haproxy, err := haproxycfg.FindByPID(d.processes()[1].ID())
	if err != nil || os.Remove(haproxy.Path) != nil {
		t.Fatal("cannot remove haproxy.cfg", err)
	}
	if found := d.examineUncheckedHAProxy(t.Context()); len(found) != 1 || found[0].State != Skipped || strings.Contains(found[0].Found, "socket:") {
		t.Errorf("%+v", found)
	}
	d.Config.Node.Role = config.RoleWitness
	if found := d.examineUncheckedHAProxy(t.Context()); found != nil {
		t.Errorf("on a witness: %+v", found)
	}
}

func TestNoNoteOnAHAProxyWithoutClients(t *testing.T) {
	d := besideHAProxy(t, fmt.Sprintf("bind :%d", testutil.FreePort(t).Port()), "stats enable")
	if found := d.examineUncheckedHAProxy(t.Context()); found != nil {
		t.Errorf("%+v", found)
	}
}
