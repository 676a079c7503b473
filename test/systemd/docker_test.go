//go:build machines

package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// startDocker leaves the machine with a Docker daemon and an image of HAProxy. That image is made of the installed program,
// and has the user, the command and the stop signal of the official image.
func (m *machine) startDocker() {
	m.t.Helper()
	m.run(`systemctl disable --now haproxy
		systemctl stop docker.socket docker
		mkdir -p /var/lib/docker; mount -t tmpfs docker /var/lib/docker # An overlay cannot be written to another overlay.
		systemctl reset-failed; systemctl start docker
		tar --create --dereference /usr/sbin/haproxy $(ldd /usr/sbin/haproxy | grep -o '/[^ ]*') |
			docker import --change 'USER 99:99' --change 'STOPSIGNAL SIGUSR1' \
				--change 'CMD ["/usr/sbin/haproxy", "-W", "-db", "-f", "/usr/local/etc/haproxy/haproxy.cfg"]' - haproxy:3.0`)
}

// workstation is where the operator has the clone. Its Docker daemon is that of a machine.
type workstation struct {
	s   *scene
	dir string // has links to the clone's folders, so that the clone gets no secrets
}

// workstationTools makes `make` run in the real clone, and lets ssh and scp reach the machines. $lb1 is the process ID of lb1's
// systemd, and so on.
const workstationTools = `
make() { command make --directory "$clone" "$@" </dev/null; }
ssh() { local name=${1#root@}; shift; nsenter --target "${!name}" --all env -i PATH=/usr/bin sh -c "$*"; }
scp() { local to=${!#}; local name=${to%%:*}; name=${name#root@}; cp -H "${@:1:$#-1}" "/proc/${!name}/root${to#*:}"; }
`

func newWorkstation(s *scene) *workstation {
	s.t.Helper()
	w := &workstation{s: s, dir: s.t.TempDir()}
	for _, name := range []string{"bin", "examples"} {
		if err := os.Symlink(filepath.Join(w.findClone(), name), filepath.Join(w.dir, name)); err != nil {
			s.t.Fatal(err)
		}
	}
	w.run("cat /etc/ssl/certs/ca-certificates.crt - >roots.crt", s.certificate)
	return w
}

func (w *workstation) findClone() string {
	w.s.t.Helper()
	clone, err := os.Getwd()
	if err != nil {
		w.s.t.Fatal(err)
	}
	return clone
}

// run runs a shell script on the workstation, with typed as its input. It ends the test if the script fails.
func (w *workstation) run(script, typed string) {
	t := w.s.t
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", workstationTools+script)
	cmd.Dir, cmd.Stdin = w.dir, strings.NewReader(typed)
	cmd.Env = append(os.Environ(), "clone="+w.findClone(), "SSL_CERT_FILE="+filepath.Join(w.dir, "roots.crt"),
		fmt.Sprintf("DOCKER_HOST=unix:///proc/%d/root/run/docker.sock", w.s.machines[2].systemd.PID()))
	for _, m := range w.s.machines {
		cmd.Env = append(cmd.Env, fmt.Sprintf("%s=%d", m.name, m.systemd.PID()))
	}
	out, err := cmd.CombinedOutput()
	t.Logf("workstation$ %s\n%s", script, out)
	if err != nil {
		t.Fatal(err)
	}
}
