package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/bridge"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/cmd/buoy/output"
	"github.com/buoy-lb/buoy/examples"
	"github.com/buoy-lb/buoy/internal/atomicfile"
	"github.com/buoy-lb/buoy/internal/remedy"
)

const (
	// startTimeout is how long a unit may take to start. The daemon waits for the network that long.
	startTimeout = 2 * time.Minute
	// noticeDelay is how long a wait lasts before setup prints what it waits for.
	noticeDelay = time.Second
)

const bridgeUnit = "buoy-bridge.service"

// startUnits enables and starts what the plan needs, and the daemon last.
func (s *Setup) startUnits(ctx context.Context, m *machineFacts, p *plan) error {
	for _, ip := range p.permanentIPs {
		if err := s.runOnUnit(ctx, "enable", "--now", hostcheck.AddressUnit(ip)); err != nil {
			return err
		}
	}
	if m.config.Provider.Layer2 != nil {
		if err := s.grantLayer2Rights(ctx); err != nil {
			return err
		}
	}
	if err := s.runOnUnit(ctx, "enable", "--now", "buoy.service"); err != nil || bridge.Check(m.config) != nil {
		return err
	}
	return s.startBridge(ctx)
}

// startBridge enables and starts the bridge's unit. The unit itself finds out whether this machine can run a bridge.
func (s *Setup) startBridge(ctx context.Context) error {
	return errors.Join(
		s.Machine.systemctl(ctx, "--quiet", "enable", bridgeUnit),
		s.Machine.systemctl(ctx, "start", "--no-block", bridgeUnit))
}

// runOnUnit runs a systemctl command that starts a unit. The unit is the last argument.
func (s *Setup) runOnUnit(ctx context.Context, args ...string) error {
	unit := args[len(args)-1]
	defer s.printIfSlow("waiting for %s to start", unit)()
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

// printIfSlow prints what the command waits for, unless the returned function is called within noticeDelay. The caller calls
// that function when the wait is over, and before it prints anything.
func (s *Setup) printIfSlow(format string, args ...any) func() {
	return output.IfSlow(noticeDelay, func() { fmt.Fprintf(s.Terminal.Out, "  "+format+"\n", args...) })
}

// grantLayer2Rights installs the systemd drop-in that lets the daemon change the addresses of this machine.
func (s *Setup) grantLayer2Rights(ctx context.Context) error {
	dir := filepath.Join(s.Machine.unitDir, "buoy.service.d")
	return errors.Join(
		os.MkdirAll(dir, 0o755),
		atomicfile.Replace(filepath.Join(dir, "layer2.conf"), []byte(examples.Layer2)),
		s.Machine.systemctl(ctx, "daemon-reload"))
}
