//go:build full

package systemd

import (
	"os"
	"strings"
	"testing"
)

// TestUpgradeWithoutTerminal upgrades from each release as tools do, which answer no question. In the debs of these
// releases, the files in /etc are conffiles.
func TestUpgradeWithoutTerminal(t *testing.T) {
	root := os.Getenv("BUOY_SYSTEMD")
	if root == "" {
		t.Skip("run it with: make systemd")
	}
	sweepGroups(t)
	newCloud(t)
	r, secret := readReadme(t), newSecret(t)
	m := bootMachine(t, root, 1)
	m.plug()
	m.up()
	m.balances()
	m.hasNextRelease()
	for _, release := range []string{"8c10a5d", "384fc80", "9ea1f52"} {
		m.hasRelease(release, "buoy_old.deb")
		m.upgradesUnedited()
		m.runsEdited(r, secret)
		m.replacesPackage("apt install -y ./next.deb </dev/null")
		m.run("dpkg --purge buoy")
	}

	// The upgrade from 384fc80 to 9ea1f52 stops at a question. What comes next needs no help.
	m.hasRelease("384fc80", "buoy_old.deb")
	m.hasRelease("9ea1f52", "asking.deb")
	m.runsEdited(r, secret)
	m.run("if apt install -y ./asking.deb </dev/null; then exit 1; fi")
	m.replacesPackage("apt install -y ./next.deb </dev/null")

	m.replacesPackage("apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./asking.deb </dev/null")
	m.replacesPackage("DEBIAN_FRONTEND=noninteractive apt install -y ./next.deb </dev/null")
	m.run("apt remove -y buoy; md5sum --check sums")
	m.replacesPackage("apt install -y ./next.deb </dev/null; systemctl enable --now buoy")
	m.purge()
}

// hasRelease packs an earlier release for m.
func (m *machine) hasRelease(commit, name string) {
	m.t.Helper()
	deb := m.t.TempDir() + "/" + name
	run(m.t, "test/systemd/release", commit, deb)
	m.copy(deb)
}

// hasNextRelease packs what was built as a release in which each configuration file has changed.
func (m *machine) hasNextRelease() {
	m.t.Helper()
	m.copy(built(m.t, ".deb"))
	m.run(`dpkg-deb --raw-extract buoy_*.deb next; rm buoy_*.deb
		sed -i 's/^Version: .*/&.next/' next/DEBIAN/control
		find next -name buoy.yaml -o -name '*.conf' | xargs sed -i '$a # changed'
		dpkg-deb -Znone --build next next.deb`)
}

// runsEdited installs buoy_old.deb as the docs say, and edits each configuration file.
func (m *machine) runsEdited(r readme, secret string) {
	m.t.Helper()
	m.hasSecrets(secret)
	m.write("/root/"+m.name+".yaml", r.configuration(m))
	m.run(r.install(m))
	m.run(`for file in $(find /etc -type f -name 'buoy.*'); do echo '# edited' >>$file; md5sum $file; done >sums`)
}

// replacesPackage wants a script to keep what was edited, and to leave the daemon of the installed package running.
func (m *machine) replacesPackage(script string) {
	m.t.Helper()
	m.t.Log(m.run(script))
	m.run("md5sum --check sums")
	version := strings.TrimSpace(strings.TrimPrefix(m.run("buoy version"), "buoy "))
	m.until("its daemon is the installed one", "buoy status --json", `"version": "`+version+`"`)
}

// upgradesUnedited interrupts an upgrade before the new package's script. In the end, there is what a new machine has.
func (m *machine) upgradesUnedited() {
	m.t.Helper()
	m.run(`dpkg --install buoy_old.deb
		dpkg --unpack next.deb
		dpkg --configure --pending </dev/null
		tail -n 1 /etc/needrestart/conf.d/buoy.conf | grep '^# changed$'
		test "$(stat -c '%a %U %G' /etc/buoy/buoy.yaml)" = '644 root root'
		dpkg --purge buoy`)
}
