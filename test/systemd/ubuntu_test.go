//go:build machines

package systemd

import (
	"strings"
	"testing"
	"time"
)

// TestWithUbuntusTools goes from the installation to the purge with uutils and sudo-rs, which Ubuntu 26.04 has in place of
// GNU coreutils and sudo. The machines are still Debian, with Debian's packages of these programs.
func TestWithUbuntusTools(t *testing.T) {
	s, _ := onDigitalOcean(t, 100*time.Millisecond)
	for _, m := range s.machines {
		m.installUbuntusTools()
		m.wantUbuntusTools()
	}

	s.setUp()
	for _, m := range s.machines {
		// The daemon may open Debian's socket through the group haproxy, so setup has no reason to add another.
		if sockets := m.run("grep 'stats socket' /etc/haproxy/haproxy.cfg"); strings.Count(sockets, "\n") != 1 {
			t.Errorf("%s: want only Debian's stats socket:\n%s", m.name, sockets)
		}
		m.run("sudo buoy doctor; sudo -u buoy buoy check /etc/buoy/buoy.yaml")
	}

	s.checkFailover()
	s.machines[0].run("sudo systemctl start haproxy")

	for _, m := range s.machines {
		m.upgrade("voters  3 of 3 up")
	}
	s.awaitServedBy("lb1", "lb2", "lb3")

	for _, m := range s.machines {
		m.run("rm /etc/haproxy/haproxy.cfg.before-buoy") // The backup belongs to the operator, so a purge leaves it.
		m.purge()
		m.wantUbuntusTools()
	}
}

// installUbuntusTools replaces sudo, and each program of GNU coreutils that uutils has, by a link, as Ubuntu does.
func (m *machine) installUbuntusTools() {
	m.t.Helper()
	m.run(`for tool in /usr/lib/cargo/bin/coreutils/* /usr/lib/cargo/bin/sudo; do
			for folder in /usr/bin /usr/sbin; do
				if [ -e "$folder/${tool##*/}" ]; then ln -sf "$tool" "$folder/"; fi
			done
		done`)
}

// wantUbuntusTools fails the test unless the programs that the machine finds in its PATH are those of uutils and sudo-rs.
func (m *machine) wantUbuntusTools() {
	m.t.Helper()
	// "command -v" would name the shell's builtin test.
	m.run(`for tool in test [ cp install mv rm rmdir sha256sum sync; do
			dpkg --search "$(readlink -f "$(which "$tool")")" | grep '^rust-coreutils: '
		done
		sudo --version 2>&1 | grep '^sudo-rs '`)
}
