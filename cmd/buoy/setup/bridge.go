package setup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/buoy-lb/buoy/cmd/buoy/bridge"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// Bridge adds to haproxy.cfg what lets the other balancers relay clients to this one, and enables the bridge.
func (s *Setup) Bridge(ctx context.Context) error {
	m, err := s.look(ctx)
	if err != nil {
		return err
	}
	if !m.isMember() {
		return remedy.Add(errors.New("this machine is not in a cluster yet"), `first run "sudo buoy setup"`)
	}
	if err := bridge.Check(m.config); err != nil {
		return fmt.Errorf("no bridge here: %w", err)
	}
	if !usesHAProxy(m.config) {
		return errors.New("the bridge needs HAProxy, but this node checks another load balancer")
	}
	p, err := s.planBridge(ctx, m)
	if errors.Is(err, errStopped) {
		return remedy.Add(errStopped, `start it with "sudo buoy setup", then try again`)
	}
	if err != nil {
		return err
	}
	if len(p.haproxy.Added) == 0 {
		s.say("haproxy.cfg has the lines for the bridge.")
	} else {
		err = s.confirmBridge(ctx, m, p)
	}
	if err != nil || s.Print {
		return err
	}
	if err := s.changeHAProxy(ctx, m, p); err != nil {
		return err
	}
	if err := s.startBridge(ctx); err != nil {
		return err
	}
	s.say("  the bridge is enabled\n\nWhen all balancers have one, see whether it can relay clients:\n\n    sudo buoy doctor")
	return nil
}

// planBridge returns the plan for the bridge's lines, and shows the rules that the operator has to change.
func (s *Setup) planBridge(ctx context.Context, m *facts) (*plan, error) {
	host, err := s.rereadHAProxy(ctx, m)
	if err != nil {
		return nil, err
	}
	p := &plan{do: stay, haproxy: m.haproxy.ProposeBridge(host, balancers(*m.status))}
	s.showRules(p.haproxy)
	return p, nil
}

// offerBridgeLines brings the bridge's lines up to date. If haproxy.cfg has them all, HAProxy has not read them.
func (s *Setup) offerBridgeLines(ctx context.Context, m *facts) error {
	p, err := s.planBridge(ctx, m)
	if err != nil {
		return err
	}
	if len(p.haproxy.Added) == 0 {
		return s.offerReload(ctx, m, false)
	}
	if err := s.confirmBridge(ctx, m, p); err != nil || s.Print {
		return err
	}
	return s.changeHAProxy(ctx, m, p)
}

// joinBridge offers the bridge's lines to a balancer that has just joined a cluster that uses the bridge. The machine is a
// member whatever the answer is, so only an interruption is an error.
func (s *Setup) joinBridge(ctx context.Context, m *facts, status view.Status) error {
	c, err := config.Load(s.Config)
	if err != nil || m.haproxy == nil || !status.BridgeInUse() || bridge.Check(c) != nil {
		return err
	}
	m.config, m.status = c, &status
	s.say("\nThis cluster uses the bridge.")
	p, err := s.planBridge(ctx, m)
	if err == nil && len(p.haproxy.Added) > 0 {
		if err = s.confirmBridge(ctx, m, p); err == nil {
			err = s.changeHAProxy(ctx, m, p)
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	where := "each of the other balancers"
	if err != nil {
		where = "this balancer and on the others"
		output.Progress(s.Terminal.Out, "the lines for the bridge are still missing: %v", err)
	}
	s.say("\nSo that the bridge works in both directions, run on\n%s:\n\n    sudo buoy setup", where)
	return nil
}

// confirmBridge says what the lines change for the other balancers, and asks for permission.
func (s *Setup) confirmBridge(ctx context.Context, m *facts, p *plan) error {
	s.say("With these lines, HAProxy takes connections from the other balancers to\n%s only through the bridge. It resets others, such as those of curl.", m.private)
	return s.confirm(ctx, p)
}

// showRules shows the rules that the operator has to change: setup only adds lines.
func (s *Setup) showRules(p haproxycfg.Plan) {
	if len(p.Rules) > 0 {
		s.say("\n%s.\nChange them in haproxy.cfg yourself, and reload HAProxy:\n\n%s", haproxycfg.MisjudgedClients, p.Corrections())
	}
}

// balancers returns the private addresses of all members that can have an address.
func balancers(status view.Status) (all []netip.Addr) {
	for _, m := range status.Members {
		if at, err := netip.ParseAddrPort(m.Address); err == nil && m.Role != fsm.RoleWitness {
			all = append(all, at.Addr().Unmap())
		}
	}
	return all
}
