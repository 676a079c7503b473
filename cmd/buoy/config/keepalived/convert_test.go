package keepalived

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
	"github.com/buoy-lb/buoy/test/testutil"
)

var update = flag.Bool("update", false, "write testdata/*.yaml anew")

// scripts is the folder of the scripts in the configurations of testdata.
const scripts = "/etc/keepalived/"

// corpus copies testdata and corrects the paths of the scripts.
func corpus(t *testing.T) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"chat", "failover", "master", "no-interpreter", "state", "windows"} { // whatever the umask
		if err := os.Chmod(filepath.Join(dir, "scripts", name+".sh"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(filepath.Join(dir, "scripts", "not-executable.sh"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.Concat(configurations(t, dir), mistakes(t, dir)) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		there := strings.ReplaceAll(string(text), scripts, filepath.Join(dir, "scripts")+"/")
		if err := os.WriteFile(path, []byte(there), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func configurations(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.conf"))
	if err != nil || len(paths) < 12 {
		t.Fatalf("%d configurations in %s: %v", len(paths), dir, err)
	}
	return paths
}

// mistakes returns configurations to which keepalived objects.
func mistakes(t *testing.T, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "mistakes", "*.conf"))
	if err != nil || len(paths) < 4 {
		t.Fatalf("%d mistakes in %s: %v", len(paths), dir, err)
	}
	return paths
}

// Each configuration, as people, tutorials and modules write it, becomes the valid buoy.yaml beside it, or the error in
// the .txt.
func TestCorpus(t *testing.T) {
	dir := corpus(t)
	for _, path := range slices.Concat(configurations(t, dir), mistakes(t, dir)) {
		name, _ := strings.CutPrefix(strings.TrimSuffix(path, ".conf"), dir+"/")
		t.Run(name, func(t *testing.T) {
			o := Options{Host: "lb1"}
			if name == "active-active" {
				o.Instance = "VI_2"
			}
			r, err := Convert(path, o)
			if err != nil {
				golden(t, filepath.Join("testdata", name+".txt"), strings.ReplaceAll(err.Error(), dir+"/", "")+"\n")
				return
			}
			got := strings.ReplaceAll(r.YAML, filepath.Join(dir, "scripts")+"/", scripts)
			golden(t, filepath.Join("testdata", name+".yaml"), got)
			valid(t, r.YAML)
			for _, secret := range []string{"1j3n4e8k", "k8w2p5vd", "no#good", "not-a-token"} {
				if strings.Contains(r.YAML+strings.Join(r.Missing, ""), secret) {
					t.Errorf("shows the secret %s", secret)
				}
			}
		})
	}
}

// TestNoPair: setup converts without the offer, and then nothing chooses a pair for the operator.
func TestNoPair(t *testing.T) {
	for _, noPair := range []bool{false, true} {
		r, err := Convert(filepath.Join(corpus(t), "hetzner.conf"), Options{Host: "lb1", NoPair: noPair})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(r.YAML, "\npair: true\n") == noPair {
			t.Errorf("NoPair is %v:\n%s", noPair, r.YAML)
		}
	}
}

func golden(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s is not what comes out; if it should be: go test ./cmd/buoy/config/keepalived -update\n%s", file, got)
	}
}

func valid(t *testing.T, text string) {
	t.Helper()
	c, err := config.Parse("buoy.yaml", []byte(text))
	if err != nil {
		t.Fatalf("not valid: %v\n%s", err, text)
	}
	if _, err := notify.NewAlerts(c.Alerts, hclog.NewNullLogger()); err != nil {
		t.Errorf("alerts: %v", err)
	}
}

func TestChoice(t *testing.T) {
	path := filepath.Join("testdata", "active-active.conf")
	var choice *vrrpconf.Error
	_, err := Convert(path, Options{Host: "lb1"})
	if !errors.As(err, &choice) || !strings.Contains(err.Error(), "VI_1 (150), VI_2 (100)") {
		t.Errorf("without a choice: %v", err)
	}
	if _, err = Convert(path, Options{Host: "lb1", Instance: "VI_3"}); !errors.As(err, &choice) {
		t.Errorf("VI_3: %v", err)
	}
	r, err := Convert(path, Options{Host: "lb1", Instance: "VI_1"})
	if err != nil || !strings.Contains(r.YAML, "floating_ips: [192.168.1.101]\n") {
		t.Errorf("VI_1: %v, %v", r, err)
	}
}

// excused matches messages of keepalived about the test environment, and about intended errors in testdata.
var excused = regexp.MustCompile(`SECURITY VIOLATION|[Dd]isabling (track|notify) script|unsafe|nsecure|not executable|not found/accessible|` +
	`No VIP specified|no kernel support for track_process|^$`)

// keepalived itself accepts all of testdata.
func TestCorpusIsKeepalived(t *testing.T) {
	testutil.Slow(t)
	keepalived, err := exec.LookPath("keepalived")
	if err != nil {
		keepalived = "/usr/sbin/keepalived" // not in everybody's PATH
	}
	if _, err := os.Stat(keepalived); err != nil {
		t.Skip("keepalived is not installed; the Makefile sees to that as root")
	}
	if out, err := exec.CommandContext(t.Context(), "unshare", "-rn", "true").CombinedOutput(); err != nil {
		t.Skipf("no network namespace for us: %v %s", err, out)
	}
	// A separate network with the interfaces of the configurations.
	const script = `ip link add eth0 type veth peer name eth1
		ip address add 192.168.1.2/24 dev eth0
		ip address add 10.114.0.2/20 dev eth1
		ip link set eth0 up
		ip link set eth1 up
		program=$1; shift
		for file; do echo "== $file"; "$program" -t -i lb1 -f "$file" 2>&1 || true; done`
	args := append([]string{"-rn", "sh", "-ec", script, "sh", keepalived}, configurations(t, corpus(t))...)
	out, err := exec.CommandContext(t.Context(), "unshare", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	file := ""
	for line := range strings.Lines(string(out)) {
		line = strings.TrimSpace(line)
		if name, ok := strings.CutPrefix(line, "== "); ok {
			file = filepath.Base(name)
		} else if !excused.MatchString(line) {
			t.Errorf("%s: keepalived says: %s", file, line)
		}
	}
	if !strings.HasSuffix(file, ".conf") {
		t.Errorf("no configuration was looked at: %s", out)
	}
}

// TestTheDaemonSeesTheSameAddresses: it reads no script, so only setup's list can tell it of an address that stands in one.
func TestTheDaemonSeesTheSameAddresses(t *testing.T) {
	compared := 0
	for _, path := range configurations(t, corpus(t)) {
		r, err := Convert(path, Options{Host: "lb1"})
		if err != nil {
			continue // TestCorpus has these errors.
		}
		c, err := config.Parse("buoy.yaml", []byte(r.YAML))
		file, parseErr := vrrpconf.Parse(path, "lb1")
		if err := errors.Join(err, parseErr); err != nil {
			t.Fatal(err)
		}
		seen := file.ListMovedIPs()
		for _, ip := range seen {
			if !strings.Contains(r.YAML, ip.String()) { // A comment names an address that is left out.
				t.Errorf("%s: only the daemon sees %s", filepath.Base(path), ip)
			}
		}
		for _, ip := range c.FloatingIPs {
			compared++
			if !slices.Contains(seen, ip) && !strings.Contains(r.YAML, "TODO: is it this one?") && !strings.Contains(r.YAML, "TODO: the address") {
				t.Errorf("%s: the daemon misses %s", filepath.Base(path), ip)
			}
		}
	}
	if compared == 0 {
		t.Error("nothing was compared")
	}
}
