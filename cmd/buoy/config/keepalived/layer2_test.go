package keepalived

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// formatOn returns an instance with this address on this interface, and further settings.
func formatOn(iface, address, settings string) string {
	const format = "vrrp_instance on_%[1]s {\ninterface %[1]s\nvirtual_ipaddress {\n%s\n}\n%s\n}\n"
	return fmt.Sprintf(format, iface, address, settings)
}

func TestSeveralInterfaces(t *testing.T) {
	const merged = "[{eth0 [198.51.100.100]} {eth2 [10.115.0.100]}]"
	inside := func(settings string) string { return formatOn("eth2", "10.115.0.100", settings) }
	outside := func(settings string) string { return formatOn("eth0", "198.51.100.100", settings) }
	const tracksBoth, script = "track_interface {\neth0 weight -5\neth2\n}", "vrrp_script c {\nscript /bin/true\n}\n"
	for name, test := range map[string]struct{ conf, route, want, comment string }{
		"separate instances": {conf: inside("") + outside(""), want: merged, comment: "now move together"},
		"a sync group": {
			conf: "vrrp_sync_group g {\ngroup {\non_eth2\non_eth0\n}\n}\n" + inside("") + outside(""), want: merged,
		},
		"a dev for each": {
			conf: formatOn("eth9", "10.115.0.100 dev eth2\n198.51.100.100 dev eth0", ""), want: merged,
		},
		"both track both":    {conf: inside(tracksBoth) + outside(tracksBoth), want: merged, comment: "needs no check"},
		"one tracks another": {conf: inside("track_interface {\neth0\n}") + outside(""), want: merged},
		"both are private": {
			conf: inside("") + formatOn("eth0", "192.168.7.100", ""), route: "eth0",
			want: "[{eth0 [192.168.7.100]} {eth2 [10.115.0.100]}]",
		},
		"three, with IPv6": {
			conf: outside("") + inside("") + formatOn("bond0.7", "fd01::100/64", ""),
			want: "[{eth0 [198.51.100.100]} {eth2 [10.115.0.100]} {bond0.7 [fd01::100]}]",
		},
		"the inside has public IPv6": {
			conf: formatOn("eth2", "2001:db8:1::100", "") + formatOn("eth0", "192.168.7.100", ""), route: "eth0",
			want: "[{eth0 [192.168.7.100]} {eth2 [2001:db8:1::100]}]", comment: "TODO: is eth0 the outside interface?",
		},
		"nothing shows the outside": {
			conf: inside("") + formatOn("eth0", "192.168.7.100", ""),
			want: "[{eth2 [10.115.0.100]} {eth0 [192.168.7.100]}]", comment: "TODO: is eth2 the outside interface?",
		},
		"a script that uses no API": {
			conf: inside("notify /bin/true") + outside("notify /bin/true"),
			want: merged, comment: "notify: [/bin/true]",
		},
		"a dev is a virtual MAC address": {
			conf: formatOn("eth0", "198.51.100.100\n198.51.100.101 dev vrrp.51", "use_vmac"),
			want: "[{eth0 [198.51.100.100 198.51.100.101]}]",
		},
		"a message about the floating IP": {
			conf: formatOn("eth0", "198.51.100.100\n10.115.0.100 dev eth2",
				`notify_master "/usr/bin/curl -d 'has the floating IP' https://chat.example.com"`),
			want: merged,
		},
		"a script of another hoster": {
			conf: formatOn("eth0", "198.51.100.100\n10.115.0.100 dev eth2", `notify_master "/missing 198.51.100.100"`),
			want: "[]", comment: `claim: [/missing, "{ip}"]`,
		},
		"a dev is lo": {
			conf: formatOn("eth0", "198.51.100.100\n10.115.0.100 dev lo", ""),
			want: "[{eth0 [198.51.100.100]}]", comment: "lo has no neighbours",
		},
		"a refresh": {conf: outside("") + inside("garp_master_refresh 10"), want: merged, comment: "once a minute"},
		"a global refresh": {
			conf: "global_defs {\nvrrp_garp_master_refresh 5\n}\n" + outside("") + inside(""),
			want: merged, comment: "once a minute",
		},

		"an instance on lo": {conf: outside("") + formatOn("lo", "10.115.0.100", ""), want: "differ in what moves"},
		"another check": {
			conf: script + outside("track_script {\nc\n}") + inside(""), want: "differ in their checks",
		},
		"a third interface": {
			conf: outside("track_interface {\neth7\n}") + inside(""), want: "differ in their checks",
		},
		"another preemption": {conf: outside("nopreempt") + inside(""), want: "differ in preemption"},
		"another priority and preemption, on lo": {
			conf: outside("priority 101\nnopreempt") + formatOn("lo", "10.115.0.100", ""), want: "so each is a cluster",
		},
		"another priority and preemption": {
			conf: outside("priority 101\npreempt_delay 5") + inside(""), want: "prefer the same balancer",
		},
		"another priority, and a third with another check": {
			conf: script + outside("priority 101") + inside("") +
				formatOn("eth3", "10.116.0.100", "track_script {\nc\n}"),
			want: "differ in their checks",
		},
		"another priority": {
			conf: outside("priority 101") + inside(""), want: "prefer the same balancer in every instance",
		},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "keepalived.conf")
			if err := os.WriteFile(path, []byte(test.conf), 0o600); err != nil {
				t.Fatal(err)
			}
			r, err := Convert(path, Options{Host: "lb1", RouteInterface: test.route})
			if err != nil {
				if !strings.Contains(err.Error(), test.want) {
					t.Errorf("%v; want %s", err, test.want)
				}
				return
			}
			c, err := config.Parse("buoy.yaml", []byte(r.YAML))
			if err != nil || fmt.Sprint(c.ListInterfaces()) != test.want || len(c.Checks) > 0 ||
				!strings.Contains(r.YAML, test.comment) {
				t.Errorf("%v; want %s, no check, and the comment %q:\n%s", err, test.want, test.comment, r.YAML)
			}
		})
	}
}
