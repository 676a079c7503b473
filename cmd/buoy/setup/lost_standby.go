package setup

import (
	"context"
	"errors"
	"fmt"

	"github.com/buoy-lb/buoy/internal/remedy"
)

// GiveUpLostStandby lets a new machine join the holder of a pair whose standby has the only vote, and is gone. It asks the operator,
// and then runs `buoy recover`. Nothing but the operator can tell a destroyed standby from one that is cut off, so no flag replaces
// the answer. On any other machine it does nothing.
func (s *Setup) GiveUpLostStandby(ctx context.Context) error {
	status, err := s.Client().Status(ctx)
	standby, isLost := status.FindLostVoter()
	if err != nil || !isLost {
		return nil //nolint:nilerr // The caller's own request reports a daemon that does not answer.
	}
	s.printText("%s has the pair's only vote, and does not answer. No machine can join until it is back, or until %s continues without it.",
		standby.ID, status.Self)
	if _, err := s.Machine.findDaemonUID(false); err != nil || !s.Terminal.IsTerminal() {
		s.printText("If it is gone for good, run %s on a terminal, or see %s.\n", remedy.Command("sudo buoy invite"), remedy.Command("buoy recover --help"))
		return nil //nolint:nilerr // The code is still of use if the standby returns.
	}
	s.printText("Continue only if %s is destroyed, or will never start buoy again. If it is only isolated, both machines would move the address. "+
		"HAProxy keeps serving. The daemon is stopped for a moment, so its hooks run.\n", standby.ID)
	isGone, err := s.Terminal.Confirm(ctx, fmt.Sprintf("Is %s gone for good?", standby.ID), false, "")
	if err != nil || !isGone {
		return err
	}
	if err := s.recoverAlone(ctx); err != nil {
		return err
	}
	s.printText("  %s is the only member now\n", status.Self)
	return nil
}

// recoverAlone stops the daemon, runs `buoy recover`, and waits until the daemon leads. The daemon is started again in any case.
func (s *Setup) recoverAlone(ctx context.Context) error {
	err := s.Machine.systemctl(ctx, "stop", "buoy.service") // After Ctrl-C, systemd goes on stopping it.
	if err == nil {
		stopNotice := s.printIfSlow("checking that no other member answers, or serves the address")
		err = s.Machine.runRecover(ctx, s.Config)
		stopNotice()
	}
	if err := errors.Join(err, s.runOnUnit(context.WithoutCancel(ctx), "start", "buoy.service")); err != nil {
		return err
	}
	return s.awaitStatus(ctx, catchUpTimeout, "waiting for this node to become leader", isCaughtUp)
}
