package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	// formTimeout is how long setup waits for a cluster that forms by itself. It is short, because the cluster may not form
	// until the other machines are set up.
	formTimeout = 10 * time.Second
	// catchUpTimeout is how long a member may take to get the entries that it has missed.
	catchUpTimeout = time.Minute
)

// applyPlan makes the changes of the plan, and prints each change when it is done.
func (s *Setup) applyPlan(ctx context.Context, m *machineFacts, p *plan) error {
	if err := s.changeHAProxy(ctx, m, p); err != nil {
		return err
	}
	if err := s.storeJoin(p); err != nil {
		return err
	}
	if err := s.saveFormerConfig(m, p); err != nil {
		return err
	}
	if err := s.discardOldCluster(ctx, p); err != nil {
		return err
	}
	if err := s.writeFiles(p); err != nil {
		return err
	}
	if p.config != "" {
		s.printText("  written to %s: %s", filepath.Dir(s.Config), formatFileNames(p))
	}
	if p.editedConfig != "" {
		if err := s.replaceConfig(ctx, m, p.editedConfig); err != nil {
			return err
		}
	}
	if err := s.startUnits(ctx, m, p); err != nil {
		return err
	}
	anyStatus := func(view.Status) bool { return true }
	if err := s.awaitStatus(ctx, startTimeout, "waiting for the daemon to answer", anyStatus); err != nil {
		return err
	}
	if m.status != nil && !p.discardOld && len(p.files) > 0 {
		// A daemon that was running already may still report its former token. Any other failure shows in the next step.
		_ = s.awaitTokenInUse(ctx)
	}
	return s.becomeMember(ctx, m, p)
}

// discardOldCluster stops the daemon and removes the old cluster's files, if the plan replaces them. After an interruption,
// the next run must not find the old configuration beside the new secret.
func (s *Setup) discardOldCluster(ctx context.Context, p *plan) error {
	if !p.discardOld {
		return nil
	}
	if err := s.Machine.systemctl(ctx, "stop", "buoy.service"); err != nil {
		return err
	}
	err := os.Remove(s.Config)
	for _, f := range p.files {
		if fileExists(f.Path) {
			err = errors.Join(err, os.Remove(f.Path))
		}
	}
	return err
}

// changeHAProxy adds the lines to haproxy.cfg.
func (s *Setup) changeHAProxy(ctx context.Context, m *machineFacts, p *plan) error {
	if m.haproxy == nil || len(p.haproxy.Ports) == 0 {
		return nil
	}
	stopNotice := s.printIfSlow("waiting for HAProxy to reload")
	err := m.haproxy.Apply(ctx, p.haproxy)
	stopNotice()
	if err != nil {
		return err
	}
	if len(p.haproxy.Added) > 0 {
		s.printText("  updated haproxy.cfg (backup: %s)", filepath.Base(m.haproxy.Backup))
		s.printText("  if haproxy.cfg is deployed from somewhere else, add the new lines there too")
	}
	if p.haproxy.Monitor != "" {
		s.printText("  HAProxy answers at %s", redact.URL(p.haproxy.Monitor))
	}
	return nil
}

// becomeMember creates, joins or waits for the cluster, and prints the next steps.
func (s *Setup) becomeMember(ctx context.Context, m *machineFacts, p *plan) error {
	status, err := s.Client().Status(ctx)
	if err != nil {
		return err
	}
	if s.TakeOver && p.action != actionJoin && len(status.Members) > 0 && !status.Holds(view.Member{ID: m.name}) {
		s.printUnapplied("--take-over", notANewCluster) // The daemon was only stopped.
	}
	if s.joinsOnlyIfNew && len(status.Members) > 0 {
		p.action, m.status = actionStay, &status
		s.printUnusedCode(m)
		if err := s.forgetJoin(); err != nil {
			return err
		}
	}
	switch {
	case p.action == actionAwait:
		if s.awaitStatus(ctx, formTimeout, "waiting for the cluster", isCaughtUp) == nil {
			break
		}
		if !s.TakeOver {
			s.printText("buoy is running, and will join the cluster as soon as it can. To see its progress:\n    buoy status")
			return ctx.Err()
		}
		err = s.createCluster(ctx, m, p)
	case p.action == actionJoin:
		err = s.joinCluster(ctx, m, p)
	case len(status.Members) > 0:
		// The machine is a member whose daemon was stopped.
		err = s.awaitStatus(ctx, catchUpTimeout, "waiting for this node to sync with the cluster", isCaughtUp)
	default:
		err = s.createCluster(ctx, m, p)
	}
	if err != nil {
		return err
	}
	status, err = s.awaitPair(ctx)
	if err != nil {
		return err
	}
	if p.action == actionJoin {
		if err := s.offerBridgeAfterJoin(ctx, m, status); err != nil {
			return err
		}
	}
	return s.printNextSteps(ctx, m, status)
}

// isCaughtUp reports whether the node is a member that has a leader and lacks no entry of the log. Only then may another
// member stop.
func isCaughtUp(v view.Status) bool {
	self, ok := v.Member(v.Self)
	return ok && v.Raft.Leader != "" && !self.CatchingUp
}

// createCluster creates a new cluster, and waits until its addresses have a holder.
func (s *Setup) createCluster(ctx context.Context, m *machineFacts, p *plan) error {
	stopNotice := s.printIfSlow("checking that no other cluster holds the address")
	notes, err := s.Client().Init(ctx, s.TakeOver, p.action == actionCreatePaused)
	stopNotice()
	for _, note := range notes {
		s.printText("  %s", note)
	}
	if err != nil {
		return explainInit(err)
	}
	if err := s.awaitAddresses(ctx, m); err != nil {
		return fmt.Errorf("the cluster is formed, but %w", err)
	}
	status, err := s.Client().Status(ctx)
	for _, a := range status.Addresses {
		s.printText("  cluster %s is formed, and %s is on %s", status.Cluster, a.IP, a.Holder)
	}
	return err
}

// joinCluster makes this machine a member.
func (s *Setup) joinCluster(ctx context.Context, m *machineFacts, p *plan) error {
	stopNotice := s.printIfSlow("waiting for %s to sync with the cluster", m.name)
	err := s.Client().Join(ctx, s.Join, p.replace, func(string) {})
	stopNotice()
	if err != nil {
		return explainJoin(err)
	}
	if err := s.forgetJoin(); err != nil {
		return err
	}
	status, err := s.Client().Status(ctx)
	if err != nil {
		return err
	}
	member := "a voting member"
	if status.Pair {
		member = "a member"
	}
	s.printText("  %s is %s of cluster %s (%s)", m.name, member, status.Cluster, describeSize(status))
	return nil
}

// awaitStatus polls the daemon's status until done accepts it. what is printed if the wait takes more than a moment.
func (s *Setup) awaitStatus(ctx context.Context, timeout time.Duration, what string, done func(view.Status) bool) error {
	timedOut := remedy.Add(fmt.Errorf("timed out after %v %s", timeout, what), `see why with "buoy status" and "journalctl -u buoy"`)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, timedOut)
	defer cancel()
	defer s.printIfSlow("%s", what)()
	_, err := api.AwaitStatus(ctx, s.Client().Status, func(status view.Status) string {
		if done(status) {
			return ""
		}
		return what
	})
	if err != nil {
		return context.Cause(ctx)
	}
	return nil
}
