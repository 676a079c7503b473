package keepalived

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCommentOnUncheckedHAProxy: the comment is missing only if HAProxy is checked, or if the balancer is clearly another one.
func TestCommentOnUncheckedHAProxy(t *testing.T) {
	for _, c := range []struct {
		command, script string
		wantsComment    bool
	}{
		{"", "", true},
		{"pidof haproxy", "", false},
		{"pidof nginx", "", false},
		{"systemctl is-active traefik", "", false},
		{"/nowhere/check_envoy.sh", "", false},
		{"pidof sshd", "", true},
		{"curl -f http://127.0.0.1/", "", true},
		{"/nowhere/check_apiserver.sh", "", true},
		{"SCRIPT", "pidof haproxy", true},
		{"SCRIPT", "pidof nginx", false},
		{"SCRIPT", "pidof nginx && pidof haproxy", true},
		{"SCRIPT", "# nginx is gone\ncurl -f http://127.0.0.1/", true},
	} {
		dir, err := os.MkdirTemp("", "script") // The path of t.TempDir has this test's name, and so names HAProxy.
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		script, path := filepath.Join(dir, "check"), filepath.Join(dir, "keepalived.conf")
		conf := "vrrp_instance V {\nvirtual_ipaddress { 10.0.0.1 }\n}\n"
		if c.command != "" {
			conf = watching(strings.Replace(c.command, "SCRIPT", script, 1)) + strings.Replace(conf, "\n", "\ntrack_script {\nchk\n}\n", 1)
		}
		if err := errors.Join(os.WriteFile(script, []byte("#!/bin/sh\n"+c.script+"\n"), 0o700), os.WriteFile(path, []byte(conf), 0o600)); err != nil {
			t.Fatal(err)
		}
		r, err := Convert(path, Options{Host: "lb1"})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(r.YAML, "#the-check-of-haproxy") != c.wantsComment {
			t.Errorf("%+v:\n%s", c, r.YAML)
		}
	}
}

// TestChecksThatNameDevTCP: only bash knows that path.
func TestChecksThatNameDevTCP(t *testing.T) {
	const tcp, bash = `tcp: {address: "127.0.0.1:80"}`, "command: [/bin/bash, -c, "
	for command, want := range map[string]string{
		"</dev/tcp/127.0.0.1/80":                                     tcp,
		"< /dev/tcp/127.0.0.1/80":                                    tcp,
		"timeout 1 bash -c '< /dev/tcp/127.0.0.1/80'":                tcp,
		"/bin/sh -c '<  /dev/tcp/127.0.0.1/80'":                      tcp,
		"echo >/dev/tcp/127.0.0.1/80":                                bash,
		"/bin/sh -c 'exec 3<>/dev/tcp/127.0.0.1/80'":                 bash,
		"test -e /run/up && </dev/tcp/127.0.0.1/80":                  bash,
		"< /dev/tcp/127.0.0.1/80 && < /dev/tcp/::1/443":              bash,
		"bash -c 'grep -q ^220 < /dev/tcp/127.0.0.1/80'":             "grep -q",
		"bash -c '! </dev/tcp/127.0.0.1/80'":                         "! <",
		"docker exec lb sh -c '< /dev/tcp/127.0.0.1/80'":             "docker, exec, lb, sh",
		"timeout 1 sh -c 'echo > /dev/tcp/127.0.0.1/80'":             "/bin/bash, -c",
		"/usr/bin/env timeout -s 9 2 sh -c '</dev/tcp/127.0.0.1/80'": tcp,
		"nice env LC_ALL=C sh -ec 'echo >/dev/tcp/127.0.0.1/80'":     "/bin/bash, -ec",
		"< /dev/tcp/127.0.0.1/http":                                  bash,
	} {
		r, err := Convert(writeConf(t, watching(command)+"vrrp_instance V {\ntrack_script {\nchk\n}\n}\n"), Options{Host: "lb1"})
		if err != nil || !strings.Contains(r.YAML, want) {
			t.Errorf("%s: want %s; got %v, %+v", command, want, err, r)
		}
	}
}
