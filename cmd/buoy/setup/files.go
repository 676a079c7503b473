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

// owner is the user and the group of a file. -1 stands for those of this process.
type owner struct{ user, group int }

var thisUser = owner{-1, -1}

// writeFiles writes the secrets and then buoy.yaml, whose presence tells the next run that all is there.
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

// replaceFile writes a file so that it has its old or its new content, also after a power loss. Nobody but its owner can
// read it before it has its mode.
func replaceFile(path, text string, mode os.FileMode, o owner) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	defer func() { _ = os.Remove(f.Name()) }() // fails once it has its name
	_, err = f.WriteString(text)
	if err = errors.Join(err, f.Chown(o.user, o.group), f.Chmod(mode), f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	return err
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// usableSocket reports whether the daemon may open a stats socket.
func usableSocket(path string) bool {
	user, err := doctor.Credential(daemonUser)
	if err != nil {
		return false
	}
	test := exec.CommandContext(context.Background(), "test", "-w", path) // ends at once
	test.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	return test.Run() == nil
}

// socketDir returns the folder for HAProxy's sockets: packages for RHEL create no /run/haproxy.
func socketDir() string {
	const dir = "/run/haproxy"
	if info, err := os.Stat(dir); err == nil && info.IsDir() {
		return dir
	}
	return "/var/lib/haproxy"
}
