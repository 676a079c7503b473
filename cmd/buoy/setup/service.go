package setup

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/examples"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const (
	// startTimeout is how long a unit may take to start. The daemon waits for the network that long.
	startTimeout = 2 * time.Minute
	// noticeAfter is the time after which a person is told what the command waits for.
	noticeAfter = time.Second
)

const bridgeUnit = "buoy-bridge.service"

// addressUnit is the unit that gives this machine an address at each boot.
func addressUnit(ip netip.Addr) string { return fmt.Sprintf("buoy-address@%s.service", ip) }

// startUnits enables and starts what the plan needs, and the daemon last.
func (s *Setup) startUnits(ctx context.Context, p *plan) error {
	for _, ip := range p.carried {
		if err := s.enable(ctx, addressUnit(ip)); err != nil {
			return err
		}
	}
	if p.layer2 {
		if err := s.giveRights(ctx); err != nil {
			return err
		}
	}
	if err := s.enable(ctx, "buoy.service"); err != nil || !p.bridge {
		return err
	}
	return s.startBridge(ctx)
}

// startBridge enables the bridge. Whether the machine can have one, its unit finds out by itself.
func (s *Setup) startBridge(ctx context.Context) error {
	return errors.Join(
		s.Machine.systemctl(ctx, "--quiet", "enable", bridgeUnit),
		s.Machine.systemctl(ctx, "start", "--no-block", bridgeUnit))
}

// enable starts a unit, now and at each boot.
func (s *Setup) enable(ctx context.Context, unit string) error {
	return s.runOnUnit(ctx, "enable", "--now", unit)
}

// runOnUnit runs systemctl with arguments that start a unit, which is the last of them.
func (s *Setup) runOnUnit(ctx context.Context, args ...string) error {
	unit := args[len(args)-1]
	defer s.notice("waiting for %s to start", unit)()
	if err := s.Machine.systemctl(ctx, append([]string{"--quiet"}, args...)...); err != nil {
		return remedy.Add(&unitError{unit, err}, `see why with "journalctl -u %s", then try again`, strings.TrimSuffix(unit, ".service"))
	}
	return nil
}

// unitError means that systemd could not start a unit.
type unitError struct {
	unit string
	err  error
}

func (e *unitError) Error() string { return fmt.Sprintf("%s does not start: %v", e.unit, e.err) }

func (e *unitError) Unwrap() error { return e.err }

// notice says what the command waits for, if that takes more than a moment. The caller calls the function that it returns
// at the end.
func (s *Setup) notice(format string, args ...any) func() {
	said := make(chan struct{})
	slow := time.AfterFunc(noticeAfter, func() {
		fmt.Fprintf(s.Terminal.Out, "  "+format+"\n", args...)
		close(said)
	})
	return func() {
		if !slow.Stop() {
			<-said // before what the caller says next
		}
	}
}

// giveRights lets the daemon change the addresses of this machine.
func (s *Setup) giveRights(ctx context.Context) error {
	dir := filepath.Join(s.Machine.unitDir, "buoy.service.d")
	return errors.Join(
		os.MkdirAll(dir, 0o755),
		replaceFile(filepath.Join(dir, "layer2.conf"), examples.Layer2, 0o644, thisUser),
		s.Machine.systemctl(ctx, "daemon-reload"))
}
