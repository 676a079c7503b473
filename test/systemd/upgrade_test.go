//go:build machines

package systemd

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/releases"
)

// TestUpgradeWithoutTerminal upgrades from each release as tools do, which answer no question. In the debs of the
// first three releases, the files in /etc are conffiles.
func TestUpgradeWithoutTerminal(t *testing.T) {
	root := requireImage(t)
	sweepGroups(t)
	newCloud(t)
	r, secret := readReadme(t), newSecret(t)
	m := bootMachine(t, root, 1)
	m.configureNetwork()
	m.awaitBoot()
	m.balances()
	m.hasNextRelease()
	for _, release := range releases.All {
		m.hasRelease(release, "buoy_old.deb")
		m.upgradesUnedited()
		m.runsEdited(r, secret)
		m.replacesPackage("apt install -y ./next.deb </dev/null")
		m.run("dpkg --purge buoy")
	}

	// The upgrade from the second release to the third stops at a question. What comes next needs no help.
	m.hasRelease(releases.All[1], "buoy_old.deb")
	m.hasRelease(releases.All[2], "asking.deb")
	m.runsEdited(r, secret)
	m.run("if apt install -y ./asking.deb </dev/null; then exit 1; fi")
	m.replacesPackage("apt install -y ./next.deb </dev/null")

	m.replacesPackage("apt install -y --allow-downgrades -o Dpkg::Options::=--force-confold ./asking.deb </dev/null")
	m.replacesPackage("DEBIAN_FRONTEND=noninteractive apt install -y ./next.deb </dev/null")
	m.run("apt remove -y buoy; md5sum --check sums")
	m.replacesPackage("apt install -y ./next.deb </dev/null; systemctl enable --now buoy")
	m.purge()
}

// hasRelease packs a release for m.
func (m *machine) hasRelease(release, name string) {
	m.t.Helper()
	m.copyToHome(packRelease(m.t, release, name))
}

// packRelease returns the path of a release's deb. The recent releases have their own programs. The older ones have today's program,
// which need not be built again, and which understands today's README.
func packRelease(t *testing.T, release, name string) string {
	t.Helper()
	program, deb := "bin/buoy", filepath.Join(t.TempDir(), name)
	if slices.Contains(releases.Recent, release) {
		program = buildRelease(t, release)
	}
	runOnHost(t, "test/systemd/release", release, program, deb)
	return deb
}

// buildRelease returns the path of a release's program. The file has the name older.
func buildRelease(t *testing.T, release string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "older")
	if err := releases.Build(t.Context(), ".", release, program); err != nil {
		t.Fatal(err)
	}
	return program
}

// hasNextRelease packs what was built as a release in which each configuration file has changed.
func (m *machine) hasNextRelease() {
	m.t.Helper()
	m.copyToHome(findBuiltPackage(m.t, ".deb"))
	m.run(`dpkg-deb --raw-extract buoy_*.deb next; rm buoy_*.deb
		sed -i 's/^Version: .*/&.next/' next/DEBIAN/control
		find next -name buoy.yaml -o -name '*.conf' | xargs sed -i '$a # changed'
		dpkg-deb -Znone --build next next.deb`)
}

// runsEdited installs buoy_old.deb as the docs say, and edits each configuration file.
func (m *machine) runsEdited(r readme, secret string) {
	m.t.Helper()
	m.hasSecrets(secret)
	m.writeFile("/root/"+m.name+".yaml", r.configuration(m))
	m.run(r.install(m))
	m.run(`for file in $(find /etc -type f -name 'buoy.*'); do echo '# edited' >>$file; md5sum $file; done >sums`)
}

// replacesPackage wants a script to keep what was edited, and to leave the daemon of the installed package running.
func (m *machine) replacesPackage(script string) {
	m.t.Helper()
	m.t.Log(m.run(script))
	m.run("md5sum --check sums")
	version := strings.TrimSpace(strings.TrimPrefix(m.run("buoy version"), "buoy "))
	m.awaitOutput("its daemon is the installed one", "buoy status --json", `"version": "`+version+`"`)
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
