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

// saveFormerConfig makes a backup of a buoy.yaml that the plan replaces, unless that is the package's unchanged
// template.
func (s *Setup) saveFormerConfig(m *machineFacts, p *plan) error {
	if !m.template.IsEdited && !p.discardOld {
		return nil
	}
	backup, err := atomicfile.Backup(s.Config, backupSuffix)
	if err == nil {
		s.printText("  saved the former %s as %s", filepath.Base(s.Config), filepath.Base(backup))
	}
	return err
}

// writeFiles writes the secrets first and buoy.yaml last, so that the next run can rely on the secrets if buoy.yaml exists.
// An existing buoy.yaml keeps its owner and mode, unless the daemon could not start with them.
func (s *Setup) writeFiles(p *plan) error {
	for _, f := range p.files {
		if err := atomicfile.ReplacePrivate(f.Path, []byte(f.Text), s.daemonUID); err != nil {
			return err
		}
	}
	switch exists := fileExists(s.Config); {
	case p.config == "":
		return nil
	case exists && s.Machine.canDaemonRead(s.Config):
		return atomicfile.Replace(s.Config, []byte(p.config))
	case exists && p.keepsAdditions: // They may be why the template is private, so only the daemon gains access.
		return atomicfile.ReplacePrivate(s.Config, []byte(p.config), s.daemonUID)
	default: // The file may hold secrets, such as the query of a check's URL.
		return atomicfile.ReplaceForGroup(s.Config, []byte(p.config), s.Machine.daemonGID)
	}
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
