package proc

import (
	"os"
	"testing"
)

func TestServiceOfAControlGroup(t *testing.T) {
	for groups, want := range map[string]string{
		"0::/system.slice/haproxy.service\n":                                                  "haproxy.service",
		"9:name=systemd:/\n0::/system.slice/system-haproxy.slice/haproxy@eu.service/worker\n": "haproxy@eu.service",
		"4:memory:/\n1:name=systemd:/system.slice/haproxy.service\n0::/\n":                    "haproxy.service",
		"0::/system.slice/docker-5d1a.scope\n":                                                "",
		"0::/system.slice/docker-5d1a.scope/system.slice/haproxy.service\n":                   "", // its own systemd
		"12:cpu:/docker/5d1a/system.slice/haproxy.service\n0::/docker/5d1a\n":                 "",
		"0::/user.slice/user-1000.slice/session-3.scope\n":                                    "",
		"0::/user.slice/user-1000.slice/user@1000.service/app.slice/haproxy.service\n":        "",
		"0::/\n": "",
	} {
		dir := t.TempDir()
		if err := os.WriteFile(dir+"/cgroup", []byte(groups), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := Process(dir).Service(); got != want {
			t.Errorf("%q: got %q, want %q", groups, got, want)
		}
	}
}

func TestSharedServiceIsNotSeparate(t *testing.T) {
	newProcess := func(service string) Process {
		dir := t.TempDir()
		if err := os.WriteFile(dir+"/cgroup", []byte("0::/system.slice/"+service+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return Process(dir)
	}
	for service, want := range map[string]string{"runner.service": "", "haproxy.service": "haproxy.service"} {
		if got := newProcess(service).serviceApartFrom(newProcess("runner.service")); got != want {
			t.Errorf("%s: got %q, want %q", service, got, want)
		}
	}
}
