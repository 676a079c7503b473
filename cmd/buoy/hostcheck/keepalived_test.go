package hostcheck

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/vrrp"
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
		status := view.Diagnosis{Addresses: []view.Address{{IP: netip.MustParseAddr("10.0.0.100")}, {IP: netip.MustParseAddr("fd00::100")}}}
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

// TestWarningIfOnlyTheListHasTheAddress: the daemon cannot tell a script that moves the address from a stale list.
func TestWarningIfOnlyTheListHasTheAddress(t *testing.T) {
	t.Parallel()
	const disable, remove = "sudo systemctl disable --now keepalived", "sudo rm " + vrrp.ListPath
	for setting, want := range map[string][]string{
		"virtual_ipaddress { 10.0.0.100 }":        {disable},
		"notify_master /etc/keepalived/master.sh": {disable, remove},
	} {
		root := t.TempDir()
		for path, text := range map[string]string{
			"/etc/keepalived/keepalived.conf":                                "vrrp_instance VI_1 {\n" + setting + "\n}",
			"/etc/systemd/system/multi-user.target.wants/keepalived.service": "",
			vrrp.ListPath: "[10.0.0.100]",
		} {
			err := errors.Join(os.MkdirAll(filepath.Dir(root+path), 0o755), os.WriteFile(root+path, []byte(text), 0o644))
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chtimes(root+vrrp.ListPath, time.Time{}, time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		status := view.Diagnosis{Addresses: []view.Address{{IP: netip.MustParseAddr("10.0.0.100")}}}
		status.Raft.Leader = "lb1"
		found := FindForgottenKeepalived(root, "lb1", status)
		if len(found) != 1 || !slices.Equal(found[0].Commands, want) {
			t.Fatalf("%s: found %+v, want the commands %q", setting, found, want)
		}
		if fact := found[0].Fact(); strings.Contains(fact, vrrp.ListPath) != slices.Contains(want, remove) {
			t.Errorf("%s: %s", setting, fact)
		}
	}
}
