package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/buoy-lb/buoy/cmd/buoy/doctor"
)

// daemonUser is the user of examples/buoy.sysusers.
const daemonUser = "buoy"

// owner is the user and the group of a file. -1 keeps the user or the group of this process.
type owner struct{ user, group int }

var thisUser = owner{-1, -1}

// writeFiles writes the secrets first and buoy.yaml last, so that the next run can rely on the secrets if buoy.yaml exists.
func (s *Setup) writeFiles(p *plan) error {
	for _, f := range p.files {
		if err := replaceFile(f.Path, f.Text, 0o600, owner{s.daemonUID, -1}); err != nil {
			return err
		}
	}
	if p.config == "" {
		return nil
	}
	return replaceFile(s.Config, p.config, 0o644, thisUser)
}

// replaceFile writes a file atomically: it has its old or its new content, even after a power loss. Only its owner can read
// it until its mode is set.
func replaceFile(path, text string, mode os.FileMode, o owner) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer func() { _ = os.Remove(f.Name()) }() // After the rename, there is nothing to remove.
	_, err = f.WriteString(text)
	err = errors.Join(err, f.Chown(o.user, o.group), f.Chmod(mode), f.Sync(), f.Close())
	if err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// canDaemonOpen reports whether the daemon's user may open a stats socket.
func canDaemonOpen(path string) bool {
	user, err := doctor.Credential(daemonUser)
	if err != nil {
		return false
	}
	test := exec.CommandContext(context.Background(), "test", "-w", path) // It ends at once, so it needs no deadline.
	test.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	return test.Run() == nil
}

// findSocketDir returns the folder for HAProxy's sockets: packages for RHEL create no /run/haproxy.
func findSocketDir() string {
	const dir = "/run/haproxy"
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return dir
	}
	return "/var/lib/haproxy"
}
