package setup

import (
	"os"
	"path/filepath"

	"github.com/buoy-lb/buoy/internal/atomicfile"
)

// daemonUser is the user of examples/buoy.sysusers.
const daemonUser = "buoy"

// backupSuffix ends the name under which setup keeps a buoy.yaml that it replaces.
const backupSuffix = ".before-setup"

// writeFiles writes the secrets first and buoy.yaml last, so that the next run can rely on the secrets if buoy.yaml exists.
func (s *Setup) writeFiles(p *plan) error {
	for _, f := range p.files {
		if err := atomicfile.ReplacePrivate(f.Path, []byte(f.Text), s.daemonUID); err != nil {
			return err
		}
	}
	if p.config == "" {
		return nil
	}
	if p.savesTemplate {
		backup, err := atomicfile.Backup(s.Config, backupSuffix)
		if err != nil {
			return err
		}
		s.printText("  saved your %s (backup: %s)", filepath.Base(s.Config), filepath.Base(backup))
	}
	if fileExists(s.Config) && !s.Machine.canDaemonRead(s.Config) {
		// The template must not pass on a mode with which the daemon cannot start.
		if err := os.Remove(s.Config); err != nil {
			return err
		}
	}
	return atomicfile.Replace(s.Config, []byte(p.config))
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
