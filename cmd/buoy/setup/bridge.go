package setup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/buoy-lb/buoy/cmd/buoy/bridge"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// Bridge adds to haproxy.cfg what lets the other balancers relay clients to this one, and enables the bridge.
func (s *Setup) Bridge(ctx context.Context) error {
	if err := s.mayChange(); err != nil {
		return err
	}
	m, err := s.look(ctx)
	if err != nil {
		return err
	}
	if !m.isMember() {
		return remedy.Add(errors.New("this machine is not in a cluster yet"), "first: sudo buoy setup")
	}
	if err := bridge.Check(m.config); err != nil {
		return fmt.Errorf("no bridge here: %w", err)
	}
	if m.haproxy == nil {
		return errors.New("the bridge needs HAProxy, but this node checks another load balancer")
	}
	arrival, err := wiring.Arrival(ctx, m.config)
	if err != nil {
		return fmt.Errorf("find where clients arrive: %w", err)
	}
	p := &plan{do: stay, haproxy: m.haproxy.ProposeBridge(m.forHAProxy(arrival), balancers(*m.status))}
	s.showRules(p.haproxy)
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
	if err := startBridge(ctx); err != nil {
		return err
	}
	s.say("  the bridge is enabled\n\nWhen all balancers have one, see whether it can relay clients:\n\n    sudo buoy doctor")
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
		s.say("\n%s.\nChange them in haproxy.cfg yourself, and reload HAProxy:\n\n%s", haproxycfg.Misjudged, p.Corrections())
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
