package hostcheck

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestFindForgottenKeepalived has a keepalived that is enabled. test/systemd has one that runs, and one whose file is not readable.
func TestFindForgottenKeepalived(t *testing.T) {
	t.Parallel()
	const instance = "vrrp_instance VI_1 {\n virtual_ipaddress {\n  10.0.0.100/24 dev eth0\n }\n}\n"
	for name, test := range map[string]struct {
		conf, included              string
		isPaused, lacksLeader, want bool
	}{
		"the floating IP":  {conf: instance, want: true},
		"a pause":          {conf: instance, isPaused: true},
		"no leader yet":    {conf: instance, lacksLeader: true},
		"another address":  {conf: "vrrp_instance VI_1 {\n virtual_ipaddress { 10.0.0.10 110.0.0.100 }\n}"},
		"another spelling": {conf: "vrrp_instance VI_1 {\r\n virtual_ipaddress { FD00:0::0100/64 }\r\n}", want: true},
		"an include":       {conf: "include conf.d/*.conf", included: instance, want: true},
		"a file beside it": {conf: "# include conf.d/*.conf\nvrrp_instance VI_2 {\n}", included: instance},
	} {
		root := t.TempDir()
		for path, text := range map[string]string{
			"keepalived/keepalived.conf": test.conf, "keepalived/conf.d/web.conf": test.included,
			"systemd/system/multi-user.target.wants/keepalived.service": "",
		} {
			path = filepath.Join(root, "etc", path)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		status := view.Status{Addresses: []view.Address{{IP: netip.MustParseAddr("10.0.0.100")}, {IP: netip.MustParseAddr("fd00::100")}}}
		if !test.lacksLeader {
			status.Raft.Leader = "lb1"
		}
		if test.isPaused {
			status.Paused = &fsm.Pause{}
		}
		if found := FindForgottenKeepalived(root, "lb1", status); (len(found) > 0) != test.want {
			t.Errorf("%s: found %+v", name, found)
		}
	}
}
