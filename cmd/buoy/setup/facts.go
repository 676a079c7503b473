package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/vrrp"
)

// machineFacts is what setup finds out about this machine.
type machineFacts struct {
	cloud   clouds.Cloud // the zero Cloud if the machine is in no known cloud
	place   assigner.Place
	inCloud bool // whether a metadata service answers, even of a cloud that buoy does not know
	name    string
	private netip.Addr
	haproxy *haproxycfg.Running // nil on a witness
	config  *config.Config      // of buoy.yaml, or of the plan that writes that file; nil until there is either
	status  *view.Status        // of the daemon; nil if it does not run

	keepalived *vrrp.Keepalived // nil if none runs
	inherited  []netip.Addr     // the addresses that the cluster which this machine joins has taken over from keepalived
	template   config.Template  // what the operator has added, if buoy.yaml is still the package's template
}

func (m *machineFacts) isMember() bool { return m.status != nil && len(m.status.Members) > 0 }

// gatherFacts returns the facts about this machine. It prompts only for a name or a private address that it cannot find. An
// error says which prerequisite is missing.
func (s *Setup) gatherFacts(ctx context.Context) (*machineFacts, error) {
	m := &machineFacts{}
	var err error
	s.daemonUID, err = s.Machine.findDaemonUID(s.Print)
	if err != nil {
		return nil, err
	}
	m.config, m.template, err = readConfig(s.Config)
	if err != nil {
		return nil, err
	}
	if err := s.refuseCopy(ctx, m.config); err != nil {
		return nil, err
	}
	if status, err := s.Client().Status(ctx); err == nil {
		m.status = &status
	} else if s.Socket != "" && !s.Machine.unitMentions(ctx, s.Socket) {
		return nil, remedy.Add(fmt.Errorf("no daemon answers at %s, and buoy.service would not listen there", s.Socket),
			"leave out --socket and BUOY_SOCKET, or set socket in %s", s.Config)
	}
	s.code, err = s.readSecret(s.CodeFile)
	if err != nil && m.config == nil { // A machine with a configuration may not need the code, whose file may be gone by now.
		return nil, fmt.Errorf("--code-file: %w", err)
	}
	s.Witness = s.Witness || m.template.FindText("node.role") == config.RoleWitness
	m.keepalived = s.findKeepalived(ctx)
	if m.config != nil {
		m.name = m.config.Node.ID
		m.private = m.config.Node.Advertise.Addr()
		m.cloud = clouds.Of(m.config.Provider.Kind)
		return m, s.findHAProxy(m)
	}
	if m.isMember() {
		return nil, s.explainLostConfig(*m.status)
	}
	if err := s.checkKeepalivedConf(m); err != nil {
		return nil, err
	}
	stopNotice := s.printIfSlow("looking for the metadata service of a cloud")
	m.cloud, m.place, m.inCloud = s.Machine.findCloud(ctx)
	stopNotice()
	m.name, err = s.findName(ctx, m)
	if err != nil {
		return nil, err
	}
	m.private, err = s.findPrivateAddr(ctx, m)
	if err != nil {
		return nil, err
	}
	if m.status == nil {
		if err := s.Machine.checkListen(ctx, netip.AddrPortFrom(m.private, config.DefaultPort).String()); err != nil {
			return nil, err
		}
	}
	s.printMachine(m)
	if err := s.findHAProxy(m); err != nil {
		return nil, err
	}
	if m.haproxy != nil {
		ports, omitted := m.haproxy.ListProposedPorts(s.newHAProxyHost(m, &config.Config{}, nil))
		if len(ports) == 0 {
			return nil, errNoSite
		}
		s.printServedPorts(ports, omitted)
	}
	return m, nil
}

// refuseCopy returns an error if this machine seems to be a copy of a member. c may be nil.
func (s *Setup) refuseCopy(ctx context.Context, c *config.Config) error {
	if c == nil {
		return nil
	}
	defer s.printIfSlow("looking for %s at %s", c.Node.ID, c.Node.Listen)()
	return hostcheck.CheckForCopy(ctx, c, s.Config)
}

// errNoSite means that haproxy.cfg has no frontend that serves clients.
var errNoSite = remedy.Add(errors.New("HAProxy serves no clients yet: haproxy.cfg has no frontend with a backend; nothing was changed"),
	"add your site to it, then try again")

// readConfig returns the configuration at path, or nil if the file is missing. If the file is still the package's
// template, it returns the operator's additions instead.
func readConfig(path string) (c *config.Config, template config.Template, err error) {
	text, err := textfile.Read(path, textfile.MaxConfig)
	switch {
	case errors.Is(err, os.ErrNotExist):
		err = nil
	case err == nil && config.IsTemplate(text):
		template, err = config.ReadTemplate(path, text)
	default:
		c, err = config.Load(path)
	}
	return c, template, err
}

// printMachine prints the machine's name, its place in the cloud and its private address.
func (s *Setup) printMachine(m *machineFacts) {
	where := fmt.Sprintf("This is %s", m.name)
	if m.cloud.Name != "" {
		where = fmt.Sprintf("This is %s %s (%s) in %s", m.cloud.Noun, m.place.Instance, m.name, m.place.Region)
	}
	s.printText("%s. Its private address is %s.", where, m.private)
}

// findHAProxy sets m.haproxy to the running HAProxy. Without HAProxy, the machine can only be a witness.
func (s *Setup) findHAProxy(m *machineFacts) (err error) {
	if s.Witness || (m.config != nil && !usesHAProxy(m.config)) {
		return nil
	}
	m.haproxy, err = s.Machine.findHAProxy()
	switch {
	case err == nil:
		s.haproxyFile = m.haproxy.Path
		return nil
	case m.isMember(): // The doctor says what is wrong, and setup may repair it.
		return nil
	case errors.Is(err, errStopped):
		s.printText("HAProxy is installed, but not running. Start it, then try again. If it does not\nstart, its journal says why:\n\n" +
			"    sudo systemctl start haproxy\n    sudo journalctl -u haproxy\n")
		return errNothingChanged
	case !errors.Is(err, haproxycfg.ErrNone):
		return remedy.Add(err, "write the files by hand: /usr/share/doc/buoy/docs/by-hand.md")
	case m.config != nil && s.Join == "":
		return errNoHAProxy
	}
	s.printText("HAProxy is not installed, so this machine can only be a witness: it counts for the quorum, but serves no clients.")
	return nil
}

// errNoHAProxy means that a machine without HAProxy was to create a cluster.
var errNoHAProxy = remedy.Add(errors.New("HAProxy is not installed, and the first member must be a balancer; nothing was changed"),
	`install it with "apt install haproxy", and add your site; for nginx, Traefik and Envoy: /usr/share/doc/buoy/docs/other-balancers.md`)

func usesHAProxy(c *config.Config) bool {
	return slices.ContainsFunc(c.Checks, func(c config.Check) bool { return c.HAProxy != nil })
}

// findName returns the name of this machine in the cluster.
func (s *Setup) findName(ctx context.Context, m *machineFacts) (name string, err error) {
	host, _ := os.Hostname()
	for _, full := range []string{s.Name, m.template.FindText("node.id"), m.place.Name, host} {
		name, _, _ = strings.Cut(full, ".")
		if config.NodeID.MatchString(name) && name != "localhost" {
			return name, nil
		}
		if full != "" && full == s.Name {
			return "", fmt.Errorf("--name %s: want 1 to 48 letters, digits and -, and not localhost", full)
		}
	}
	for err == nil && (!config.NodeID.MatchString(name) || name == "localhost") {
		name, err = s.Terminal.Line(ctx, "Name of this machine (letters, digits and -): ", "--name")
	}
	return name, err
}

// findPrivateAddr returns the address at which the other members reach this machine.
func (s *Setup) findPrivateAddr(ctx context.Context, m *machineFacts) (netip.Addr, error) {
	if s.Listen.IsUnspecified() || s.Listen.IsLoopback() {
		return netip.Addr{}, fmt.Errorf("--listen %s: other machines cannot reach this one there; name its private address", s.Listen)
	}
	if s.Listen.IsValid() {
		return s.Listen, nil
	}
	if m.cloud.Name != "" {
		if !m.place.Private.IsValid() {
			return netip.Addr{}, remedy.Add(fmt.Errorf("this %s has no private address, and members need one", m.cloud.Noun),
				"put it into a private network (VPC), then try again")
		}
		return m.place.Private, nil
	}
	own, err := network.Addresses()
	if err != nil {
		return netip.Addr{}, err
	}
	private := filterPrivateAddrs(own, findKeepalivedAddresses(m))
	if len(private) == 0 {
		return netip.Addr{}, remedy.Add(errors.New("this machine has no private address, and members need one"), "set one with --listen")
	}
	i, err := s.promptForChoice(ctx, "Which address should the other members use to reach this machine?", private, "--listen")
	if err != nil {
		return netip.Addr{}, err
	}
	return netip.ParseAddr(private[i])
}

// filterPrivateAddrs returns the machine's private IPv4 addresses or, if there are none, its private IPv6 addresses. It
// leaves out the addresses in moving, which keepalived moves between machines.
func filterPrivateAddrs(own []netip.Prefix, moving []netip.Addr) []string {
	var v4, v6 []string
	for _, p := range own {
		switch a := p.Addr(); {
		case !a.IsPrivate() || slices.Contains(moving, a):
			continue
		case a.Is4():
			v4 = append(v4, a.String())
		default:
			v6 = append(v6, a.String())
		}
	}
	if v4 == nil {
		return v6
	}
	return v4
}

// newHAProxyHost returns what package haproxycfg has to know about this machine. localAddrs are the addresses at which
// packets for the floating IPs of c arrive.
func (s *Setup) newHAProxyHost(m *machineFacts, c *config.Config, localAddrs []netip.Addr) haproxycfg.Host {
	host := hostcheck.Installation{Config: c, LocalAddrs: localAddrs}.HAProxyHost()
	host.Private, host.Ports = m.private, cmp.Or(m.config, &config.Config{}).Ports
	host.CanOpenSocket, host.SocketDir = s.Machine.canDaemonOpen, haproxycfg.FindSocketDir()
	host.Inherited = append(host.Inherited, m.inherited...)
	if m.migrates() {
		host.Inherited = slices.Concat(host.Inherited, m.keepalived.ListConfigured(), findKeepalivedAddresses(m))
	}
	return host
}
