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
	"github.com/buoy-lb/buoy/internal/limits"
)

var (
	clusterNamePattern = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)
	// NodeID matches a node.id, which becomes part of a raft.ServerID, a file name and a DNS label (at most 63 bytes) in a
	// certificate, each with a suffix.
	NodeID = regexp.MustCompile(`^[A-Za-z0-9-]{1,48}$`)
)

const (
	clusterAllowed = "1 to 32 of the characters a-z, 0-9 and -"
	nodeIDAllowed  = "1 to 48 letters, digits and -"
	minRemoveAfter = 10 * time.Minute
)

// parseForHost is [Parse] for a machine with the given host name.
func parseForHost(name string, data []byte, host string) (*Config, error) {
	if err := rejectKeepalivedConf(data); err != nil {
		return nil, &Error{File: name, Err: err}
	}
	d := &document{name: name, host: host}
	var c *Config
	if top := d.parseYAML(data); top != nil {
		c = d.newSection("", top, findPosition(top)).readConfig()
		d.validateKeys()
	}
	if err := d.buildError(); err != nil {
		return nil, err
	}
	c.Warnings, c.Source = d.warnings, string(data)
	return c, nil
}

// readConfig reads the top-level keys. It reads the node early, because other requirements depend on the node's role.
func (s *section) readConfig() *Config {
	c := &Config{Cluster: s.readString("cluster", "", clusterAllowed, clusterNamePattern.MatchString)}
	s.requireKey("cluster", clusterAllowed)
	c.Node = s.readNode()
	s.readPeers(c)
	c.RemoveAfter = s.readDuration("remove_after", 0, 0, 30*24*time.Hour)
	if c.RemoveAfter > 0 && c.RemoveAfter < minRemoveAfter {
		s.rejectValue("remove_after", "0s for never, or 10m..720h: a machine needs time to start again")
	}
	c.Outside = s.readBool("outside", true)
	c.Pair = s.readBool("pair", false)
	c.SecretFile, c.TLS = s.readAuthentication()
	c.Socket = s.readSocketPath("socket", DefaultSocket)
	c.HTTP = s.readHTTPAddress(c.Node)
	s.readPriorityAndPreemption(c)
	c.Timing = s.readTiming()
	c.FloatingIPs = s.readFloatingIPs()
	c.Spread = s.readBool("spread", false)
	c.Provider = s.readProvider(c)
	s.validateFloatingIPs(c)
	c.Checks = s.readChecks(c.Node.Role == RoleWitness)
	c.RestartGrace = s.readRestartGrace(c)
	c.Ports = s.readPorts(c.Checks)
	c.FindsPorts = !s.hasValue("ports")
	c.Bridge = s.readBridge()
	c.Hooks = s.readHooks()
	c.Alerts = s.readAlerts()
	c.Log = s.readLog()
	if c.Node.Role != RoleWitness {
		s.requireKey("floating_ips", "the addresses to keep on a healthy balancer, such as [203.0.113.10]")
		s.requireKey("provider", "one of "+strings.Join(listProviderNames(), ", "))
	}
	s.warnAboutUselessPair(c)
	s.warnAboutPlaceholders(c)
	return c
}

// readAuthentication reads how members authenticate: with a shared secret, or with certificates of the operator's own PKI.
func (s *section) readAuthentication() (secretFile string, own *TLS) {
	secretFile = s.readCredentialPath("secret_file", "secret")
	t := s.readSection("tls")
	own = &TLS{
		CertFile: t.readCredentialPath("cert_file", "cert.pem"),
		KeyFile:  t.readCredentialPath("key_file", "key.pem"),
		CAFile:   t.readCredentialPath("ca_file", "ca.pem"),
	}
	if len(t.entries) == 0 {
		return secretFile, nil
	}
	t.requireKey("cert_file", "this node's certificate, in PEM")
	t.requireKey("key_file", "the key of cert_file, in PEM, mode 0600")
	t.requireKey("ca_file", "the CA certificates for those of the members, in PEM")
	if s.hasValue("secret_file") {
		s.addProblem(s.findKeyPosition("tls"), "tls: secret_file is given on line %d, and only one of them is allowed; remove the other",
			s.findKeyPosition("secret_file").Line)
	}
	return "", own
}

func (s *section) readNode() Node {
	n := s.readSection("node")
	node := Node{
		ID:                n.readNodeID(),
		Listen:            n.readAddrPort("listen", DefaultPort),
		Role:              n.readOneOf("role", RoleBalancer, RoleBalancer, RoleWitness),
		DataDir:           n.readString("data_dir", "/var/lib/buoy", "an absolute path, such as /var/lib/buoy", path.IsAbs),
		AllowPublicListen: n.readBool("allow_public_listen", false),
	}
	n.requireKey("listen", "the private address that the other members reach, such as 10.114.0.2")
	node.Advertise = n.readAddrPort("advertise", cmp.Or(node.Listen.Port(), DefaultPort))
	n.validateNodeAddresses(&node)
	return node
}

// readNodeID reads node.id, which defaults to the first label of the host's name.
func (s *section) readNodeID() string {
	id := s.readString("id", "", nodeIDAllowed, NodeID.MatchString)
	if s.hasValue("id") {
		return id
	}
	id, _, _ = strings.Cut(s.host, ".")
	if id == "localhost" {
		s.addWarning(s.findKeyPosition("id"), "give each member a name of its own", "%s: by default this host's name, which is localhost", s.qualifyKey("id"))
	}
	if !NodeID.MatchString(id) {
		s.addProblem(s.findKeyPosition("id"), "%s: missing, and this host's name %q cannot replace it; required: %s", s.qualifyKey("id"), id, nodeIDAllowed)
	}
	return id
}

// validateNodeAddresses requires an address that other members can reach, on a private network unless allow_public_listen
// is set. Without the key advertise, it sets n.Advertise to n.Listen.
func (s *section) validateNodeAddresses(n *Node) {
	key := "advertise"
	if !s.hasValue(key) {
		n.Advertise, key = n.Listen, "listen"
	}
	if a := n.Advertise.Addr(); a.IsUnspecified() || a.IsMulticast() {
		s.rejectValue(key, "one address that the other members reach, such as 10.114.0.2; to listen on all, set advertise to that one, and allow_public_listen: true")
		return
	}
	requirePrivate := func(key string, addr netip.Addr) {
		if addr.IsValid() && s.hasValue(key) && !IsPrivate(addr) && !n.AllowPublicListen {
			s.rejectValue(key, "a private, loopback, link-local or 100.64.0.0/10 address: members should use a private network; allow_public_listen: true permits others")
		}
	}
	requirePrivate("listen", n.Listen.Addr())
	requirePrivate("advertise", n.Advertise.Addr())
}

// carrierNAT is the range of RFC 6598, which overlay networks use.
var carrierNAT = netip.MustParsePrefix("100.64.0.0/10")

// IsPrivate reports whether members may use the address a without allow_public_listen.
func IsPrivate(a netip.Addr) bool {
	return a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast() || carrierNAT.Contains(a)
}

// readPeers reads peers and bootstrap_expect, with which nodes form a cluster without an operator. bootstrap_expect must
// count all of these nodes, or two clusters could form.
func (s *section) readPeers(c *Config) {
	problems := len(s.problems)
	c.Peers = readList(s, "peers", func(n ast.Node) (netip.AddrPort, string) {
		text, ok := asString(n)
		peer, err := parseAddrPort(text, DefaultPort)
		if !ok || err != nil || peer.Addr().IsUnspecified() || peer.Addr().IsMulticast() {
			return peer, "a member's IP address with an optional port, such as 10.114.0.3"
		}
		return peer, ""
	})
	c.BootstrapExpect = s.readInt("bootstrap_expect", 0, 0, limits.MaxMembers)
	all := append(slices.Clone(c.Peers), c.Node.Advertise)
	slices.SortFunc(all, netip.AddrPort.Compare)
	if n := len(slices.Compact(all)); c.BootstrapExpect > 0 && n != c.BootstrapExpect && len(s.problems) == problems {
		s.addProblem(s.findKeyPosition("bootstrap_expect"), "bootstrap_expect: found %d, but peers and this node are %d: a cluster forms when all of them are there", c.BootstrapExpect, n)
	}
}

// readHTTPAddress reads the address of the read-only HTTP listener. It returns "" if the listener is off.
func (s *section) readHTTPAddress(n Node) string {
	def := netip.MustParseAddrPort("127.0.0.1:7401")
	ap := readValue(s, "http", def, func(n ast.Node) (netip.AddrPort, string) {
		text, _ := asString(n)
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
		s.addProblem(s.findKeyPosition("http"), "http: %s is node.listen already; give it a port of its own", ap)
	case !ap.Addr().IsLoopback():
		s.addWarning(s.findKeyPosition("http"), "", "http: %s is not a loopback address, and the status page has no authentication: everyone who reaches it can read it", ap)
	}
	return ap.String()
}

func (s *section) readPriorityAndPreemption(c *Config) {
	c.Priority = s.readInt("priority", 100, 1, 255, " (255 = the owner of the address)")
	s.priority = c.Priority
	c.Preempt = s.readBool("preempt", true)
	c.PreemptDelay = s.readDuration("preempt_delay", 0, 0, 1000*time.Second)
	switch {
	case c.Priority == 255 && !c.Preempt:
		s.addWarning(s.findKeyPosition("preempt"), "", "preempt: false has no effect with priority 255: the owner preempts (RFC 9568, section 6.1), unless it is damped after repeated faults")
	case c.Priority == 255 && c.PreemptDelay > 0:
		s.addWarning(s.findKeyPosition("preempt_delay"), "", "preempt_delay has no effect with priority 255: the owner takes over at once")
	case !c.Preempt && c.PreemptDelay > 0:
		s.addWarning(s.findKeyPosition("preempt_delay"), "", "preempt_delay has no effect with preempt: false")
	}
}

// AdviceOnActiveActive says how to migrate from a keepalived that prefers a different balancer for each address, if the
// provider keeps all addresses on one machine.
const AdviceOnActiveActive = "prefer the same balancer in every instance, with the same priority and preemption, " +
	"reload keepalived, check that this balancer has all addresses, and migrate as usual: " +
	"/usr/share/doc/buoy/docs/from-keepalived.md#active-active"

// validateFloatingIPs requires that the provider can keep the addresses on one machine or, with spread, share them among
// the balancers.
func (s *section) validateFloatingIPs(c *Config) {
	v4 := len(slices.DeleteFunc(slices.Clone(c.FloatingIPs), netip.Addr.Is6))
	v6 := len(c.FloatingIPs) - v4
	switch cloud := clouds.Of(c.Provider.Kind); {
	case len(c.FloatingIPs) > limits.MaxFloatingIPs:
		s.addProblem(s.findKeyPosition("floating_ips"), "floating_ips: %s", DescribeTooManyIPs(len(c.FloatingIPs)))
	case cloud.OnlyIPv4 && v6 > 0:
		s.addProblem(findPosition(s.entries["floating_ips"].value), "floating_ips: found an IPv6 address; allowed with provider %s: only IPv4; remove it", cloud.Name)
	case !c.Spread && cloud.MaxPerInstance == 1 && max(v4, v6) > 1:
		s.addProblem(findPosition(s.entries["floating_ips"].value), "floating_ips: found %d IPv4 and %d IPv6 addresses; allowed with provider %s: at most one of each, since %s cannot hold two; to share more among the balancers, set spread: true", v4, v6, cloud.Name, cloud.NounWithArticle())
	case !c.Spread:
		return // The remaining rules concern spread.
	case c.Provider.Layer2 != nil:
		s.addProblem(s.findKeyPosition("spread"), "spread: found true; allowed with provider layer2: false, "+
			"since the leader holds all addresses there; remove it, so that one cluster has all addresses. "+
			"If keepalived prefers a different balancer for each address, %s. "+
			"Or give each address a cluster of its own", AdviceOnActiveActive)
	case c.Provider.Command != nil:
		s.addProblem(s.findKeyPosition("spread"), "spread: found true; allowed with provider command: false, "+
			"since the leader holds all addresses there; remove it, or give each address a cluster of its own")
	case len(c.FloatingIPs) == 1:
		s.addWarning(s.findKeyPosition("spread"), "", "spread has no effect with one address in floating_ips")
	}
}

// DescribeTooManyIPs returns the error's text for count floating IPs, if that is more than a cluster may have.
func DescribeTooManyIPs(count int) string {
	return fmt.Sprintf("found %d addresses; allowed: at most %d; give the others a cluster of their own",
		count, limits.MaxFloatingIPs)
}

func (s *section) readFloatingIPs() []netip.Addr {
	lines := map[netip.Addr]int{}
	return readList(s, "floating_ips", func(n ast.Node) (netip.Addr, string) {
		text, ok := asString(n)
		ip, err := netip.ParseAddr(text)
		ip = ip.Unmap()
		if !ok || err != nil || ip.Zone() != "" || ip.IsUnspecified() || ip.IsMulticast() {
			return ip, "an IP address such as 203.0.113.10, without prefix length, brackets or port"
		}
		if first, twice := lines[ip]; twice {
			return ip, fmt.Sprintf("each address once; this one is on line %d already", first)
		}
		lines[ip] = findPosition(n).Line
		return ip, ""
	})
}

// defaultHeartbeat tolerates the pauses and lost packets of rented machines.
const defaultHeartbeat = 900 * time.Millisecond

// timingPresets holds the timers that the key timing can select by name.
var timingPresets = map[string]Timing{
	"lan": {Heartbeat: 300 * time.Millisecond, Election: 300 * time.Millisecond, Lease: 150 * time.Millisecond},
	"wan": {Heartbeat: time.Second, Election: time.Second, Lease: 500 * time.Millisecond},
}

// readTiming reads the key timing, which is the name of a preset or a mapping of timers.
func (s *section) readTiming() Timing {
	switch s.readValueNode("timing").(type) {
	case nil:
		return Timing{Heartbeat: defaultHeartbeat, Election: defaultHeartbeat, Lease: defaultHeartbeat / 2}
	case *ast.MappingNode:
		return s.readSection("timing").readCustomTiming()
	}
	return timingPresets[s.readString("timing", "lan", "lan, wan, or {heartbeat: , election: , lease: }", func(name string) bool {
		return timingPresets[name].Heartbeat > 0
	})]
}

// readCustomTiming reads a mapping of timers. doc.go gives the reasons for their limits.
func (s *section) readCustomTiming() Timing {
	const maxTimeout = 10 * time.Second
	minHeartbeat := 150 * time.Millisecond
	if s.readBool("allow_unsafe", false) {
		minHeartbeat = 10 * time.Millisecond
	}
	heartbeat := s.readDuration("heartbeat", timingPresets["lan"].Heartbeat, minHeartbeat, maxTimeout, " (from 10ms with allow_unsafe: true)")
	s.requireKey("heartbeat", "a duration; or use timing: lan or timing: wan")
	return Timing{
		Heartbeat: heartbeat,
		Election:  s.readDuration("election", heartbeat, heartbeat, maxTimeout, " (not under heartbeat)"),
		Lease:     s.readDuration("lease", heartbeat/2, max(heartbeat*2/5, 5*time.Millisecond), heartbeat/2, " (0.4 to 0.5 of heartbeat)"),
	}
}

func (s *section) readLog() Log {
	l := s.readSection("log")
	return Log{
		Level:  l.readOneOf("level", "info", "trace", "debug", "info", "warn", "error"),
		Format: l.readOneOf("format", "text", "text", "json"),
	}
}
