package daemon

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/view"
)

// newNextStartCheck returns the host check of what the next start and the next boot need.
func (p *parts) newNextStartCheck() *hostCheck {
	return &hostCheck{run: p.findNextStartFaults, interval: installationInterval, confirmDelay: installationConfirmDelay}
}

func (p *parts) findNextStartFaults(ctx context.Context) (found []view.Finding) {
	cfg := p.current.Load()
	if err := p.checkFilesOnDisk(); err != nil {
		found = append(found, hostcheck.DescribeFailingStart(cfg.Node.ID, err))
	}
	if detectShellEnv().unit == "" { // The units on this machine may belong to another daemon.
		return found
	}
	haproxy, _ := findHAProxyState(p.monitor.Statuses())
	return append(found, hostcheck.DescribeDisabled(cfg.Node.ID, hostcheck.Units{}.FindDisabled(ctx, cfg, haproxy))...)
}

// checkFilesOnDisk returns the error that a start would have because of buoy.yaml, or of a file that it names.
func (p *parts) checkFilesOnDisk() error {
	next, err := p.reloader.load()
	if err != nil {
		return err
	}
	if _, err := wiring.LoadSecrets(next); err != nil {
		return err
	}
	if _, _, err := wiring.Notifiers(next, hclog.NewNullLogger()); err != nil {
		return err
	}
	return checkToken(next.Provider)
}
