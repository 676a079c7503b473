package config

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// minimal is the shortest configuration. Tests append lines to it or replace one.
const minimal = `cluster: web
node: {id: lb1, listen: 10.114.0.2}
floating_ips: [203.0.113.10]
provider: {digitalocean: {}}
`

func parseText(t *testing.T, text string) (*Config, error) {
	t.Helper()
	return parseForHost("buoy.yaml", []byte(text), "lb7.example.org")
}

func mustParse(t *testing.T, text string) *Config {
	t.Helper()
	c, err := parseText(t, text)
	if err != nil {
		t.Fatalf("%v\nin:\n%s", err, text)
	}
	return c
}

// otherWarnings returns the warnings without that of the default check, which minimal has.
func otherWarnings(c *Config) []error {
	return slices.DeleteFunc(slices.Clone(c.Warnings), func(w error) bool { return strings.Contains(w.Error(), "without monitor") })
}

func TestMinimalConfigurationGetsTheDefaults(t *testing.T) {
	addr := netip.MustParseAddrPort("10.114.0.2:7400")
	want := &Config{
		Cluster:    "web",
		Node:       Node{ID: "lb1", Listen: addr, Advertise: addr, Role: RoleBalancer, DataDir: "/var/lib/buoy"},
		SecretFile: "/etc/buoy/secret",
		Socket:     "/run/buoy/buoy.sock",
		HTTP:       "127.0.0.1:7401",
		Priority:   100,
		Preempt:    true,

		RestartGrace: 10 * time.Second,
		FindsPorts:   true,
		Outside:      true,
		Bridge:       Bridge{ClientAddress: ClientAddressKept, MoveAfter: 5 * time.Second},
		Timing:       Timing{900 * time.Millisecond, 900 * time.Millisecond, 450 * time.Millisecond},
		FloatingIPs: []netip.Addr{
			netip.MustParseAddr("203.0.113.10"),
		},
		Provider: Provider{Kind: "digitalocean", VerifyInterval: 30 * time.Second, Cloud: &Cloud{
			TokenFile: "/etc/buoy/do-token", APIURL: "https://api.digitalocean.com/", MetadataURL: "http://169.254.169.254/",
		}},
		Checks: []Check{{
			Name: "haproxy", Interval: 200 * time.Millisecond, StandbyInterval: 500 * time.Millisecond, Timeout: 250 * time.Millisecond, Rise: 2, Fall: 2,
			HAProxy: &HAProxyCheck{Socket: "/run/haproxy/admin.sock", SoftWeight: -20, FindsMonitor: true},
		}},
		Hooks: Hooks{Timeout: 30 * time.Second},
		Log:   Log{Level: "info", Format: "text"},
	}
	got := mustParse(t, minimal)
	if got.Source = ""; !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// TestValues checks one value for each line of YAML that is added to the minimal configuration.
func TestValues(t *testing.T) {
	check := func(c *Config) Check { return c.Checks[0] }
	tolerance := func(c *Config) any { return check(c).HAProxy.MonitorOptional }
	for _, test := range []struct {
		yaml string
		got  func(*Config) any
		want any
	}{
		{"http: off", func(c *Config) any { return c.HTTP }, ""},
		{"http: 127.0.0.1", func(c *Config) any { return c.HTTP }, "127.0.0.1:7401"},
		{"preempt_delay: 1000s", func(c *Config) any { return c.PreemptDelay }, 1000 * time.Second},
		{"preempt_delay: 0", func(c *Config) any { return c.PreemptDelay }, time.Duration(0)},
		{"remove_after: 24h", func(c *Config) any { return c.RemoveAfter }, 24 * time.Hour},
		{"outside: false", func(c *Config) any { return c.Outside }, false},
		{"restart_grace: 0s", func(c *Config) any { return c.RestartGrace }, time.Duration(0)},
		{"ports: [443, 80]", func(c *Config) any { return c.Ports }, []uint16{443, 80}},
		{"bridge: {client_address: lost}", func(c *Config) any { return c.Bridge }, Bridge{ClientAddressLost, 5 * time.Second}},
		{"ports: []\nchecks: [{http: {url: 'http://127.0.0.1/'}}]", func(c *Config) any { return c.Ports }, []uint16{80}},
		{"checks: [{haproxy: {monitor: 'http://127.0.0.1:8080/up'}}, {http: {url: 'https://localhost/'}}, {name: far, http: {url: 'http://10.0.0.9/'}}]", func(c *Config) any { return c.Ports }, []uint16{8080, 443}},
		{"priority: 255", func(c *Config) any { return c.Priority }, 255},
		{"timing:", func(c *Config) any { return c.Timing.Heartbeat }, 900 * time.Millisecond},
		{"timing: lan", func(c *Config) any { return c.Timing.Heartbeat }, 300 * time.Millisecond},
		{"timing: wan", func(c *Config) any { return c.Timing }, Timing{time.Second, time.Second, 500 * time.Millisecond}},
		{"timing: {heartbeat: 200ms}", func(c *Config) any { return c.Timing }, Timing{200 * time.Millisecond, 200 * time.Millisecond, 100 * time.Millisecond}},
		{"timing: {heartbeat: 50ms, election: 80ms, lease: 20ms, allow_unsafe: true}", func(c *Config) any { return c.Timing }, Timing{50 * time.Millisecond, 80 * time.Millisecond, 20 * time.Millisecond}},
		{"log: {level: debug, format: json}", func(c *Config) any { return c.Log }, Log{"debug", "json"}},
		{"secret_file: /etc/buoy/other", func(c *Config) any { return c.SecretFile }, "/etc/buoy/other"},
		{"bootstrap_expect: 3\npeers: [10.0.0.1, 10.114.0.2, '10.0.0.3:7000']", func(c *Config) any { return fmt.Sprint(c.BootstrapExpect, c.Peers) }, "3 [10.0.0.1:7400 10.114.0.2:7400 10.0.0.3:7000]"},
		{"tls: {cert_file: /a, key_file: '${CREDENTIALS_DIRECTORY}/b', ca_file: /c}", func(c *Config) any { return *c.TLS }, TLS{"/a", "${CREDENTIALS_DIRECTORY}/b", "/c"}},
		{"tls: {cert_file: /a, key_file: /b, ca_file: /c}", func(c *Config) any { return c.SecretFile }, ""},
		{"bootstrap_expect: 0\npeers: []\ntls: {}\nhooks:\nalerts: []", func(c *Config) any { return c.Priority }, 100},
		{"checks: []", func(c *Config) any { return len(c.Checks) }, 0},
		{"checks: [{name: a, haproxy: , weight: +5}]", func(c *Config) any { return check(c).Weight }, 5},
		{"checks: [{http: {url: 'http://127.0.0.1/'}}]", func(c *Config) any { return check(c) }, Check{
			Name: "http", Interval: 500 * time.Millisecond, Timeout: 500 * time.Millisecond, Rise: 2, Fall: 2,
			HTTP: &HTTPCheck{URL: "http://127.0.0.1/"},
		}},
		{"checks: [{http: {url: 'http://127.0.0.1/', status: [200, 204]}}]", func(c *Config) any { return check(c).HTTP.Status }, []int{200, 204}},
		{"checks: [{http: {url: 'http://127.0.0.1/', status: []}}]", func(c *Config) any { return len(check(c).HTTP.Status) }, 0},
		{"checks: [{http: {url: 'https://[::1]/', host: 'www.example.com:8443', ca_file: /ca.pem, soft_status: [502, 503], soft_weight: -5}}]", func(c *Config) any { return check(c).HTTP }, &HTTPCheck{
			URL: "https://[::1]/", Request: Request{Host: "www.example.com:8443", ServerName: "www.example.com", CAFile: "/ca.pem"},
			SoftStatus: []int{502, 503}, SoftWeight: -5,
		}},
		{"checks: [{http: {url: 'http://127.0.0.1/', soft_status: [503]}}]", func(c *Config) any { return check(c).HTTP.SoftWeight }, -20},
		{"checks: [{haproxy: {monitor: 'https://127.0.0.1/up', server_name: a.example, insecure: true}}]", func(c *Config) any { return check(c).HAProxy.Request }, Request{ServerName: "a.example", Insecure: true}},
		{
			"checks: [{haproxy: {monitor: 'http://127.0.0.1/up', monitor_optional: true}}]",
			tolerance, healthcheck.TolerateAll,
		},
		{"checks: [{haproxy: {monitor: 'http://127.0.0.1/up'}}]", tolerance, healthcheck.TolerateNothing},
		{"checks: [{haproxy: {monitor: 'http://127.0.0.1/buoy-health'}}]", tolerance, healthcheck.TolerateUnknownPath},
		{"checks: [{haproxy: {monitor: 'http://127.0.0.1/app/buoy-health'}}]", tolerance, healthcheck.TolerateNothing},
		{
			"checks: [{haproxy: {monitor: 'http://127.0.0.1/buoy-health', monitor_optional: false}}]",
			tolerance, healthcheck.TolerateNothing,
		},
		{"checks: [{haproxy: {}}]", func(c *Config) any { return c.FindsMonitor() }, false},
		{"ports: []", func(c *Config) any { return c.FindsPorts && c.FindsMonitor() }, true},
		{"ports: [80]", func(c *Config) any { return c.FindsPorts }, false},
		{"checks: [{haproxy: {monitor: 'tcp://[::1]:3306'}}]", func(c *Config) any { return fmt.Sprintln(check(c).HAProxy.Monitor, c.Ports) }, "tcp://[::1]:3306 [3306]\n"},
		{"checks: [{tcp: {address: 'localhost:80'}}]", func(c *Config) any { return check(c).TCP }, &TCPCheck{"localhost:80"}},
		{"checks: [{process: {name: haproxy}}]", func(c *Config) any { return check(c).Fall }, 1},
		{"checks: [{process: {pidfile: /run/x.pid}}]", func(c *Config) any { return check(c).Process }, &ProcessCheck{PIDFile: "/run/x.pid"}},
		{"checks: [{name: script, command: [/bin/true, '-v', ''], init_fail: true, reverse: true}]", func(c *Config) any { return check(c) }, Check{
			Name: "script", Interval: 2 * time.Second, Timeout: 2 * time.Second, Rise: 1, Fall: 1, Reverse: true, InitFail: true,
			Command: &CommandCheck{[]string{"/bin/true", "-v", ""}},
		}},
		{"checks: [{command: /bin/true -v}]", func(c *Config) any { return check(c).Command.Command }, []string{"/bin/true", "-v"}},
		{"checks: [{command: [/bin/true], interval: 5m, weight: -5}]", func(c *Config) any { return check(c).Timeout }, time.Minute},
		{"hooks:\nalerts:", func(c *Config) any { return c.Hooks }, Hooks{Timeout: 30 * time.Second}},
		{"hooks: {on_master: , on_backup: [], on_fault: '', timeout: 1s}", func(c *Config) any { return c.Hooks }, Hooks{Timeout: time.Second}},
		{`hooks: {on_master: /bin/x eth1 'a b', on_stop: [/bin/y, "a b"], notify: '/bin/n "c d"'}`, func(c *Config) any { return c.Hooks }, Hooks{
			OnMaster: []string{"/bin/x", "eth1", "a b"}, OnStop: []string{"/bin/y", "a b"}, Notify: []string{"/bin/n", "c d"}, Timeout: 30 * time.Second,
		}},
		{"alerts: [' smtp://h/?from=a@b.c&to=d@e.f,\tg@e.f']", func(c *Config) any { return c.Alerts }, []string{
			"smtp://h/?from=a@b.c&to=d@e.f,\tg@e.f",
		}},
		{"alerts:\n- Critical  smtp://h\n- 'warning:  file:/a'", func(c *Config) any { return c.Alerts }, []string{
			"critical smtp://h", "warning file:/a",
		}},
		{"alerts: ['smtp://127.0.0.1:25/?from=a@b.c&to=d@e.f&starttls=no', 'file:/etc/buoy/alerts']", func(c *Config) any { return c.Alerts }, []string{
			"smtp://127.0.0.1:25/?from=a@b.c&to=d@e.f&starttls=no", "file:/etc/buoy/alerts",
		}},
	} {
		t.Run(test.yaml, func(t *testing.T) {
			if got := test.got(mustParse(t, minimal+test.yaml+"\n")); !reflect.DeepEqual(got, test.want) {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

func TestAddresses(t *testing.T) {
	for _, test := range []struct{ node, listen, advertise string }{
		{"{listen: 10.0.0.1}", "10.0.0.1:7400", "10.0.0.1:7400"},
		{"{listen: '10.0.0.1:7000', advertise: 10.0.0.9}", "10.0.0.1:7000", "10.0.0.9:7000"},
		{"{listen: '[fd00::1]'}", "[fd00::1]:7400", "[fd00::1]:7400"},
		{"{listen: 'fd00::1'}", "[fd00::1]:7400", "[fd00::1]:7400"},
		{"{listen: 'fe80::27ff:fe4e:6612'}", "[fe80::27ff:fe4e:6612]:7400", "[fe80::27ff:fe4e:6612]:7400"},
		{"{listen: '[fd00::1]:99'}", "[fd00::1]:99", "[fd00::1]:99"},
		{"{listen: '[::ffff:10.0.0.1]:99'}", "10.0.0.1:99", "10.0.0.1:99"},
		{"{listen: 100.64.3.4}", "100.64.3.4:7400", "100.64.3.4:7400"},
		{"{listen: 127.0.0.1}", "127.0.0.1:7400", "127.0.0.1:7400"},
		{"{listen: 0.0.0.0, advertise: 198.51.100.7, allow_public_listen: true}", "0.0.0.0:7400", "198.51.100.7:7400"},
	} {
		c := mustParse(t, strings.Replace(minimal, "{id: lb1, listen: 10.114.0.2}", test.node, 1))
		if c.Node.Listen.String() != test.listen || c.Node.Advertise.String() != test.advertise {
			t.Errorf("%s: listen %s, advertise %s; want %s, %s", test.node, c.Node.Listen, c.Node.Advertise, test.listen, test.advertise)
		}
		if c.Node.ID != "lb7" {
			t.Errorf("%s: id %q, want the short host name lb7", test.node, c.Node.ID)
		}
	}
}

func TestCredentialsDirectory(t *testing.T) {
	explicit := minimal + "secret_file: ${CREDENTIALS_DIRECTORY}/mine\n"
	for _, test := range []struct {
		name, dir, yaml, secret, token string
		warnings                       int
	}{
		{"under systemd", "/run/credentials/buoy.service", minimal, "/run/credentials/buoy.service/secret", "/run/credentials/buoy.service/do-token", 0},
		{"explicit under systemd", "/run/c", explicit, "/run/c/mine", "/run/c/do-token", 0},
		{"explicit elsewhere", "", explicit, "${CREDENTIALS_DIRECTORY}/mine", "/etc/buoy/do-token", 1},
	} {
		t.Setenv("CREDENTIALS_DIRECTORY", test.dir)
		c := mustParse(t, test.yaml)
		if c.SecretFile != test.secret || c.Provider.Cloud.TokenFile != test.token || len(otherWarnings(c)) != test.warnings {
			t.Errorf("%s: secret %q, token %q, warnings %q", test.name, c.SecretFile, c.Provider.Cloud.TokenFile, c.Warnings)
		}
	}
}

func TestAlertsFromACredential(t *testing.T) {
	text := minimal + "alerts: ['file:${CREDENTIALS_DIRECTORY}/alerts']\n"
	for dir, want := range map[string]string{"/run/c": "file:/run/c/alerts", "": "file:${CREDENTIALS_DIRECTORY}/alerts"} {
		t.Setenv("CREDENTIALS_DIRECTORY", dir)
		c := mustParse(t, text)
		if !reflect.DeepEqual(c.Alerts, []string{want}) || (len(otherWarnings(c)) == 0) != (dir != "") {
			t.Errorf("%q: %q, warnings %q", dir, c.Alerts, c.Warnings)
		}
	}
}

func TestCommandProvider(t *testing.T) {
	c := mustParse(t, strings.Replace(minimal, "{digitalocean: {}}", `{command: {claim: [/bin/a, "{ip}"], holder: [/bin/h], timeout: 1s, verify_interval: 5s}}`, 1))
	want := Provider{Kind: "command", VerifyInterval: 5 * time.Second, Command: &Command{
		Claim: []string{"/bin/a", "{ip}"}, Holder: []string{"/bin/h"}, Instance: "lb1", Timeout: time.Second,
	}}
	if !reflect.DeepEqual(c.Provider, want) {
		t.Errorf("got %+v, want %+v", c.Provider.Command, want.Command)
	}
}

func TestHetznerProvider(t *testing.T) {
	both := strings.Replace(minimal, "[203.0.113.10]", "[203.0.113.10, 203.0.113.11, '2001:db8:0:1::53']", 1)
	c := mustParse(t, strings.Replace(both, "{digitalocean: {}}", "{hetzner: }", 1))
	want := Provider{Kind: "hetzner", VerifyInterval: 30 * time.Second, Cloud: &Cloud{
		TokenFile: "/etc/buoy/hcloud-token", APIURL: "https://api.hetzner.cloud/v1/", MetadataURL: "http://169.254.169.254/",
	}}
	if !reflect.DeepEqual(c.Provider, want) || len(c.FloatingIPs) != 3 {
		t.Errorf("got %+v, %v; want %+v", c.Provider.Cloud, c.FloatingIPs, want.Cloud)
	}
	c = mustParse(t, strings.Replace(both, "{digitalocean: {}}",
		"{hetzner: {token_file: /t, server_id: 123, api_url: 'http://10.0.0.9/v1', metadata_url: 'http://10.0.0.9', verify_interval: 5s}}", 1))
	want = Provider{Kind: "hetzner", VerifyInterval: 5 * time.Second, Cloud: &Cloud{
		TokenFile: "/t", Instance: "123", APIURL: "http://10.0.0.9/v1/", MetadataURL: "http://10.0.0.9/",
	}}
	if !reflect.DeepEqual(c.Provider, want) {
		t.Errorf("got %+v, want %+v", c.Provider.Cloud, want.Cloud)
	}
	if found := otherWarnings(c); len(found) != 1 || !strings.Contains(found[0].Error(), "plain http") {
		t.Errorf("warnings %q", found)
	}
}

func TestWitnessNeedsNothingToHold(t *testing.T) {
	c := mustParse(t, "cluster: web\nnode: {id: w, listen: 10.0.0.3, role: witness}\n")
	if c.Checks != nil || c.Provider.Kind != "" || c.FloatingIPs != nil {
		t.Errorf("got %+v", c)
	}
}

func TestWindowsTextIsRead(t *testing.T) {
	text := "\ufeff" + strings.ReplaceAll(minimal, "\n", "\r\n")
	mustParse(t, text)
	utf16 := "" // as PowerShell writes it
	for _, r := range text {
		utf16 += string([]byte{byte(r), byte(r >> 8)})
	}
	mustParse(t, utf16)
	if _, err := Parse("buoy.yaml", []byte(utf16[2:])); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
		t.Errorf("UTF-16 without its mark: %v", err)
	}
}

func TestWarnings(t *testing.T) {
	for yaml, want := range map[string]string{
		"http: 0.0.0.0:7401":                                                  "buoy.yaml:5:1: http: 0.0.0.0:7401 is not a loopback address",
		"priority: 255\npreempt: false":                                       "buoy.yaml:6:1: preempt: false has no effect",
		"priority: 255\npreempt_delay: 1s":                                    "buoy.yaml:6:1: preempt_delay has no effect",
		"preempt: false\npreempt_delay: 1s":                                   "buoy.yaml:6:1: preempt_delay has no effect",
		"checks: []":                                                          "buoy.yaml:5:1: checks: none",
		"priority: 255\nchecks: [{haproxy: , weight: -5}]":                    "checks[0].weight: has no effect: priority 255",
		"priority: 255\nchecks: [{haproxy: {soft_weight: -5}}]":               "checks[0].haproxy.soft_weight: has no effect",
		"checks: [{http: {url: 'http://a/', insecure: true}}]":                "checks[0].http.insecure: has no effect without a URL of https",
		"checks: [{http: {url: 'https://a/', insecure: true, ca_file: /ca}}]": "checks[0].http.ca_file: has no effect with insecure",
		"checks: [{http: {url: 'http://a/', soft_weight: -5}}]":               "checks[0].http.soft_weight: has no effect without soft_status",
		"checks: [{haproxy: {monitor: 'tcp://a:1', monitor_optional: true}}]": "checks[0].haproxy.monitor_optional: has no effect without a URL as monitor",
		"checks: [{haproxy: {monitor: 'tcp://a:1', host: b}}]":                "checks[0].haproxy.host: has no effect without a URL of http",
		"priority: 1\nchecks: [{haproxy: , weight: -5}]":                      "checks[0].weight: -5 cannot cause a failover",
		"priority: 254\nchecks: [{haproxy: , weight: 5}]":                     "checks[0].weight: +5 cannot cause a failover",
		"checks: [{haproxy: , weight: -5, interval: 20s}]":                    "checks[0]: fall 2 x interval 20s = 40s",
		"checks: [{haproxy: , timeout: 99ms}]":                                "buoy.yaml:5:22: checks[0].timeout: 99ms leaves no time to retry while HAProxy reloads",
		"priority: 1\nchecks: [{tcp: {address: 'a:1'}, weight: -253}]":        "cannot cause a failover",
	} {
		found := otherWarnings(mustParse(t, minimal+yaml+"\n"))
		if len(found) != 1 || !strings.Contains(found[0].Error(), want) {
			t.Errorf("%q: warnings %q, want one with %q", yaml, found, want)
		}
	}
	c := mustParse(t, strings.Replace(minimal, "digitalocean: {}", "digitalocean: {api_url: 'http://10.0.0.9'}", 1))
	if found := otherWarnings(c); len(found) != 1 || !strings.Contains(found[0].Error(), "plain http") || c.Provider.Cloud.APIURL != "http://10.0.0.9/" {
		t.Errorf("api_url %q, warnings %q", c.Provider.Cloud.APIURL, c.Warnings)
	}
}

// TestMonitorIsAskedFor: a check of the stats socket alone causes a warning with its line; one with a monitor-uri, or
// of another kind, does not.
func TestMonitorIsAskedFor(t *testing.T) {
	for yaml, where := range map[string]string{
		"":                      "",
		"checks: [{haproxy: }]": "buoy.yaml:5:11: checks[0]: ",
		"checks: [{name: a, haproxy: {monitor: ''}}]":                          "buoy.yaml:5:20: checks[0]: ",
		"checks: [{haproxy: {monitor: 'http://127.0.0.1/h'}, timeout: 100ms}]": "",
		"checks: [{tcp: {address: 'a:1'}, timeout: 10ms}]":                     "",
	} {
		found := mustParse(t, minimal+yaml+"\n").Warnings
		isAsWanted := len(found) == 0
		if where != "" {
			isAsWanted = len(found) == 1 && strings.HasPrefix(found[0].Error(), where+"kind haproxy without monitor: ")
		}
		if !isAsWanted {
			t.Errorf("%q: warnings %q, want %q", yaml, found, where)
		}
	}
}

// Machines that have not been given a name are all called localhost.
func TestLocalhostIsNoGoodName(t *testing.T) {
	text := strings.Replace(minimal, "id: lb1, ", "", 1)
	c, err := parseForHost("buoy.yaml", []byte(text), "localhost")
	if err != nil || c.Node.ID != "localhost" || len(otherWarnings(c)) != 1 || !strings.Contains(otherWarnings(c)[0].Error(), "node.id: by default this host's name") {
		t.Errorf("%v, warnings %q", err, c.Warnings)
	}
}

func TestDigestCoversWhatMembersShare(t *testing.T) {
	digest := func(text string) string { return mustParse(t, text).Digest() }
	base := digest(minimal)
	for _, same := range []string{
		minimal + "priority: 7\nhttp: off\nlog: {level: debug}\n",
		strings.Replace(minimal, "lb1, listen: 10.114.0.2", "lb2, listen: 10.114.0.3", 1),
		minimal + NewClusterTiming,
	} {
		if digest(same) != base {
			t.Errorf("digest differs without need:\n%s", same)
		}
	}
	for _, different := range []string{
		strings.Replace(minimal, "web", "web2", 1),
		strings.Replace(minimal, ".10]", ".11]", 1),
		strings.Replace(minimal, "{}", "{verify_interval: 10s}", 1),
		strings.Replace(minimal, "digitalocean: {}", `command: {claim: [/bin/a, "{ip}"]}`, 1),
		minimal + "timing: lan\n",
		minimal + "timing: wan\n",
	} {
		if digest(different) == base {
			t.Errorf("digest does not differ:\n%s", different)
		}
	}
}

func TestAdviceOnRights(t *testing.T) { // root can read everything
	path := filepath.Join(t.TempDir(), "buoy.yaml")
	testutil.WriteFile(t, path, minimal, 0o600)
	if err := addReadAdvice(path, fs.ErrPermission); !strings.HasSuffix(err.Error(), " && chmod 640 "+path) {
		t.Error(err)
	}
	if err := errors.Join(os.Chown(path, -1, os.Getegid()), os.Chmod(path, 0o640)); err != nil {
		t.Fatal(err)
	}
	const unknownGroup = 54321
	wants := map[int]string{os.Getegid(): "add the user to the group ", unknownGroup: "add the user to the group "}
	if os.Getegid() == 0 { // No daemon reads its file through the group root.
		wants[unknownGroup] = "chown root:54321 "
	}
	for gid, want := range wants {
		if got := AdviseOnAccess(path, gid); !strings.Contains(got, want) {
			t.Errorf("group %d: %q, want %q", gid, got, want)
		}
	}
}

func TestLoadChecksTheFileItself(t *testing.T) {
	dir := t.TempDir()
	large := filepath.Join(dir, "large.yaml")
	if err := os.WriteFile(large, make([]byte, 2<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(dir, "none.yaml"): "no such file or directory; name another file with --config",
		dir:                             "is a directory; name the file in it",
		large:                           "is larger than 64 KiB",
	} {
		_, err := Load(path)
		var typed *Error
		if !errors.As(err, &typed) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: %v; want an *Error with %q", path, err, want)
		}
	}
	if _, err := Load(filepath.Join(dir, "none.yaml")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%v does not wrap fs.ErrNotExist", err)
	}
}

// The line that a warning or a refusal names must give a node exactly the timers of the other members.
func TestAdvisedTimingLines(t *testing.T) {
	for _, line := range []string{
		"timing: lan", "timing: wan", strings.TrimSpace(NewClusterTiming), "timing: {heartbeat: 150ms}", "timing: {heartbeat: 500ms, election: 1.5s}",
		"timing: {heartbeat: 1s, lease: 400ms}", "timing: {heartbeat: 149ms, election: 200ms, lease: 60ms, allow_unsafe: true}",
	} {
		c, err := Parse("buoy.yaml", []byte(minimal+line+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if advised := view.FormatTimingLine(election.Timing(c.Timing).String()); advised != line {
			t.Errorf("for %q, buoy advises %q", line, advised)
		}
	}
}
