package haproxycfg

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// newFloatingHost returns a machine at which the clients of three floating IPs arrive at these addresses themselves.
func newFloatingHost(onOwnNetwork bool) Host {
	h := host
	h.LocalAddrs, h.OnOwnNetwork = nil, onOwnNetwork
	for _, ip := range []string{"198.51.100.100", "198.51.100.101", "198.51.100.102"} {
		h.LocalAddrs = append(h.LocalAddrs, netip.MustParseAddr(ip))
	}
	return h
}

// listenSection returns a section in this mode, with one bind line and one server.
func listenSection(name, mode, bind, server string) string {
	return "listen " + name + "\n  mode " + mode + "\n  bind " + bind + "\n  server one " + server + "\n"
}

// listAddedBinds returns the addresses of the plan's bind lines.
func listAddedBinds(p Plan) string {
	var binds []string
	for _, l := range p.Added {
		if words := strings.Fields(l.Text); len(words) > 1 && words[0] == "bind" {
			binds = append(binds, words[1])
		}
	}
	return strings.Join(binds, " ")
}

func TestWhichBindsAreCopied(t *testing.T) {
	t.Parallel()
	cloud, layer2, migrated := newFloatingHost(false), newFloatingHost(true), newFloatingHost(true)
	migrated.Inherited = migrated.LocalAddrs
	droplet := host
	droplet.FloatingIPs = []netip.Addr{netip.MustParseAddr("203.0.113.10"), netip.MustParseAddr("2001:db8::10")}
	droplet.LocalAddrs = []netip.Addr{host.LocalAddrs[0], droplet.FloatingIPs[1]}
	const remote = "10.114.0.50:8080"
	site := listenSection("site", "http", "198.51.100.100:80", remote)
	database := func(server string) string { return listenSection("database", "tcp", "198.51.100.101:3306", server) }
	for name, test := range map[string]struct {
		host                   Host
		config                 string
		binds, monitor, effect string
		ports                  []uint16
	}{
		"each service has its floating IP": {
			host: layer2, config: site + database(remote), binds: "127.0.0.2:80", ports: []uint16{80, 3306},
		},
		"in a cloud, the bridge needs the private address": {
			host: cloud, config: site + database(remote), binds: "10.114.0.2:80 127.0.0.2:80 10.114.0.2:3306",
			effect: "offer site (port 80) and database (port 3306) at this machine's private address 10.114.0.2",
		},
		"a public bind is copied, and a private one is not": {
			host: layer2, config: listenSection("www", "http", "198.51.100.7:80", remote) + listenSection("db", "tcp", "10.114.0.2:3306", remote),
			binds: "198.51.100.100:80 198.51.100.101:80 198.51.100.102:80 127.0.0.2:80", ports: []uint16{80},
			effect: "offer www (port 80) to everybody who can reach 198.51.100.100, 198.51.100.101, 198.51.100.102.",
		},
		"a bind at a floating IP counts as public": {
			host: layer2, config: site + listenSection("db", "tcp", "10.114.0.2:3306", remote), binds: "127.0.0.2:80", ports: []uint16{80},
		},
		"keepalived's addresses get no bind": {
			host: migrated, config: site + listenSection("admin", "http", "198.51.100.7:8080", remote), binds: "127.0.0.2:80", ports: []uint16{80},
		},
		"keepalived's addresses get no private bind": {
			host: migrated, config: listenSection("db", "tcp", "10.114.0.2:3306", remote), monitor: "tcp://10.114.0.2:3306", ports: []uint16{3306},
		},
		"an anchor address stands for its floating IP": {
			host: droplet, config: listenSection("db", "tcp", "10.17.0.5:3306", remote), binds: "10.114.0.2:3306", effect: "private address",
		},
		"two sites on one port": {
			host: layer2, config: listenSection("shop", "http", "198.51.100.101:80", remote) + site, binds: "127.0.0.2:80",
		},
		"two sites on one port in a cloud": {
			host: cloud, config: site + listenSection("shop", "http", "198.51.100.101:80", remote), binds: "127.0.0.2:80",
			effect: "different sites at that port. So the bridge cannot relay port 80.",
		},
		"a standby can see its certificates": {
			host: layer2, config: listenSection("www", "http", "198.51.100.100:443 ssl crt site.pem", remote),
			binds: "127.0.0.2:443 127.0.0.3:443", monitor: "http://127.0.0.2:443/buoy-health",
		},
		"a plain bind for the monitor shows no certificates": {
			host: layer2, config: listenSection("www", "http", "198.51.100.100:443 ssl crt site.pem\n  bind 127.0.0.2:443", remote),
			binds: "127.0.0.3:443",
		},
		"the balancer is the server": {
			host: layer2, config: database("10.114.0.2:3306"), binds: "127.0.0.2:3306", monitor: "tcp://127.0.0.2:3306",
		},
		"the balancer is the server in a cloud": {
			host: cloud, config: database("10.114.0.2:3306"), binds: "127.0.0.2:3306", monitor: "tcp://127.0.0.2:3306",
			effect: "the server database/one runs on this machine at port 3306. So the bridge cannot relay port 3306.",
		},
		"the server has a name":       {host: cloud, config: database("localhost:3306"), binds: "127.0.0.2:3306", effect: "cannot relay"},
		"the server has no port":      {host: cloud, config: database("10.114.0.2"), binds: "127.0.0.2:3306", effect: "cannot relay"},
		"the server has a prefix":     {host: cloud, config: database("ipv4@10.114.0.2:3306"), binds: "127.0.0.2:3306", effect: "cannot relay"},
		"the server has another port": {host: cloud, config: database("10.114.0.2:+1"), binds: "10.114.0.2:3306", effect: "private address"},
		"the server is in a backend": {
			host: cloud, binds: "127.0.0.2:3306", effect: "pool/one",
			config: "frontend db\n  mode tcp\n  bind 198.51.100.101:3306\n  use_backend pool\nbackend pool\n  server one 10.114.0.2\n",
		},
		"the server is another frontend": {
			host: cloud, config: database("127.0.0.1:3306") + listenSection("inner", "tcp", "127.0.0.1:3306", remote),
			binds: "10.114.0.2:3306", effect: "private address",
		},
		"clients arrive at the server's address": {
			host: newPrivateHost(host.Private), config: site + database("10.114.0.2:3306"), binds: "10.114.0.2:80 127.0.0.2:80",
			effect: "clients of 10.114.0.2 do not reach database",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := configured(common + test.config).Propose(test.host)
			p.unusedIPs = nil // TestUnusedAddressIsNamed covers that sentence.
			effects := p.DescribeEffects()
			isWrong := listAddedBinds(p) != test.binds || p.ManualReason != "" ||
				(test.monitor != "" && p.Monitor != test.monitor) || (test.ports != nil && !slices.Equal(p.Ports, test.ports)) ||
				!strings.Contains(effects, test.effect) || (test.effect == "" && effects != "")
			if isWrong {
				t.Errorf("want %+v, got:\n%s%s", test, describe(p), effects)
			}
			if again := configured(p.renderFile()).Propose(test.host); len(again.Added) > 0 || again.Monitor != p.Monitor {
				t.Errorf("after the monitor %s, a second run has:\n%s", p.Monitor, describe(again))
			}
		})
	}
}

func TestUnusedAddressIsNamed(t *testing.T) {
	t.Parallel()
	h := newFloatingHost(true)
	h.Inherited = h.LocalAddrs[2:]
	p := configured(common + listenSection("site", "http", "198.51.100.100:80", "10.114.0.50:80")).Propose(h)
	if got := p.DescribeEffects(); !strings.HasPrefix(got, "No site of HAProxy listens at 198.51.100.101. ") {
		t.Errorf("got %q", got)
	}
}

func TestEffectsOfALargeFileStayShort(t *testing.T) {
	t.Parallel()
	var config strings.Builder
	for port := 1000; port < 2000; port++ {
		server := fmt.Sprintf("10.114.0.%d:%d", 2+48*(port%2), port)
		config.WriteString(listenSection(fmt.Sprint("s", port), "tcp", fmt.Sprint("198.51.100.100:", port), server))
	}
	if got := configured(common + config.String()).Propose(newFloatingHost(false)).DescribeEffects(); len(got) > 2000 {
		t.Errorf("%d characters:\n%s", len(got), got)
	}
}

// TestBridgeLeavesAServerItsPort also covers the lines for the other balancers, to which the file may be copied.
func TestBridgeLeavesAServerItsPort(t *testing.T) {
	t.Parallel()
	h, balancers := newFloatingHost(false), privateAddresses(2, 3)
	for server, want := range map[string]struct {
		binds     string
		unbridged []uint16
	}{
		"10.114.0.2:3306":  {"", []uint16{3306}},
		"10.114.0.3:3306":  {"10.114.0.2:3306", nil},
		"10.114.0.50:3306": {"10.114.0.2:3306 10.114.0.3:3306", nil},
	} {
		p := configured(common+listenSection("database", "tcp", "198.51.100.101:3306", server)).ProposeBridge(h, balancers)
		after := configured(p.renderFile())
		state, _ := after.JudgeBridge(h, balancers)
		unbridged := after.ListUnbridgedPorts(h)
		if listAddedBinds(p) != want.binds || state.LacksBind || !slices.Equal(unbridged, want.unbridged) {
			t.Errorf("server %s: %+v, unbridged %v, after\n%s", server, state, unbridged, p)
		}
	}
}

// TestRunningProgramKeepsItsPort has a program that no server line names, and that stops after the first run.
func TestRunningProgramKeepsItsPort(t *testing.T) {
	t.Parallel()
	s := start(t, www)
	other, err := net.Listen("tcp", net.JoinHostPort(s.host.Private.String(), s.port))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	p := s.Propose(s.host)
	if strings.Contains(listAddedBinds(p), other.Addr().String()) || !strings.Contains(p.DescribeEffects(), "another program") {
		t.Errorf("got:\n%s%s", describe(p), p.DescribeEffects())
	}
	if err := s.Apply(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	other.Close()
	if again := configured(string(s.file(t, "haproxy.cfg"))).Propose(s.host); len(again.Added) > 0 {
		t.Errorf("while the program is stopped, a second run adds:\n%s", again)
	}
}
