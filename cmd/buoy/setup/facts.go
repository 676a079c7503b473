package setup

import (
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
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/view"
)

// facts is what setup finds out about this machine.
type facts struct {
	cloud   clouds.Cloud // the zero one: none
	place   assigner.Place
	inCloud bool // a metadata service answers, even if buoy does not know its cloud
	name    string
	private netip.Addr
	haproxy *haproxycfg.Running // nil on a witness
	config  *config.Config      // of buoy.yaml; nil if nobody has written it yet
	status  *view.Status        // of the daemon; nil if it does not run
}

func (m *facts) isMember() bool { return m.status != nil && len(m.status.Members) > 0 }

// look finds out what it can without a question. An error says what is missing before anything can begin.
func (s *Setup) look(ctx context.Context) (*facts, error) {
	m := &facts{}
	var err error
	if s.daemonUID, err = s.Machine.findOwner(s.Print); err != nil {
		return nil, err
	}
	if m.config, err = readConfig(s.Config); err != nil {
		return nil, err
	}
	if status, err := s.Client().Status(ctx); err == nil {
		m.status = &status
	}
	if m.config != nil {
		m.name, m.private, m.cloud = m.config.Node.ID, m.config.Node.Advertise.Addr(), clouds.Of(m.config.Provider.Kind)
		return m, s.findHAProxy(m)
	}
	if m.isMember() {
		return nil, s.explainLostConfig(*m.status)
	}
	found := s.notice("looking for the metadata service of a cloud")
	m.cloud, m.place, m.inCloud = s.Machine.findCloud(ctx)
	found()
	if m.name, err = s.findName(ctx, m); err != nil {
		return nil, err
	}
	if m.private, err = s.findPrivate(ctx, m); err != nil {
		return nil, err
	}
	if m.status == nil {
		if err := s.Machine.checkListen(ctx, netip.AddrPortFrom(m.private, config.DefaultPort).String()); err != nil {
			return nil, err
		}
	}
	s.introduce(m)
	if err := s.findHAProxy(m); err != nil {
		return nil, err
	}
	if m.haproxy != nil {
		ports := m.haproxy.Propose(s.forHAProxy(m, nil)).Ports
		if len(ports) == 0 {
			return nil, errNoSite
		}
		s.say("HAProxy serves clients on %s.", portList(ports))
	}
	return m, nil
}

// errNoSite is for a HAProxy that has nothing to serve yet.
var errNoSite = remedy.Add(errors.New("HAProxy serves no clients yet: haproxy.cfg has no frontend with a backend; nothing was changed"),
	"add your site to it, then try again")

// readConfig returns the configuration at path; nil if it is still the one of the package, or missing.
func readConfig(path string) (*config.Config, error) {
	text, err := textfile.Read(path, textfile.MaxConfig)
	if errors.Is(err, os.ErrNotExist) || err == nil && config.IsTemplate(text) {
		return nil, nil
	}
	return config.Load(path)
}

// introduce says which machine this is.
func (s *Setup) introduce(m *facts) {
	where := fmt.Sprintf("This is %s", m.name)
	if m.cloud.Name != "" {
		where = fmt.Sprintf("This is %s %s (%s) in %s", m.cloud.Noun, m.place.Instance, m.name, m.place.Region)
	}
	s.say("%s. Its private address is %s.", where, m.private)
}

// portList returns ports in words.
func portList(ports []uint16) string {
	if len(ports) == 1 {
		return fmt.Sprintf("port %d", ports[0])
	}
	var all []string
	for _, p := range ports {
		all = append(all, fmt.Sprint(p))
	}
	last := len(all) - 1
	return "the ports " + strings.Join(all[:last], ", ") + " and " + all[last]
}

// findHAProxy finds the load balancer. Without one, the machine can only be a witness.
func (s *Setup) findHAProxy(m *facts) (err error) {
	if s.Witness || m.config != nil && !usesHAProxy(m.config) {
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
		s.say("HAProxy is installed, but does not run. Check its configuration and start\nit, then try again:\n\n" +
			"    sudo haproxy -c -f /etc/haproxy/haproxy.cfg\n    sudo systemctl start haproxy\n")
		return errNothing
	case !errors.Is(err, haproxycfg.ErrNone):
		return remedy.Add(err, "write the files by hand: /usr/share/doc/buoy/docs/by-hand.md")
	case m.config != nil && s.Join == "":
		return errNoHAProxy
	}
	s.say("There is no HAProxy here: this machine can only be a witness, which votes.")
	return nil
}

// errNoHAProxy is for a machine that is to begin a cluster.
var errNoHAProxy = remedy.Add(errors.New("there is no HAProxy here, and a cluster begins on a balancer; nothing was changed"),
	`install it with "apt install haproxy", and add your site; for nginx, Traefik and Envoy: /usr/share/doc/buoy/docs/other-balancers.md`)

func usesHAProxy(c *config.Config) bool {
	return slices.ContainsFunc(c.Checks, func(c config.Check) bool { return c.HAProxy != nil })
}

// findName returns the name of this machine in the cluster.
func (s *Setup) findName(ctx context.Context, m *facts) (name string, err error) {
	host, _ := os.Hostname()
	for _, full := range []string{s.Name, m.place.Name, host} {
		if name, _, _ = strings.Cut(full, "."); config.NodeID.MatchString(name) && name != "localhost" {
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

// findPrivate returns the address at which the other members reach this machine.
func (s *Setup) findPrivate(ctx context.Context, m *facts) (netip.Addr, error) {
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
	private := privateAmong(own, s.virtualAddresses(ctx, m))
	if len(private) == 0 {
		return netip.Addr{}, remedy.Add(errors.New("this machine has no private address, and members need one"), "set one with --listen")
	}
	i, err := s.chooseLine(ctx, "At which address do the other machines reach this one?", private, "--listen")
	if err != nil {
		return netip.Addr{}, err
	}
	return netip.ParseAddr(private[i])
}

// privateAmong returns the private addresses without those that move: IPv4, or else IPv6.
func privateAmong(own []netip.Prefix, moving []netip.Addr) []string {
	var v4, v6 []string
	for _, p := range own {
		switch a := p.Addr(); {
		case !a.IsPrivate() || slices.Contains(moving, a):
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

// forHAProxy returns what package haproxycfg has to know. arrival are the addresses at which the floating IPs arrive.
func (s *Setup) forHAProxy(m *facts, arrival []netip.Addr) haproxycfg.Host {
	return haproxycfg.Host{Private: m.private, LocalAddrs: arrival, Usable: s.Machine.mayOpen, SocketDir: socketDir()}
}
