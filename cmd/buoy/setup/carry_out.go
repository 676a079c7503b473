package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	pollInterval = 200 * time.Millisecond
	// formTimeout is the wait for a cluster that forms by itself. It may take until the other machines are there.
	formTimeout = 10 * time.Second
	// catchUpTimeout is how long a member may take to get the entries that it has missed.
	catchUpTimeout = time.Minute
)

// carryOut makes the changes, and says after each what is done.
func (s *Setup) carryOut(ctx context.Context, m *facts, p *plan) error {
	if err := s.changeHAProxy(ctx, m, p); err != nil {
		return err
	}
	if err := s.storeJoin(p); err != nil {
		return err
	}
	if err := s.discardOldCluster(ctx, p); err != nil {
		return err
	}
	if err := s.writeFiles(p); err != nil {
		return err
	}
	if p.config != "" {
		s.say("  written to %s: %s", filepath.Dir(s.Config), fileNames(p))
	}
	if err := s.startUnits(ctx, p); err != nil {
		return err
	}
	answers := func(view.Status) bool { return true }
	if err := s.awaitStatus(ctx, startTimeout, "waiting for the daemon to answer", answers); err != nil {
		return err
	}
	return s.becomeMember(ctx, m, p)
}

// discardOldCluster stops the daemon and removes the files that the plan replaces with those of another cluster. After an
// interruption, the next run must not find the old configuration beside the new secret.
func (s *Setup) discardOldCluster(ctx context.Context, p *plan) error {
	if !p.anew {
		return nil
	}
	if err := s.Machine.systemctl(ctx, "stop", "buoy.service"); err != nil {
		return err
	}
	err := os.Remove(s.Config)
	for _, f := range p.files {
		if exists(f.Path) {
			err = errors.Join(err, os.Remove(f.Path))
		}
	}
	return err
}

// changeHAProxy adds the lines to haproxy.cfg.
func (s *Setup) changeHAProxy(ctx context.Context, m *facts, p *plan) error {
	if m.haproxy == nil || len(p.haproxy.Ports) == 0 {
		return nil
	}
	defer s.notice("waiting for HAProxy to reload")()
	if err := m.haproxy.Apply(ctx, p.haproxy); err != nil {
		return err
	}
	if len(p.haproxy.Added) > 0 {
		s.say("  haproxy.cfg was changed; the old one is %s", filepath.Base(m.haproxy.Backup))
	}
	if p.haproxy.Monitor != "" {
		s.say("  HAProxy answers at %s", p.haproxy.Monitor)
	}
	return nil
}

// becomeMember begins, joins or awaits the cluster, and says what comes next.
func (s *Setup) becomeMember(ctx context.Context, m *facts, p *plan) error {
	status, err := s.Client().Status(ctx)
	if err != nil {
		return err
	}
	switch {
	case p.do == await:
		if s.awaitStatus(ctx, formTimeout, "waiting for the cluster", hasPlace) == nil {
			break
		}
		if !s.TakeOver {
			s.say("buoy runs, and joins the cluster as soon as it can. See what it waits for:\n    buoy status")
			return ctx.Err()
		}
		err = s.begin(ctx, m, p)
	case p.do == join:
		err = s.joinCluster(ctx, m, p)
	case len(status.Members) > 0: // only its daemon was stopped
		err = s.awaitStatus(ctx, catchUpTimeout, "waiting until this node has caught up", hasPlace)
	default:
		err = s.begin(ctx, m, p)
	}
	if err != nil {
		return err
	}
	if status, err = s.Client().Status(ctx); err != nil {
		return err
	}
	if p.do == join {
		if err := s.joinBridge(ctx, m, status); err != nil {
			return err
		}
	}
	return s.next(ctx, m, status)
}

// hasPlace reports whether the node is a member that lacks no entry of the log. Only then another member may stop.
func hasPlace(v view.Status) bool {
	self, ok := v.Member(v.Self)
	return ok && v.Raft.Leader != "" && !self.CatchingUp
}

// begin makes a new cluster, and waits until the address is here.
func (s *Setup) begin(ctx context.Context, m *facts, p *plan) error {
	found := s.notice("looking for another cluster that has the address")
	notes, err := s.Client().Init(ctx, s.TakeOver, p.do == beginPaused)
	found()
	for _, note := range notes {
		s.say("  %s", note)
	}
	if err != nil {
		return explainInit(err)
	}
	if err := s.awaitAddresses(ctx, m); err != nil {
		return fmt.Errorf("the cluster is formed, but %w", err)
	}
	status, err := s.Client().Status(ctx)
	for _, a := range status.Addresses {
		s.say("  cluster %s is formed, and %s is on %s", status.Cluster, a.IP, a.Holder)
	}
	return err
}

// joinCluster makes this machine a voting member.
func (s *Setup) joinCluster(ctx context.Context, m *facts, p *plan) error {
	defer s.notice("waiting until %s has the cluster's log, and can vote", m.name)()
	err := s.Client().Join(ctx, s.Join, p.replace, func(string) {})
	if err != nil {
		return explainJoin(err)
	}
	if err := s.forgetJoin(); err != nil {
		return err
	}
	status, err := s.Client().Status(ctx)
	if err == nil {
		s.say("  %s is a voting member of cluster %s (%s)", m.name, status.Cluster, voters(status.Raft.Voters))
	}
	return err
}

// awaitStatus waits until the daemon's status is as it should be.
func (s *Setup) awaitStatus(ctx context.Context, limit time.Duration, what string, done func(view.Status) bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer s.notice("%s", what)()
	for {
		status, err := s.Client().Status(ctx)
		if err == nil && done(status) {
			return nil
		}
		if clock.Sleep(ctx, pollInterval) != nil {
			return errors.Join(ctx.Err(), err)
		}
	}
}
