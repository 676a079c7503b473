//go:build machines

package systemd

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// findBuiltPackage returns the path of the file in dist/ that has this extension and was built for the test host's architecture.
// It ends the test unless there is exactly one.
func findBuiltPackage(t *testing.T, extension string) string {
	t.Helper()
	found, err := filepath.Glob("dist/buoy_*_" + runtime.GOARCH + extension)
	if err != nil || len(found) != 1 {
		t.Fatalf("found %q, %v; want one file of buoy that ends in %s", found, err, extension)
	}
	return found[0]
}

// startsNothingUnasked wants that installing starts nothing, and that a daemon whose configuration
// nobody has edited says so.
func (m *machine) startsNothingUnasked() {
	m.t.Helper()
	m.run("apt install ./buoy_*.deb")
	m.hasClosedConfig()
	if state := m.runIgnoringStatus("systemctl is-enabled buoy || systemctl is-active buoy || true"); state != "disabled\ninactive\n" {
		m.t.Errorf("%s: after the installation buoy is %s", m.name, state)
	}
	m.run("if systemctl start buoy; then exit 1; fi; systemctl stop buoy")
	m.awaitOutput("it says what is missing", "journalctl --no-pager --unit buoy", "node.listen: missing; required: the private address")
}

// hasWhatThePageLists wants every path of docs/by-hand.md, and that man and the shells find theirs.
func (m *machine) hasWhatThePageLists() {
	m.t.Helper()
	paths := []string{"/usr/share/man/man1/buoy-drain.1.gz", "/usr/share/man/man5/buoy.yaml.5.gz", "/usr/share/bash-completion/completions/buoy"}
	_, list, _ := strings.Cut(byHand(m.t), "\n## What the packages contain\n")
	list, _, _ = strings.Cut(list, "\n- ") // The items below the paragraph also name files that setup writes.
	for _, path := range regexp.MustCompile("`(/[^` ]+)`").FindAllStringSubmatch(list, -1) {
		paths = append(paths, path[1])
	}
	if len(paths) < 8 {
		m.t.Errorf("docs/by-hand.md lists no more than %q", paths)
	}
	m.run("ls -d " + strings.Join(paths, " "))
	m.run(listLinkedFiles)
}

// listLinkedFiles fails unless the installed manual has a picture, an example and a design note that its pages link to.
const listLinkedFiles = "cd /usr/share/doc/buoy && ls docs/bridge.svg examples/buoy.service cluster/DESIGN.md"

func byHand(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("docs/by-hand.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// upgrade installs a newer release, which must leave everything but the program as it is.
func (m *machine) upgrade(state string) {
	m.t.Helper()
	m.run(`dpkg-deb --raw-extract buoy_*.deb newer
		sed -i 's/^Version: .*/&.newer/' newer/DEBIAN/control
		dpkg-deb -Znone --build newer newer.deb`)
	const daemon = "systemctl show --property MainPID buoy"
	before := m.run(daemon + "; cp /etc/buoy/buoy.yaml before.yaml")
	hasBridge := m.runIgnoringStatus("systemctl is-active buoy-bridge") == "active\n"
	said := m.run("apt install ./newer.deb")
	m.t.Log(said)
	if strings.Contains(said, "sudo systemctl restart buoy-bridge") != hasBridge {
		m.t.Errorf("%s: the bridge runs: %v, and the upgrade says:\n%s", m.name, hasBridge, said)
	}
	if m.run(daemon) == before {
		m.t.Errorf("%s: the former release's daemon still runs after the upgrade", m.name)
	}
	m.run("dpkg-query --show buoy | grep newer; cmp before.yaml /etc/buoy/buoy.yaml")
	m.awaitOutput("it is back in its cluster", "buoy status", state)
}

// remove takes the package off and puts it back: the node is the member it was.
func (m *machine) remove() {
	m.t.Helper()
	m.t.Log(m.run("apt remove --yes buoy"))
	m.run("test ! -e /usr/bin/buoy; if pidof buoy; then exit 1; fi")
	m.run("apt install ./buoy_*.deb; systemctl enable --now buoy")
	m.awaitOutput("it is back in its cluster", "buoy status", m.name+"     BACKUP")
}

// purge takes everything off: no file is left that has to do with buoy.
func (m *machine) purge() {
	m.t.Helper()
	m.run("systemctl enable buoy-address@" + floatingIP.String())
	m.t.Log(m.run("apt purge --yes buoy"))
	// systemd takes its own time to remove what PrivateTmp= had made.
	m.awaitOutput("nothing is left", "find /etc /usr /var -xdev -name '*buoy*' | grep . || echo nothing", "nothing\n")
}

// installWithoutPackage types what docs/by-hand.md says, in place of installing the package, and joins as a machine that was
// rebuilt.
func (m *machine) installWithoutPackage(r readme, secret string) {
	m.t.Helper()
	m.copyToHome(findBuiltPackage(m.t, ".tar.gz"), "dist/SHA256SUMS")
	m.hasSecrets(secret)
	var typed string
	_, ways, _ := strings.Cut(byHand(m.t), "\n## Other ways to install\n")
	for _, block := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```$").FindAllStringSubmatch(ways, -1) {
		typed += block[1]
	}
	_, rest, _ := strings.Cut(r.install(m), "\n")
	m.t.Log(m.run(typed + strings.Replace(rest, "buoy join ", "buoy join --replace ", 1)))
	m.run(listLinkedFiles)
	m.hasClosedConfig()
	m.awaitOutput("it is back in its cluster", "buoy status", m.name+"     BACKUP")
}

// TestRPM has the same scripts do their work for rpm, which calls them in its own way.
func TestRPM(t *testing.T) {
	root := requireImage(t)
	const want = `installed: etc/buoy etc/buoy/buoy.yaml etc/needrestart/conf.d/buoy.conf usr/bin/buoy
640 root buoy
# edited
644 root root
upgraded: etc/buoy etc/buoy/buoy.yaml etc/buoy/secret etc/needrestart/conf.d/buoy.conf etc/systemd/system/multi-user.target.wants/buoy.service usr/bin/buoy
removed: etc/buoy etc/buoy/buoy.yaml.rpmsave etc/buoy/secret
`
	ctx, cancel := contextWithWaitLimit(t)
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", "--mount", "test/systemd/rpm", root, findBuiltPackage(t, ".rpm"))
	var said bytes.Buffer
	cmd.Stderr = &said
	if out, err := cmd.Output(); err != nil || string(out) != want {
		t.Errorf("got %v\n%s%s\nwant\n%s", err, out, &said, want)
	}
}
