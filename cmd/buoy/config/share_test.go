package config

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var newNode = Node{Listen: netip.MustParseAddrPort("10.114.0.3:7400")}

// compose returns the configuration of a new machine from that of a member.
func compose(t *testing.T, member *Config, role string, own MachineSettings) (*Config, string) {
	t.Helper()
	own.Node.Role = role
	text, err := Compose(member.Share(role, true).Text, own)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return mustParse(t, text), text
}

func TestShareBalancer(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", "/run/credentials/buoy.service")
	member := mustParse(t, `# comment
cluster: "web"
node: {id: lb1, listen: 10.114.0.2}
priority: 150
peers: [10.114.0.3]
socket: /srv/sock
http: 10.114.0.2:7401
timing: {heartbeat: 500ms, election: 1.5s}
preempt_delay: 0
floating_ips:
- 203.0.113.10
- "2001:db8::10"
provider: {hetzner: {token_file: /srv/token, server_id: 4711, verify_interval: 1m30s}}
checks:
- haproxy:
    monitor: http://10.114.0.2:80/buoy-health
    ca_file: /etc/ssl/own.pem
- {name: port, tcp: {address: "10.114.0.20:80"}, weight: -7}
hooks: {notify: /usr/local/bin/hook "two words" 10.114.0.2}
alerts: ["smtp://mail.example.org/?to=a@example.org", "file:${CREDENTIALS_DIRECTORY}/mail", file:/srv/chat]
`)
	got := member.Share(RoleBalancer, true)
	want := Shared{
		Text: `cluster: web
http: "{address}:7401"
timing:
  heartbeat: 500ms
  election: 1.5s
preempt_delay: 0
floating_ips: [203.0.113.10, 2001:db8::10]
provider:
  hetzner:
    verify_interval: 1m30s
checks:
  - haproxy:
      monitor: "http://{address}:80/buoy-health"
      ca_file: /etc/ssl/own.pem
  - name: port
    tcp:
      address: 10.114.0.20:80
    weight: -7
hooks:
  notify: "/usr/local/bin/hook \"two words\" {address}"
alerts: ["smtp://mail.example.org/?to=a@example.org", file:/etc/buoy/alerts, file:/etc/buoy/alerts-2]
`,
		Files: []SharedFile{
			{"/srv/token", "/etc/buoy/hcloud-token"},
			{"/run/credentials/buoy.service/secret", "/etc/buoy/secret"},
			{"/run/credentials/buoy.service/mail", "/etc/buoy/alerts"},
			{"/srv/chat", "/etc/buoy/alerts-2"},
		},
		RequiredFiles: []string{"/etc/ssl/own.pem", "/usr/local/bin/hook"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%s%v\nwant\n%s%v", got.Text, got, want.Text, want)
	}
	if without := member.Share(RoleBalancer, false); !slices.Equal(without.Files, want.Files[1:]) {
		t.Errorf("without the token: %v", without.Files)
	}
	t.Setenv("CREDENTIALS_DIRECTORY", "")
	c, text := compose(t, member, RoleBalancer, MachineSettings{Node: newNode, Socket: "/run/haproxy/buoy.sock"})
	if c.HTTP != "10.114.0.3:7401" || c.Checks[0].HAProxy.Monitor != "http://10.114.0.3:80/buoy-health" ||
		c.Checks[0].HAProxy.Socket != "/run/haproxy/buoy.sock" || c.Digest() != member.Digest() {
		t.Errorf("composed:\n%s", text)
	}
}

// A witness gets neither token nor provider, whatever token says.
func TestShareWitness(t *testing.T) {
	member := mustParse(t, minimal+`spread: false
ports: [80]
bridge: {move_after: 1s}
checks: [{command: /bin/check}]
remove_after: 24h
`)
	s := member.Share(RoleWitness, true)
	if want := "cluster: web\nremove_after: 24h\n"; s.Text != want || len(s.RequiredFiles) > 0 || !slices.Equal(s.Files, []SharedFile{{"/etc/buoy/secret", "/etc/buoy/secret"}}) {
		t.Errorf("got %+v", s)
	}
	if c, text := compose(t, member, RoleWitness, MachineSettings{Node: newNode}); len(c.Warnings) > 0 || c.Node.Role != RoleWitness {
		t.Errorf("%v\n%s", c.Warnings, text)
	}
}

// Certificates do not come along. There is no secret then.
func TestShareTLS(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", "/run/credentials/buoy.service")
	s := mustParse(t, minimal+"tls: {cert_file: '${CREDENTIALS_DIRECTORY}/cert.pem', key_file: /srv/key.pem, ca_file: /srv/ca.pem}\n").Share(RoleBalancer, false)
	if want := []string{"/etc/buoy/cert.pem", "/srv/ca.pem", "/srv/key.pem"}; len(s.Files) > 0 || !slices.Equal(s.RequiredFiles, want) ||
		!strings.Contains(s.Text, "\n  cert_file: /etc/buoy/cert.pem\n") {
		t.Errorf("got %+v", s)
	}
}

// The status page may be at an address that only the member has.
func TestShareStatusPage(t *testing.T) {
	for member, want := range map[string]string{
		"off": "", "0.0.0.0": "0.0.0.0:7401", "127.0.0.1:80": "127.0.0.1:80", "10.114.0.2:80": "10.114.0.3:80", "10.9.9.9": "127.0.0.1:7401",
	} {
		if c, _ := compose(t, mustParse(t, minimal+"http: "+member), RoleBalancer, MachineSettings{Node: newNode}); c.HTTP != want {
			t.Errorf("%s becomes %q, want %q", member, c.HTTP, want)
		}
	}
}

// The arguments of a hook can be any text, in any form of YAML.
func TestSharedTextsStayTheSame(t *testing.T) {
	for _, text := range []string{
		`plain text`, `"true"`, `'true'`, `"12"`, `"0x1F"`, `"1e3"`, `"~"`, `"null"`, `"2026-12-21"`, `"-"`, `"- a"`, `""`, `" a "`,
		`"a: b"`, `"a #b"`, `"#a"`, `"[a, b]"`, `"{a}"`, `"*a"`, `"&a"`, `"!a"`, `"a,b"`, `"a:"`, `"? a"`, `'it''s'`, `'a\b'`, `"a\tb"`, `"a\nb"`, `"a\"b"`,
		`"\u00fc\u200b\x07\e"`, `"%a"`, `"@a"`, "\"`a\"", `ümlaut`, `"a\
      b"`, `"=" `, `"<<"`, `"yes"`, `".5"`, `"+1"`, `"1:30"`, `a b
      c`,
	} {
		member := mustParse(t, minimal+"hooks:\n  on_stop: [/bin/echo, "+text+"]\n  on_fault:\n  - /bin/echo\n  - "+text+"\n")
		c, composed := compose(t, member, RoleBalancer, MachineSettings{Node: newNode})
		if !reflect.DeepEqual(c.Hooks, member.Hooks) {
			t.Errorf("%s: %q became %q\n%s", text, member.Hooks.OnStop, c.Hooks.OnStop, composed)
		}
	}
}

func TestComposeChecks(t *testing.T) {
	m := MachineSettings{Node: newNode, Socket: "/run/haproxy/buoy.sock", Monitor: "https://127.0.0.1:443/up", Insecure: true}
	haproxy := func(c *Config) *HAProxyCheck { return c.Checks[0].HAProxy }
	for checks, name := range map[string]string{
		"":                                 "haproxy",
		"checks:\n":                        "haproxy",
		"checks: [{haproxy: , name: a}]\n": "a",
		"checks: [{name: b, haproxy: {monitor: 'http://a/', soft_weight: 0}}]": "b",
	} {
		c, text := compose(t, mustParse(t, minimal+checks), RoleBalancer, m)
		if h := haproxy(c); len(c.Checks) != 1 || c.Checks[0].Name != name || h.Socket != m.Socket || h.Monitor != m.Monitor || !h.Request.Insecure {
			t.Errorf("%s: composed\n%s", checks, text)
		}
	}
}

// TestComposeAddsACheckOfHAProxy: the other checks stay as they are, and keep their names.
func TestComposeAddsACheckOfHAProxy(t *testing.T) {
	m := MachineSettings{Node: newNode, Socket: "/run/haproxy/buoy.sock", Monitor: "http://127.0.0.1:80/up", Ports: []uint16{80, 443}}
	for checks, name := range map[string]string{
		"[]":                                 "haproxy",
		"[{tcp: {address: '127.0.0.1:80'}}]": "haproxy",
		"[{name: haproxy, command: [/a], weight: -2}]":                       "haproxy-2",
		"[{name: haproxy-2, command: [/a]}, {name: haproxy, command: [/b]}]": "haproxy-3",
	} {
		member := mustParse(t, minimal+"checks: "+checks)
		c, text := compose(t, member, RoleBalancer, m)
		if len(c.Checks) != len(member.Checks)+1 {
			t.Fatalf("%s: composed\n%s", checks, text)
		}
		for i, check := range member.Checks {
			if !reflect.DeepEqual(c.Checks[i], check) {
				t.Errorf("%s: check %d has changed:\n%s", checks, i, text)
			}
		}
		added := c.Checks[len(member.Checks)]
		if added.Name != name || added.HAProxy.Socket != m.Socket || added.HAProxy.Monitor != m.Monitor || !slices.Equal(c.Ports, m.Ports) {
			t.Errorf("%s: composed\n%s", checks, text)
		}
		if c, text := compose(t, member, RoleBalancer, MachineSettings{Node: newNode}); len(c.Checks) != len(member.Checks) {
			t.Errorf("%s: without HAProxy, composed\n%s", checks, text)
		}
	}
}

func TestComposeErrors(t *testing.T) {
	for shared, want := range map[string]string{"": "is empty", "cluster: web": "floating_ips: missing", "a: [": "not valid YAML"} {
		if _, err := Compose(shared, MachineSettings{Node: newNode}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", shared, err)
		}
	}
}

// TestNewClusterTimingIsInherited: each machine gets the line with its comment, and a cluster without the key stays without it.
func TestNewClusterTimingIsInherited(t *testing.T) {
	own := MachineSettings{Node: Node{ID: "lb2", Listen: netip.MustParseAddrPort("10.114.0.3:7400")}}
	for _, timing := range []string{NewClusterTiming, ""} {
		first, err := Parse("first", []byte(minimal+timing))
		if err != nil {
			t.Fatal(err)
		}
		second, _ := compose(t, first, RoleBalancer, own)
		third, _ := compose(t, second, RoleBalancer, own)
		hasLine := strings.Contains(third.Source, "timing: {heartbeat: 900ms}  # ")
		if third.Timing.Heartbeat != 900*time.Millisecond || hasLine != (timing != "") {
			t.Errorf("from %q, the third machine gets:\n%s", timing, third.Source)
		}
	}
}

func TestShareKeepsTheSeverityOfAlerts(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", "/run/c")
	member := mustParse(t, minimal+`alerts: ["critical file:${CREDENTIALS_DIRECTORY}/pager", "warning smtp://h/"]`)
	files := member.Share(RoleWitness, false).Files
	if !slices.Contains(files, SharedFile{"/run/c/pager", "/etc/buoy/alerts"}) {
		t.Errorf("the file of URLs is not among %v", files)
	}
	c, text := compose(t, member, RoleWitness, MachineSettings{Node: newNode})
	if !slices.Equal(c.Alerts, []string{"critical file:/etc/buoy/alerts", "warning smtp://h/"}) {
		t.Errorf("composed:\n%s", text)
	}
}
