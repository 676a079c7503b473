package setup

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
)

// This file has the repairs of what the next start needs.

// offerToEnableUnits offers to enable the units that the next boot would not start.
func (s *Setup) offerToEnableUnits(ctx context.Context, m *machineFacts) error {
	own, _ := m.status.Own() // Without this member, HAProxy's process is 0, which means unknown.
	units := hostcheck.Units{}.FindDisabled(ctx, m.config, own.Process)
	if len(units) == 0 {
		return errNothingChanged
	}
	return s.offerCommands(ctx, "the next boot starts "+strings.Join(units, " and "), append([]string{"enable"}, units...))
}

// offerFileOwners offers to give the files with secrets to the daemon's user, if that user may not read them.
func (s *Setup) offerFileOwners(ctx context.Context, m *machineFacts) error {
	var paths []string
	for _, f := range m.config.Share(config.RoleBalancer, true).Files {
		if info, err := os.Lstat(f.SourcePath); err == nil && info.Mode().IsRegular() && !isReadableBy(info, s.daemonUID) {
			paths = append(paths, f.SourcePath)
		}
	}
	if len(paths) == 0 {
		return errNothingChanged
	}
	list := strings.Join(paths, " ")
	s.printText("\nTo fix this:\n\n    chown %s %s\n    chmod 600 %s\n", daemonUser, list, list)
	if err := s.confirmOrStop(ctx, "Run this?", true); err != nil || s.Print {
		return err
	}
	for _, path := range paths {
		if err := errors.Join(os.Chmod(path, 0o600), os.Lchown(path, s.daemonUID, -1)); err != nil {
			return err
		}
	}
	s.printText("  the daemon can read %s", list)
	return nil
}

// isReadableBy reports whether the user uid owns the file, and may read it.
func isReadableBy(info os.FileInfo, uid int) bool {
	owner, known := info.Sys().(*syscall.Stat_t)
	return known && int(owner.Uid) == uid && info.Mode().Perm()&0o400 != 0
}
