package keepalived

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestTODOsOfHooks converts lines in which SCRIPT is a script in a folder whose name has HAProxy in it.
func TestTODOsOfHooks(t *testing.T) {
	const (
		own     = "virtual_ipaddress { 10.0.0.1 }\n"
		both    = own + "notify_master \"SCRIPT up\"\nnotify_backup \"SCRIPT down\""
		unknown = "aws ec2 assign-private-ip-addresses\n"
		known   = "hcloud floating-ip assign web lb1\n"
		removal = "ip addr del 10.0.0.1/24 dev eth0\n"
		admin   = "needs CAP_NET_ADMIN in AmbientCapabilities= and CapabilityBoundingSet="
	)
	parent := t.TempDir() // The folder of a subtest has a name that is long enough to look like a secret.
	for i, c := range []struct{ name, lines, script, want, unwanted string }{
		{"removal by the provider's script", both, unknown + removal, "TODO: notify_backup (keepalived.conf:4) takes the address off", ""},
		{"removal at a fault", own + "notify_master SCRIPT\nnotify_fault SCRIPT", unknown + "ifconfig eth0:1 down\n", "TODO: notify_fault (keepalived.conf:4) takes the address off", ""},
		{"removal by notify", own + "notify SCRIPT", unknown + "$IP -4 a d $VIP dev eth0\n", "TODO: notify (keepalived.conf:3) takes the address off", ""},
		{"removal beside a cloud", both, known + removal, "TODO: notify_backup (keepalived.conf:4) takes an address off", ""},
		{"removal that never ran", own + "notify_master SCRIPT", unknown + removal, "claim: ", "takes the address off"},
		{"other work", both, unknown, "TODO: notify_backup (keepalived.conf:4) is left out", ""},
		{"other work of notify", own + "notify SCRIPT", known + "[ $3 = BACKUP ] && umount /srv\n", "TODO: notify (keepalived.conf:3) no longer runs", ""},
		{"only a cloud's work", both, known, "now the provider's task", "TODO: notify_backup"},

		{"an address is added", "notify_master SCRIPT", unknown + "ip addr add 10.0.0.1/24 dev eth0\n", admin, "AF_NETLINK"},
		{"a route is replaced", "notify_master SCRIPT", unknown + "/sbin/ip -f inet route replace default via 10.0.0.9\n", admin, ""},
		{"ifconfig", "notify_master SCRIPT", unknown + "ifconfig eth0:1 10.0.0.1 up\n", admin, ""},
		{"arping", "notify_master SCRIPT", unknown + "arping -U 10.0.0.1\n", "needs CAP_NET_RAW", ""},
		{"addresses are shown", "notify_master SCRIPT", unknown + "ip addr show dev eth0\nip a\n", "claim: ", "buoy's unit"},
		{"layer2 has the capability", own + "notify_backup SCRIPT", removal, "on_backup: ", admin},

		{"the script's folder", own + "notify_backup SCRIPT", "cd DIR\n", "on_backup: [", "# TODO"},
		{"the folder before stop", own + "notify_backup \"SCRIPT stop\"", "true\n", "on_backup: [", "# TODO"},
		{"the folder of a log", own + "notify_backup SCRIPT", "date >/var/log/haproxy-keepalived/state\n", "on_backup: [", "# TODO"},
		{"the balancer's own folder", own + "notify_backup SCRIPT", "kill $(cat /run/haproxy/pid)\n", "names HAProxy", ""},
		{"the balancer in a folder", own + "notify_backup SCRIPT", "/etc/init.d/haproxy stop\n", "seems to start or stop HAProxy", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := filepath.Join(parent, fmt.Sprint(i), "keepalived_haproxy")
			script := filepath.Join(dir, "vip.sh")
			expand := strings.NewReplacer("SCRIPT", script, "DIR", dir).Replace
			if err := os.MkdirAll(dir, 0o755); err != nil {
				t.Fatal(err)
			}
			testutil.WriteFile(t, script, "#!/bin/sh\n"+expand(c.script), 0o755)
			r, err := Convert(writeConf(t, "vrrp_instance V {\n"+expand(c.lines)+"\n}\n"), Options{Host: "lb1"})
			if err != nil {
				t.Fatal(err)
			}
			_, got, _ := strings.Cut(r.YAML, "\nprovider:")
			if !strings.Contains(got, c.want) || (c.unwanted != "" && strings.Contains(got, c.unwanted)) {
				t.Errorf("want %q without %q:\n%s", c.want, c.unwanted, r.YAML)
			}
			valid(t, r.YAML)
		})
	}
}
