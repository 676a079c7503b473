package keepalived

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// writeConf writes a keepalived.conf into a folder of its own.
func writeConf(t *testing.T, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "keepalived.conf")
	testutil.WriteFile(t, path, text, 0o600)
	return path
}

// Errors have the line number, but not the text, which may be secret.
func TestMistakes(t *testing.T) {
	const instance = "vrrp_instance V {\n"
	for _, c := range []struct{ text, want string }{
		{"a {\nb {\n}\n", ":1: a: found { without its }"},
		{"a {\n}\n}\n", ":3: found } without its {"},
		{"a\n{\n{", ":3: found { where"},
		{"\n auth_pass \"hunter2", `:2: auth_pass: found an unclosed "`},
		{"priority \\\n 100", ":1: found a \\ at the end"},
		{"$A=$B\n$B=$A\n$A", "endlessly"},
		{"~SEQ(A,1,999999999) b", "more than 20000 lines"},
		{"~SEQ(A,1,999999999) ", "more than 20000 lines"},
		{"~SEQ(A) b", `:1: found ~SEQ(A; understood: `},
		{"~SEQ(A,1,0,2) b", ":1: found ~SEQ(A,1,0,2; understood: "},
		{"~LST({A,B},{1,2},3) b", ":1: found ~LST({A,B},{1,2},3; understood: as many values as names"},
		{"~LIST(A,1) b", ":1: found ~LIST(A,1; understood: "},
		{"include keepalived.conf", "include one another"},
		{"\x7fELF\x00", "is not text"},
		{"a\x00\n\x00", "like UTF-16 without a byte-order mark"},
		{instance + "priority 256\n}", `:2: priority: found "256"; allowed: a whole number, 1..255`},
		{instance + "preempt_delay soon\n}", `:2: preempt_delay: found "soon"`},
		{instance + "unicast_peer {\nlb2\n}\n}", `:3: lb2: found no IP address at the beginning of the line`},
		{instance + "unicast_src_ip lb1\n}", `:2: unicast_src_ip: found "lb1"; allowed: an IP address`},
		{instance + "virtual_ipaddress {\nvip\n}\n}", ":3: vip: found no IP address"},
		{"interface\u00a0eth0", ":1: contains a no-break space (U+00A0); type this line again"},
		{"# “”\n\u00a0\u00a0priority 100", ":2: contains a no-break space"},
		{"script “pidof haproxy”", ":1: contains a typographic quotation mark (U+201C); type"},
		{"script \"pidof haproxy”", ":1: contains a typographic quotation mark (U+201D); type"},
		{"vrrp_script x {\nscript \"curl –s http://a\"\n}\n" + instance + "track_script { x }\n}", ":2: script: contains a typographic dash (U+2013); type"},
		{instance + "virtual_ipaddress {\n{{ vip }}\n}\n}", ":3: found {{: this is a template; convert the file that is made from it"},
		{instance + "state MASTER; priority 150; # high\n}", ":2: found a ; between settings"},
		{"{% for i in all %}", ":1: found {%: this is a template"},
		{"priority <%= @priority %>", ":1: found <%: this is a template"},
		{instance + "priority ${PRIORITY}\n}", ":2: found ${PRIORITY}: this is a template"},
		{instance + "priority ${PRIORITY:-hunter2}\n}", ":2: found ${PRIORITY: this is a template"},
		{instance + "interface $IFACE\n}", ":2: interface: found $IFACE: this is a template"},
		{instance + "interface eth1;\n}", `:2: interface: found "eth1;"; allowed: `},
		{instance + "virtual_ipaddress {\n@VIP@ dev eth0\n}\n}", ":3: found @VIP@: this is a template"},
		{instance + "virtual_ipaddress {\n%VIP%\n}\n}", ":3: %VIP%: found %VIP%: this is a template"},
		{instance + "unicast_peer {\n%s\n}\n}", ":3: %s: found no IP address"},
		{instance + "priority K8S_PRIO\n}", ":2: priority: found K8S_PRIO: this is a template"},
		{instance + "priority $PRIORITY\n}", ":2: priority: found $PRIORITY: this is a template"},
		{instance + "virtual_ipaddress {\n__VIP__/24\n}\n}", ":3: __VIP__/24: found __VIP__: this is a template"},
		{instance + "virtual_ipaddress {\nVIP_GOES_HERE\n}\n}", "found VIP_GOES_HERE: this is a template"},
		{instance + "virtual_ipaddress {\n0.0.0.0\n}\n}", ":3: 0.0.0.0: found no IP address"},
		{"vrrp_instance {\n}", ":1: vrrp_instance: found no name"},
		{"vrrp_script x {\nscript\n}\n" + instance + "track_script { x }\n}", ":2: script: found no command"},
		{"vrrp_script x {\nscript a\nweight 1000\n}\n" + instance + "track_script { x }\n}", `:3: weight: found weight "1000"`},
		{instance + "priority ${_ENV PRIORITY}\n}", ":2: priority: found ${_ENV PRIORITY}: buoy cannot see"},
		{instance + "state ${_ENV STATE}\n}", ":2: state: found ${_ENV STATE}: buoy cannot see"},
		{instance + "virtual_ipaddress { ${_ENV VIP}/24 }\n}", ":2: found ${_ENV VIP}: buoy cannot see"},
		{instance + "virtual_ipaddress { 10.0.0.1 dev ${_ENV CARD} }\n}", ":2: 10.0.0.1: found ${_ENV CARD}: buoy"},
		{instance + "notify_backup \"/tell ${_ENV WHOM}\"\n}", ":2: notify_backup: found ${_ENV WHOM}: buoy"},
		{"vrrp_script x {\nscript \"/ask ${_ENV PORT}\"\n}\n" + instance + "track_script { x }\n}", ":2: script: found ${_ENV PORT}"},
		{instance + "notify_master /move-ip 203.0.113.10 ${_ENV ID}\n}", ":2: notify_master: found ${_ENV ID}"},
		{"global_defs { smtp_alert ${_ENV MAIL} }\n" + instance + "}", ":1: smtp_alert: found ${_ENV MAIL}"},
		{"vrrp_script ${_ENV NAME} {\nscript a\n}\n" + instance + "}", ":1: vrrp_script: found ${_ENV NAME}"},
		{instance + "authentication\nauth_pass hunter2\n}", ":2: authentication: found no {"},
		{"vrrp_track_process x {\nprocess ${_ENV NAME}\n}\n" + instance + "track_process { x }\n}", ":2: process: found ${_ENV NAME}"},
		{"include ${_ENV FOLDER}/*.conf", ":1: found ${_ENV FOLDER}: buoy cannot see"},
		{instance + "auth_pass ${_ENV PASSWORD:-hunter2}\n}", ":2: found ${_ENV : this is a template"},
		{"global_defs {\n}", "nothing to convert"},
	} {
		_, err := Convert(writeConf(t, c.text), Options{Host: "lb1"})
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v; want %s", c.text, err, c.want)
		}
	}
}

func TestEnvironmentWhereBuoyNeedsNoValue(t *testing.T) {
	r, err := Convert(writeConf(t, `global_defs {
		router_id ${_ENV HOSTNAME}
		notification_email { "${_ENV TO}" }
		notification_email_from "${_ENV FROM}"
		smtp_server ${_ENV MAIL}
		smtp_alert
	}
	vrrp_script unused {
		script "/ask ${_ENV PORT}"
	}
	$KEYS=${_ENV CREDENTIALS_DIRECTORY}
	vrrp_instance WEB {
		interface eth0
		auth_hmac {
			key 1 file:${_ENV CREDENTIALS_DIRECTORY}/vrrp51
			key 2 file:${KEYS}/vrrp52
			key 3 hex:hunter2
			active_key 1
		}
		authentication { auth_pass ${_ENV PASSWORD} }
		virtual_ipaddress { 10.0.0.100 }
	}
	vrrp_instance DB {
		notify_backup "/tell ${_ENV WHOM}"
		virtual_ipaddress { 10.0.0.9 }
	}`), Options{Host: "lb1", Instance: "WEB"})
	if err != nil {
		t.Fatal(err)
	}
	isWrong := strings.Contains(r.YAML, "_ENV") || strings.Contains(r.YAML, "hunter2")
	if isWrong || len(r.Missing) > 0 || !strings.Contains(r.YAML, "10.0.0.100") {
		t.Errorf("missing: %q, in:\n%s", r.Missing, r.YAML)
	}
}

// For every input, reading ends without a panic, and the result is valid.
func FuzzConvert(f *testing.F) {
	for _, path := range []string{"digitalocean", "nopreempt", "checks", "shared", "sync-group", "active-active", "dual-stack", "aws", "other-cloud"} {
		text, err := os.ReadFile(filepath.Join("testdata", path+".conf"))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(text))
	}
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "include") || slices.Contains([]byte(text), 0) {
			return // other files are not what is tried here
		}
		if r, err := Convert(writeConf(t, text), Options{Host: "lb1"}); err == nil {
			valid(t, r.YAML)
		}
	})
}

func TestLimitOfAddresses(t *testing.T) {
	convert := func(count int) error {
		text := "\nvrrp_instance V {\ninterface eth0\nvirtual_ipaddress {\n"
		for i := range count {
			text += fmt.Sprintf("10.1.%d.%d\n", i/256, i%256)
		}
		_, err := Convert(writeConf(t, text+"}\n}\n"), Options{Host: "lb1"})
		return err
	}
	if err := convert(256); err != nil {
		t.Error(err)
	}
	const want = "keepalived.conf:2: vrrp_instance: found 257 addresses; allowed: at most 256"
	if err := convert(257); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %s", err, want)
	}
}
