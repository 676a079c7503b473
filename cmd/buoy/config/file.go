package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"

	"github.com/buoy-lb/buoy/assigner/clouds"
)

var (
	clusterName = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
	// NodeID matches a node.id, which becomes part of a raft.ServerID, a file name and a DNS label (at most 63 bytes) in a
	// certificate, each with a suffix.
	NodeID = regexp.MustCompile(`^[A-Za-z0-9-]{1,48}$`)
)

const (
	clusterAllowed  = "1 to 32 of the characters a-z, 0-9 and -"
	nodeIDAllowed   = "1 to 48 letters, digits and -"
	maxMembers      = 9 // like in package cluster
	shortestAbsence = 10 * time.Minute
)

func parse(name string, data []byte, host string) (*Config, error) {
	if err := notKeepalived(data); err != nil {
		return nil, &Error{File: name, Err: err}
	}
	d := &document{name: name, host: host}
	var c *Config
	if top := d.mapping(data); top != nil {
		c = d.section("", top, at(top)).config()
		d.finish()
	}
	if err := d.err(); err != nil {
		return nil, err
	}
	c.Warnings, c.Source = d.warnings, string(data)
	return c, nil
}

// config reads the top level. The node comes first, because other requirements depend on its role.
func (s *section) config() *Config {
	c := &Config{Cluster: s.text("cluster", "", clusterAllowed, clusterName.MatchString)}
	s.require("cluster", clusterAllowed)
	c.Node = s.node()
	s.peers(c)
	c.RemoveAfter = s.duration("remove_after", 0, 0, 30*24*time.Hour)
	if c.RemoveAfter > 0 && c.RemoveAfter < shortestAbsence {
		s.wrong("remove_after", "0s for never, or 10m..720h: a machine needs time to start again")
	}
	c.Outside = s.boolean("outside", true)
	c.SecretFile, c.TLS = s.authentication()
	c.Socket = s.socket("socket", DefaultSocket)
	c.HTTP = s.http(c.Node)
	s.priorities(c)
	c.Timing = s.timing()
	c.FloatingIPs, c.Spread = s.floatingIPs(), s.boolean("spread", false)
	c.Provider = s.provider(c)
	s.checkFloatingIPs(c)
	c.Checks = s.checks(c.Node.Role == RoleWitness)
	c.RestartGrace, c.Ports = s.restartGrace(c), s.ports(c.Checks)
	c.Bridge = s.bridge()
	c.Hooks = s.hooks()
	c.Alerts = s.alerts()
	c.Log = s.log()
	if c.Node.Role != RoleWitness {
		s.require("floating_ips", "the addresses to keep on a healthy balancer, such as [203.0.113.10]")
		s.require("provider", "one of "+strings.Join(providers(), ", "))
	}
	s.placeholders(c)
	return c
}

// authentication reads how members authenticate: with a shared secret, or with certificates of the operator's own PKI.
func (s *section) authentication() (secretFile string, own *TLS) {
	secretFile = s.credential("secret_file", "secret")
	t := s.child("tls")
	own = &TLS{
		CertFile: t.credential("cert_file", "cert.pem"),
		KeyFile:  t.credential("key_file", "key.pem"),
		CAFile:   t.credential("ca_file", "ca.pem"),
	}
	if len(t.entries) == 0 {
		return secretFile, nil
	}
	t.require("cert_file", "this node's certificate, in PEM")
	t.require("key_file", "the key of cert_file, in PEM, mode 0600")
	t.require("ca_file", "the CA certificates for those of the members, in PEM")
	if s.has("secret_file") {
		s.fail(s.at("tls"), "tls: secret_file is given on line %d, and only one of them is allowed; remove the other",
			s.at("secret_file").Line)
	}
	return "", own
}

func (s *section) node() Node {
	n := s.child("node")
	node := Node{
		ID:                n.id(),
		Listen:            n.addrPort("listen", DefaultPort),
		Role:              n.oneOf("role", RoleBalancer, RoleBalancer, RoleWitness),
		DataDir:           n.text("data_dir", "/var/lib/buoy", "an absolute path, such as /var/lib/buoy", path.IsAbs),
		AllowPublicListen: n.boolean("allow_public_listen", false),
	}
	n.require("listen", "the private address that the other members reach, such as 10.114.0.2")
	node.Advertise = n.addrPort("advertise", cmp.Or(node.Listen.Port(), DefaultPort))
	n.checkAddresses(&node)
	return node
}

func (s *section) id() string {
	if id := s.text("id", "", nodeIDAllowed, NodeID.MatchString); s.has("id") {
		return id
	}
	id, _, _ := strings.Cut(s.host, ".")
	if id == "localhost" {
		s.warn(s.at("id"), "give each member a name of its own", "%s: by default this host's name, which is localhost", s.name("id"))
	}
	if !NodeID.MatchString(id) {
		s.fail(s.at("id"), "%s: missing, and this host's name %q cannot replace it; required: %s", s.name("id"), id, nodeIDAllowed)
	}
	return id
}

// checkAddresses checks that other members can reach this one, on a private network unless allow_public_listen is set.
func (s *section) checkAddresses(n *Node) {
	key := "advertise"
	if !s.has(key) {
		n.Advertise, key = n.Listen, "listen"
	}
	if a := n.Advertise.Addr(); a.IsUnspecified() || a.IsMulticast() {
		s.wrong(key, "one address that the other members reach, such as 10.114.0.2; to listen on all, set advertise to that one, and allow_public_listen: true")
		return
	}
	private := func(key string, addr netip.Addr) {
		if addr.IsValid() && s.has(key) && !IsPrivate(addr) && !n.AllowPublicListen {
			s.wrong(key, "a private, loopback, link-local or 100.64.0.0/10 address: members should use a private network; allow_public_listen: true permits others")
		}
	}
	private("listen", n.Listen.Addr())
	private("advertise", n.Advertise.Addr())
}

// carrierNAT is the range of RFC 6598, which overlay networks use.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// IsPrivate reports whether members may use the address a without allow_public_listen.
func IsPrivate(a netip.Addr) bool {
	return a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast() || carrierNAT.Contains(a)
}

// peers reads the nodes that form a cluster without an operator. All of them are needed, or two clusters could form.
func (s *section) peers(c *Config) {
	problems := len(s.problems)
	c.Peers = elements(s, "peers", func(n ast.Node) (netip.AddrPort, string) {
		text, ok := textOf(n)
		peer, err := parseAddrPort(text, DefaultPort)
		if !ok || err != nil || peer.Addr().IsUnspecified() || peer.Addr().IsMulticast() {
			return peer, "a member's IP address with an optional port, such as 10.114.0.3"
		}
		return peer, ""
	})
	c.BootstrapExpect = s.integer("bootstrap_expect", 0, 0, maxMembers)
	all := append(slices.Clone(c.Peers), c.Node.Advertise)
	slices.SortFunc(all, netip.AddrPort.Compare)
	if n := len(slices.Compact(all)); c.BootstrapExpect > 0 && n != c.BootstrapExpect && len(s.problems) == problems {
		s.fail(s.at("bootstrap_expect"), "bootstrap_expect: found %d, but peers and this node are %d: a cluster forms when all of them are there", c.BootstrapExpect, n)
	}
}

func (s *section) http(n Node) string {
	def := netip.MustParseAddrPort("127.0.0.1:7401")
	ap := value(s, "http", def, func(n ast.Node) (netip.AddrPort, string) {
		text, _ := textOf(n)
		ap, err := parseAddrPort(text, def.Port())
		if err != nil && text != "off" {
			return ap, "an IP address and port such as " + def.String() + ", or off"
		}
		return ap, ""
	})
	switch {
	case !ap.IsValid():
		return ""
	case ap == n.Listen:
		s.fail(s.at("http"), "http: %s is node.listen already; give it a port of its own", ap)
	case !ap.Addr().IsLoopback():
		s.warn(s.at("http"), "", "http: %s is not a loopback address, and the status page has no authentication: everyone who reaches it can read it", ap)
	}
	return ap.String()
}

func (s *section) priorities(c *Config) {
	c.Priority = s.integer("priority", 100, 1, 255, " (255 = the owner of the address)")
	s.priority = c.Priority
	c.Preempt = s.boolean("preempt", true)
	c.PreemptDelay = s.duration("preempt_delay", 0, 0, 1000*time.Second)
	switch {
	case c.Priority == 255 && !c.Preempt:
		s.warn(s.at("preempt"), "", "preempt: false has no effect with priority 255: the owner always takes over (RFC 9568, section 6.1)")
	case c.Priority == 255 && c.PreemptDelay > 0:
		s.warn(s.at("preempt_delay"), "", "preempt_delay has no effect with priority 255: the owner takes over at once")
	case !c.Preempt && c.PreemptDelay > 0:
		s.warn(s.at("preempt_delay"), "", "preempt_delay has no effect with preempt: false")
	}
}

// checkFloatingIPs checks that the provider can hold the addresses together, or share them among the balancers.
func (s *section) checkFloatingIPs(c *Config) {
	v4 := len(slices.DeleteFunc(slices.Clone(c.FloatingIPs), netip.Addr.Is6))
	v6 := len(c.FloatingIPs) - v4
	switch cloud := clouds.Of(c.Provider.Kind); {
	case !c.Spread && cloud.MaxPerInstance == 1 && max(v4, v6) > 1:
		s.fail(at(s.entries["floating_ips"].value), "floating_ips: found %d IPv4 and %d IPv6 addresses; allowed with provider %s: at most one of each, since a %s cannot hold two; to share more among the balancers, set spread: true", v4, v6, cloud.Name, cloud.Noun)
	case !c.Spread:
	case c.Provider.Command != nil || c.Provider.Layer2 != nil:
		s.fail(s.at("spread"), "spread: found true; allowed with provider %s: false, since the leader holds all addresses there; remove it, or give each address a cluster of its own", c.Provider.Kind)
	case len(c.FloatingIPs) == 1:
		s.warn(s.at("spread"), "", "spread has no effect with one address in floating_ips")
	}
}

func (s *section) floatingIPs() []netip.Addr {
	lines := map[netip.Addr]int{}
	return elements(s, "floating_ips", func(n ast.Node) (netip.Addr, string) {
		text, ok := textOf(n)
		ip, err := netip.ParseAddr(text)
		ip = ip.Unmap()
		if !ok || err != nil || ip.Zone() != "" || ip.IsUnspecified() || ip.IsMulticast() {
			return ip, "an IP address such as 203.0.113.10, without prefix length, brackets or port"
		}
		if first, twice := lines[ip]; twice {
			return ip, fmt.Sprintf("each address once; this one is on line %d already", first)
		}
		lines[ip] = at(n).Line
		return ip, ""
	})
}

// timings are the ready-made timers.
var timings = map[string]Timing{
	"lan": {Heartbeat: 300 * time.Millisecond, Election: 300 * time.Millisecond, Lease: 150 * time.Millisecond},
	"wan": {Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond},
}

func (s *section) timing() Timing {
	if _, mapping := s.get("timing").(*ast.MappingNode); mapping {
		return s.child("timing").timers()
	}
	return timings[s.text("timing", "lan", "lan, wan, or {heartbeat: , election: , lease: }", func(name string) bool {
		return timings[name].Heartbeat > 0
	})]
}

// timers reads custom timers. doc.go has the reasons for their limits.
func (s *section) timers() Timing {
	const longest = 10 * time.Second
	shortest := 150 * time.Millisecond
	if s.boolean("allow_unsafe", false) {
		shortest = 10 * time.Millisecond
	}
	heartbeat := s.duration("heartbeat", timings["lan"].Heartbeat, shortest, longest, " (from 10ms with allow_unsafe: true)")
	s.require("heartbeat", "a duration; or use timing: lan or timing: wan")
	return Timing{
		Heartbeat: heartbeat,
		Election:  s.duration("election", heartbeat, heartbeat, longest, " (not under heartbeat)"),
		Lease:     s.duration("lease", heartbeat/2, max(heartbeat*2/5, 5*time.Millisecond), heartbeat/2, " (0.4 to 0.5 of heartbeat)"),
	}
}

func (s *section) log() Log {
	l := s.child("log")
	return Log{
		Level:  l.oneOf("level", "info", "trace", "debug", "info", "warn", "error"),
		Format: l.oneOf("format", "text", "text", "json"),
	}
}
