package daemon

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/notify"
)

// publishEvent passes an event to the metrics, the hooks and the alerts. None of them blocks.
func (p *parts) publishEvent(e fsm.Event) {
	p.metrics.Notify(e)
	p.hooks.Notify(e)
	p.alerts.Notify(e)
}

// notifyIdentity returns how hooks and alerts name this node and its cluster.
func (p *parts) notifyIdentity() notify.Identity {
	return notify.Identity{
		Cluster: p.cfg.Cluster, Node: p.cfg.Node.ID, Instance: p.node.Status().Node.Instance, FloatingIPs: p.cfg.FloatingIPs,
		IsSpread: p.cfg.Spread,
	}
}

// findLastWrite returns when the previous daemon last wrote to its data directory, or the zero time if there was none.
// It stopped within datadir.WatchInterval after that.
func findLastWrite(dataDir string) (last time.Time) {
	entries, _ := os.ReadDir(dataDir) // datadir.Open reports the errors.
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && info.Mode().IsRegular() && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// stopEvent returns the event that says that the daemon stops. ok is false during a restart, which sends no event.
func (p *parts) stopEvent() (e fsm.Event, ok bool) {
	s := p.node.Status()
	own, _ := s.Own()
	return newRoleEvent(s, fsm.VRRPStop, "the daemon stops"), s.OfMember(own.ID).Report.State != fsm.Restarting
}

// newRoleEvent returns the event that the node with the status s has entered state.
func newRoleEvent(s *diagnosis.Facts, state fsm.VRRP, reason string) fsm.Event {
	own, _ := s.Own()
	return fsm.Event{
		Kind: fsm.EventRole, State: state, Term: s.Raft.Term, Reason: reason, Leader: s.Raft.Leader,
		Priority: cmp.Or(own.EffectivePriority, s.Node.Priority),
	}
}

// notifyTester runs the tests of alerts and hooks that an operator requests.
type notifyTester struct {
	node   *cluster.Node
	hooks  *notify.Hooks
	alerts *notify.Alerts
	id     notify.Identity
	spread bool
}

const testReason = "an operator asked for a test"

// TestAlerts sends an alert to each target, and then names the members that have none.
func (t notifyTester) TestAlerts(ctx context.Context, report func(string)) error {
	if advice := hostcheck.AdviseOnAlerts(t.node.Status().Status); advice != "" {
		defer report("\n" + advice)
	}
	return t.alerts.Test(ctx, t.id, newRoleEvent(t.node.Status(), "", testReason), report)
}

// TestHooks runs the hooks for state. If run is false, it only reports which programs would run.
func (t notifyTester) TestHooks(ctx context.Context, state fsm.VRRP, run bool, report func(string)) error {
	e := newRoleEvent(t.node.Status(), state, testReason)
	if t.spread && len(t.id.FloatingIPs) > 0 {
		e.IP = t.id.FloatingIPs[0]
	}
	commands, err := t.hooks.Commands(e)
	if err == nil && run {
		return t.hooks.Test(ctx, e, report)
	}
	for _, command := range commands {
		report(command)
	}
	return err
}
