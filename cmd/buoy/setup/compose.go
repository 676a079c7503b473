package setup

import (
	"context"
	"net/netip"

	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
)

// composeFiles fills the plan with the new buoy.yaml, the lines that haproxy.cfg lacks for it, and the secret of a new
// cluster. shared is the configuration that all machines have in common. It fails if checkRole refuses this machine.
func (p *plan) composeFiles(ctx context.Context, s *Setup, m *machineFacts, shared string) error {
	node := config.Node{ID: m.name, Listen: netip.AddrPortFrom(m.private, config.DefaultPort), Role: m.configRole()}
	own := config.MachineSettings{Node: node, Pair: s.Pair}
	base, err := composeConfig(s.Config, shared, own)
	if err != nil {
		return err
	}
	own.Template = s.chooseAdditions(m, p, base)
	c, err := composeConfig(s.Config, shared, own)
	if err != nil {
		return s.explainMisfit(err)
	}
	if m.haproxy != nil {
		own, err = p.proposeHAProxyLines(ctx, s, m, c, own)
		if err != nil {
			return err
		}
	}
	c, err = composeConfig(s.Config, shared, own)
	if err != nil {
		return err
	}
	m.config, m.cloud = c, clouds.Of(c.Provider.Kind)
	p.config = config.SetupHeader + " Every key: man buoy.yaml\n" + c.Source
	p.keepsAdditions = len(own.Template.Additions) > 0
	p.permanentIPs = listPermanentIPs(c)
	s.printAdditions(m, p, base)
	if c.Pair && !p.rulesOutPair && findPairObstacle(c, nil) == "" {
		s.printPairLimits() // The key may also come from the cluster that this machine joins.
	}
	s.printMoveEffects(ctx, c, c.Pair && !p.rulesOutPair)
	secretFile := s.pathBesideConfig(m.placeSecretFile("secret"))
	if p.action == actionJoin || c.TLS != nil || fileExists(secretFile) {
		return nil
	}
	secret, err := peernet.GenerateSecret()
	if err == nil {
		s.planSecretFile(p, secretFile, secret)
	}
	return err
}

// proposeHAProxyLines fills the plan with the lines that haproxy.cfg lacks, and returns own with the check and the
// ports for them. c is the configuration without these.
func (p *plan) proposeHAProxyLines(
	ctx context.Context, s *Setup, m *machineFacts, c *config.Config, own config.MachineSettings,
) (config.MachineSettings, error) {
	if s.Pair {
		if err := refusePair(findPairObstacle(c, nil)); err != nil {
			return own, err
		}
	}
	if err := s.checkRole(ctx, c); err != nil {
		return own, err
	}
	localAddrs, err := wiring.LocalAddrs(ctx, c)
	if err != nil {
		return own, err
	}
	p.haproxy = m.haproxy.Propose(s.newHAProxyHost(m, c, localAddrs))
	if len(p.haproxy.Ports) == 0 {
		return own, errNoSite
	}
	s.printOmittedPorts(p.haproxy)
	own.Socket, own.Ports = p.haproxy.Socket, p.haproxy.Ports
	if own.Template.FindText("checks.haproxy.monitor") == "" {
		own.Monitor, own.Insecure, own.MonitorOptional = p.haproxy.Monitor, p.haproxy.Insecure, p.haproxy.MonitorAdded
	}
	return own, nil
}

// composeConfig combines the shared configuration with this machine's own settings, and parses the result.
func composeConfig(path, shared string, own config.MachineSettings) (*config.Config, error) {
	text, err := config.Compose(shared, own)
	if err != nil {
		return nil, err
	}
	return config.Parse(path, []byte(text))
}
