package vrrp

import (
	"os"
	"testing"
)

func TestRemovedOrMaskedKeepalivedIsNotEnabled(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	unit, wants := root+"/keepalived.service", root+"/etc/systemd/system/multi-user.target.wants"
	for _, step := range []struct {
		name string
		do   func() error
		want bool
	}{
		{"never installed", func() error { return os.MkdirAll(wants, 0o755) }, false},
		{"removed", func() error { return os.Symlink(unit, wants+"/keepalived.service") }, false},
		{"enabled", func() error { return os.WriteFile(unit, nil, 0o644) }, true},
		{"masked", func() error { return os.Symlink(os.DevNull, root+"/etc/systemd/system/keepalived.service") }, false},
	} {
		if err := step.do(); err != nil || KeepalivedIsEnabled(root) != step.want {
			t.Errorf("%s: %v; want enabled: %v", step.name, err, step.want)
		}
	}
}
