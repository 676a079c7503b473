package setup

import (
	"context"
	"errors"
	"fmt"

	"github.com/buoy-lb/buoy/cmd/buoy/bridge"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// Bridge adds the lines to haproxy.cfg that let the other balancers relay clients to this balancer, and enables the bridge.
func (s *Setup) Bridge(ctx context.Context) error {
	s.addsBridge = true
	m, err := s.gatherFacts(ctx)
	if err != nil {
		return err
	}
	if !m.isMember() {
		return remedy.Add(errors.New("this machine is not in a cluster yet"), `first run "sudo buoy setup"`)
	}
	if err := bridge.Check(m.config); err != nil {
		return fmt.Errorf("this machine cannot run the bridge: %w", err)
	}
	if !usesHAProxy(m.config) {
		return errors.New("the bridge needs HAProxy, but this node has no haproxy check")
	}
	s.printUnappliedFlags(ctx, m, actionStay)
	s.printUnusedNoToken(m)
	p, err := s.planBridge(ctx, m)
	if errors.Is(err, errStopped) {
		return remedy.Add(errStopped, `start it with "sudo buoy setup", then try again`)
	}
	if err == nil {
		err = s.rotateToken(ctx, m)
	}
	if err != nil {
		return err
	}
	if len(p.haproxy.Added) == 0 {
		s.printText("haproxy.cfg is already set up for the bridge.")
		s.printEffects(p.haproxy)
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
	s.awaitRepairsNoticed(ctx, []repair{{kind: view.RepairBridgeLines}})
	s.printText("  the bridge is enabled\n\nOnce it is enabled on all balancers, check that it can relay clients:\n\n    sudo buoy doctor")
	return nil
}

// planBridge returns the plan for the bridge's lines, and prints the rules that the operator has to change.
func (s *Setup) planBridge(ctx context.Context, m *machineFacts) (*plan, error) {
	host, err := s.rereadHAProxy(ctx, m)
	if err != nil {
		return nil, err
	}
	p := &plan{action: actionStay, haproxy: m.haproxy.ProposeBridge(host, hostcheck.Balancers(*m.status))}
	s.printRules(p.haproxy)
	return p, nil
}

// offerBridgeLines offers to bring the bridge's lines up to date. If haproxy.cfg has them all, HAProxy has not read them, so
// it offers a reload.
func (s *Setup) offerBridgeLines(ctx context.Context, m *machineFacts) error {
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

// offerBridgeAfterJoin offers the bridge's lines to a balancer that has just joined a cluster that uses the bridge. The machine is a
// member whatever the answer is, so only an interruption is an error.
func (s *Setup) offerBridgeAfterJoin(ctx context.Context, m *machineFacts, status view.Status) error {
	if m.haproxy == nil || !status.BridgeInUse() || bridge.Check(m.config) != nil {
		return nil //nolint:nilerr // A machine that cannot run the bridge gets no offer.
	}
	m.status = &status
	s.printText("\nThis cluster uses the bridge.")
	p, err := s.planBridge(ctx, m)
	if err == nil && len(p.haproxy.Added) > 0 {
		err = s.confirmBridge(ctx, m, p)
		if err == nil {
			err = s.changeHAProxy(ctx, m, p)
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	where := "each of the other balancers"
	if err != nil {
		where = "this balancer and on the others"
		output.Progress(s.Terminal.Out, "haproxy.cfg is not set up for the bridge yet: %v", err)
	}
	s.printText("\nTo make the bridge work in both directions, run on\n%s:\n\n    sudo buoy setup", where)
	return nil
}

// confirmBridge prints what the lines change for the other balancers, and prompts for permission.
func (s *Setup) confirmBridge(ctx context.Context, m *machineFacts, p *plan) error {
	s.printText("With the bridge, HAProxy expects the PROXY protocol from the other balancers on %s. It resets their other connections, such as those of curl.", m.private)
	return s.confirmPlan(ctx, p)
}

// printRules prints the rules that the operator has to change by hand, because setup only adds lines.
func (s *Setup) printRules(p haproxycfg.Plan) {
	if len(p.Rules) > 0 {
		s.printText("\n%s.\nChange them in haproxy.cfg yourself, and reload HAProxy:\n\n%s", haproxycfg.MisjudgedClients, p.Corrections())
	}
}
