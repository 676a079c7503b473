package setup

import (
	"os"

	"github.com/buoy-lb/buoy/internal/atomicfile"
)

// daemonUser is the user of examples/buoy.sysusers.
const daemonUser = "buoy"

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
