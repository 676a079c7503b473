package vrrpconf

import (
	"fmt"
	"strings"
	"testing"
)

func TestListMovedIPs(t *testing.T) {
	instance := func(lines string) string { return "vrrp_instance VI_1 {\n" + lines + "\n}\n" }
	virtual := func(lines string) string { return instance("virtual_ipaddress {\n" + lines + "\n}") }
	for _, c := range []struct {
		name, text, want string
		others           []string
	}{
		{"both blocks", instance("virtual_ipaddress { 10.0.0.1/24 brd 10.0.0.255 }\nvirtual_ipaddress_excluded { FD00:0::01/64 }"), "[10.0.0.1 fd00::1]", nil},
		{"a part in a variable", "$NET=10.0.0\n" + virtual("${NET}.10"), "[10.0.0.10]", nil},
		{"a variable of several lines", "$ALL= \\\n 10.0.0.1 \\\n 10.0.0.2\n" + virtual("$ALL"), "[10.0.0.1 10.0.0.2]", nil},
		{"a sequence", virtual("~SEQ(N, 1, 2) 10.0.0.${N}"), "[10.0.0.1 10.0.0.2]", nil},
		{"another host", virtual("@lb1 10.0.0.1\n@lb2 10.0.0.2"), "[10.0.0.1]", nil},
		{"includes four deep", "include {a,x}", "[10.0.0.1]", []string{"a", "include b", "b", "include c", "c", "include d", "d", virtual("10.0.0.1")}},
		{"an interface from the environment", virtual("10.0.0.1 dev ${_ENV CARD}\n10.0.0.2"), "[10.0.0.1 10.0.0.2]", nil},
		{"outside of its instance", instance("") + "virtual_ipaddress { 10.0.0.1 }", "[]", nil},
		{"a comment", virtual("# 10.0.0.1\n! 10.0.0.2"), "[]", nil},
		{"an argument", instance(`notify_master "/assign-ip 203.0.113.10 101"`), "[203.0.113.10]", nil},
		{"an argument beside a placeholder", instance("virtual_ipaddress { 10.0.0.1 }\nnotify \"/assign-ip 203.0.113.10\""), "[10.0.0.1 203.0.113.10]", nil},
		{"a private argument", instance(`notify_master "/move 10.0.0.1"`), "[10.0.0.1]", nil},
		{"a private argument beside an address", instance("virtual_ipaddress { 10.0.0.1 }\nnotify_master \"/tell 10.0.0.2\""), "[10.0.0.1]", nil},
		{"a shell", instance(`notify_master "/bin/sh -c 'cd /srv && ./assign-ip 203.0.113.10'"`), "[203.0.113.10]", nil},
		{"a group", "vrrp_sync_group G {\nnotify_master \"/assign-ip 203.0.113.10\"\n}", "[203.0.113.10]", nil},
		{"a log line", instance(`notify_master "/usr/bin/logger 203.0.113.10"`), "[]", nil},
		{"a URL", instance(`notify_master "/usr/bin/curl http://203.0.113.10/"`), "[]", nil},
		{"another state", instance(`notify_backup "/tell 203.0.113.10"`), "[]", nil},
		{"a check", "vrrp_script site {\nscript \"/ask 203.0.113.10\"\n}", "[]", nil},
		{"a virtual server", "$VIP=10.0.0.1\nvirtual_server $VIP 80 {\nreal_server 10.0.1.1 80 {\nnotify_down \"/tell 10.0.0.1\"\n}\n}", "[]", nil},
	} {
		file, err := Parse(writeConf(t, c.text, c.others...), "lb1")
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := fmt.Sprint(file.ListMovedIPs()); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// TestListMovedIPsAfterAMistake has files with which keepalived 2.2.7 adds the addresses.
func TestListMovedIPsAfterAMistake(t *testing.T) {
	const earlier = "vrrp_instance DB {\nvirtual_ipaddress {\n10.0.0.9\n}\n}\n"
	const clean = earlier + `vrrp_instance WEB {
		unicast_peer {
			10.0.0.3
		}
		authentication {
			auth_pass secret
		}
		virtual_ipaddress {
			10.0.0.1/24
			10.0.0.2
		}
		notify_master "/assign-ip 203.0.113.10 10.0.0.4"
	}
	static_ipaddress {
		10.0.0.5
	}
	`
	for name, changes := range map[string][]string{
		"a { in the password":            {"secret", "sec{ret"},
		"two in the password":            {"secret", "sec{{ret"},
		"no { after vrrp_instance":       {"WEB {", "WEB"},
		"no { after authentication":      {"authentication {", "authentication"},
		"no { after virtual_ipaddress":   {"\tvirtual_ipaddress {", "virtual_ipaddress"},
		"two after virtual_ipaddress":    {"\tvirtual_ipaddress {", "virtual_ipaddress { {"},
		"no } after an earlier instance": {"}\n}\n", "}\n"},
		"a stray { and a missing one":    {"secret", "sec{ret", "WEB {", "WEB"},
		"no { after unicast_peer":        {"unicast_peer {", "unicast_peer"},
		"a { in global_defs":             {"vrrp_instance DB", "global_defs {\nrouter_id a{b\n}\nvrrp_instance DB"},
	} {
		file, _ := Parse(writeConf(t, strings.NewReplacer(changes...).Replace(clean)), "lb1")
		if got, want := fmt.Sprint(file.ListMovedIPs()), "[10.0.0.9 10.0.0.1 10.0.0.2 203.0.113.10]"; got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
	}
}

// TestBodyWithoutAnInstanceMovesNothing: keepalived ignores it too.
func TestBodyWithoutAnInstanceMovesNothing(t *testing.T) {
	const running = "vrrp_instance DB {\nvirtual_ipaddress { 10.0.0.9 }\n}\n"
	const body = " WEB {\nvirtual_ipaddress { 10.0.0.1 }\nnotify_master \"/assign-ip 203.0.113.10\"\n}\n"
	for _, text := range []string{
		running + "#vrrp_instance" + body,
		"#vrrp_instance" + body + running,
		running + "@lb2 vrrp_instance" + body,
		running + "old_vrrp_instance" + body + "}",
	} {
		file, _ := Parse(writeConf(t, text), "lb1")
		if got := fmt.Sprint(file.ListMovedIPs()); got != "[10.0.0.9]" {
			t.Errorf("%q: %s", text, got)
		}
	}
}

// FuzzListMovedIPs: the daemon uses what it has understood of any file, so no mistake may cause a panic.
func FuzzListMovedIPs(f *testing.F) {
	for _, text := range []string{"\u00a0\n{", "vrrp_instance V {\n\u2003\nnotify \"\nvirtual_ipaddress { \u00a0 }", "}\n$A= \\\n\u00a0\n$A {"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "include") {
			return // Other files are not what is tried here.
		}
		file, _ := Parse(writeConf(t, text), "lb1")
		file.ListMovedIPs()
	})
}
