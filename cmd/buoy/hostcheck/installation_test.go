package hostcheck

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestCompareWithCheck: a change of haproxy.cfg that breaks the check is named, and an operator's own arrangement is left alone.
func TestCompareWithCheck(t *testing.T) {
	t.Parallel()
	const monitorURI = "monitor-uri /buoy-health"
	for name, test := range map[string]struct {
		binds      []int // indexes of three free ports
		configured []int // the first one is that of the monitor URL
		path, line string
		cause      string
		want       view.Code
	}{
		"as installed":                   {[]int{0, 1}, []int{0, 1}, "/buoy-health", monitorURI, "", ""},
		"a further port":                 {[]int{0, 1}, []int{0}, "/buoy-health", monitorURI, "", ""},
		"the only port has moved":        {[]int{2}, []int{0}, "/buoy-health", monitorURI, fsm.CauseDataPath, view.PortsChanged},
		"the second port has moved":      {[]int{0, 2}, []int{0, 1}, "/buoy-health", monitorURI, "", view.PortsChanged},
		"the port of the check is gone":  {[]int{1}, []int{0, 1}, "/buoy-health", monitorURI, fsm.CauseDataPath, view.PortsChanged},
		"a lost port is no new site":     {[]int{0}, []int{0, 1}, "/buoy-health", monitorURI, "", ""},
		"monitor-uri is gone":            {[]int{0}, []int{0}, "/buoy-health", "# " + monitorURI, "", view.HAProxyLines},
		"a rule answers in its place":    {[]int{0}, []int{0}, "/buoy-health", "http-request return status 200 if { path /buoy-health }", "", ""},
		"the check asks the site itself": {[]int{0}, []int{0}, "/healthz", "", "", ""},
	} {
		ports := []uint16{testutil.FreePort(t).Port(), testutil.FreePort(t).Port(), testutil.FreePort(t).Port()}
		text := "defaults\n mode http\n timeout client 5s\nfrontend www\n " + test.line + "\n http-request return status 200\n"
		for _, i := range test.binds {
			text += fmt.Sprintf(" bind 127.0.0.1:%d\n", ports[i])
		}
		running := testutil.StartHAProxy(t, "user", text)
		haproxy, err := haproxycfg.FindByPID(running.Pid)
		if err != nil {
			t.Fatal(err)
		}
		check := config.HAProxyCheck{Monitor: fmt.Sprintf("http://127.0.0.1:%d%s", ports[test.configured[0]], test.path)}
		cfg := &config.Config{
			Node: config.Node{ID: "lb1", Advertise: netip.MustParseAddrPort("127.0.0.1:7400")}, Checks: []config.Check{{HAProxy: &check}},
		}
		for _, i := range test.configured {
			cfg.Ports = append(cfg.Ports, ports[i])
		}
		found := Installation{Config: cfg, HAProxy: haproxy, Cause: test.cause}.CompareWithCheck()
		running.Stop()
		got := append(found, view.Finding{})[0]
		if got.Code != test.want || (test.want != "" && (got.Repair == "" || got.Command != "sudo buoy setup")) {
			t.Errorf("%s: %+v, want %q", name, found, test.want)
		}
		if newPort := fmt.Sprint(ports[test.binds[len(test.binds)-1]]); test.want == view.PortsChanged && !strings.Contains(got.Fact(), newPort) {
			t.Errorf("%s: %q does not name port %s", name, got.Fact(), newPort)
		}
	}
}

// TestJudgeBridge: missing lines matter only once the bridge is in use, and a former member always does.
func TestJudgeBridge(t *testing.T) {
	t.Parallel()
	stranger := haproxycfg.BridgeState{Strangers: []netip.Addr{netip.MustParseAddr("10.114.0.5")}}
	for name, test := range map[string]struct {
		state         haproxycfg.BridgeState
		inUse         bool
		clientAddress string
		want          string
	}{
		"after the quick start":      {haproxycfg.BridgeState{LacksHeader: true}, false, "", ""},
		"in use":                     {haproxycfg.BridgeState{LacksHeader: true}, true, "", "lacks lines"},
		"without the PROXY protocol": {haproxycfg.BridgeState{LacksHeader: true}, true, config.ClientAddressLost, ""},
		"a former member":            {stranger, false, "", "still accepts the PROXY protocol from 10.114.0.5"},
	} {
		cfg := &config.Config{}
		cfg.Bridge.ClientAddress = test.clientAddress
		found := Installation{Config: cfg, BridgeInUse: test.inUse}.CheckBridge(test.state)
		if text := append(found, view.Finding{})[0].Text; (text == "") != (test.want == "") || !strings.Contains(text, test.want) {
			t.Errorf("%s: %q, want %q", name, text, test.want)
		}
	}
}

// TestOpenPort: the remedy is for the firewall that is on.
func TestOpenPort(t *testing.T) {
	t.Parallel()
	at := netip.MustParseAddrPort("10.114.0.2:7400")
	for _, test := range []struct{ file, text, want string }{
		{"etc/ufw/ufw.conf", "ENABLED=no\n", ""},
		{"etc/ufw/ufw.conf", "# ufw\nENABLED=yes\n", `"sudo ufw allow 7400/tcp"`},
		{"run/firewalld/state", "", "--add-port=7400/tcp"},
	} {
		root := t.TempDir()
		path := filepath.Join(root, test.file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(test.text), 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := findFirewall(root).AdviseToOpen(at.Port(), nil).Text; (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s with %q: %q, want %q", test.file, test.text, got, test.want)
		}
	}
}
