package examples

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/test/testutil"
)

const root = ".."

// What the tests of the guides look for.
var (
	readmeBlock = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")
	readmeLink  = regexp.MustCompile(`\]\(([^)\s]+)\)`)
)

func load(t *testing.T, path string) *config.Config {
	t.Helper()
	c, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// configurations are the paths of all configurations in this folder. The files of Puppet, cloud-init
// and Compose are not among them.
func configurations(t *testing.T) []string {
	t.Helper()
	var paths []string
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if path == "puppet" {
			return filepath.SkipDir
		}
		isOfATool := path == "cloud-init.yaml" || strings.HasPrefix(path, "containers/compose.")
		if err == nil && filepath.Ext(path) == ".yaml" && !isOfATool {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil || len(paths) < 8 {
		t.Fatalf("%d configurations, %v; want all of this folder", len(paths), err)
	}
	return paths
}

func TestEveryConfigurationLoadsWithoutWarnings(t *testing.T) {
	for _, path := range configurations(t) {
		c := load(t, path)
		if path == "buoy.yaml" && len(c.Warnings) == 1 && strings.Contains(c.Warnings[0].Error(), "without monitor") {
			continue // it shows the default, and says what is better
		}
		if len(c.Warnings) > 0 {
			t.Errorf("%s: %q", path, c.Warnings)
		}
	}
}

// buoy.yaml claims to show defaults: with all but the required keys gone, the result must
// be the same.
func TestAnnotatedConfigurationShowsTheDefaults(t *testing.T) {
	t.Setenv("CREDENTIALS_DIRECTORY", "")
	short, err := config.Parse("short", []byte(`cluster: web
node: {id: lb1, listen: 10.114.0.2}
floating_ips: [203.0.113.10]
provider: {digitalocean: }
`))
	if err != nil {
		t.Fatal(err)
	}
	annotated := load(t, "buoy.yaml")
	annotated.Warnings, short.Warnings = nil, nil // they say on which line
	annotated.Source, short.Source = "", ""
	short.Checks[0].HAProxy.FindsMonitor = false // No key expresses that, so a comment says it.
	if !reflect.DeepEqual(annotated, short) {
		t.Errorf("got  %+v\nwant %+v", annotated, short)
	}
}

// The packages install a configuration that is complete but for two addresses.
func TestPackagedConfigurationNeedsTwoAddresses(t *testing.T) {
	path := filepath.Join(root, "packaging/buoy.yaml")
	packaged, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := config.Parse(path, packaged); err == nil || strings.Count(err.Error(), "missing; required") != 2 {
		t.Errorf("as it is: %v; want the two that are missing", err)
	}
	filled := strings.NewReplacer("listen: ", "listen: 10.114.0.2 ", "[] ", "[203.0.113.10] ").Replace(string(packaged))
	if c, err := config.Parse(path, []byte(filled)); err != nil || len(c.Warnings) > 0 {
		t.Errorf("filled in: %v, %+v", err, c)
	}
}

// An upgrade replaces needrestart's file if it knows the sum: then nobody has edited it.
func TestPackageKnowsWhatItInstalls(t *testing.T) {
	rules, err := os.ReadFile(filepath.Join(root, "packaging/needrestart.conf"))
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile(filepath.Join(root, "packaging/installed"))
	if err != nil {
		t.Fatal(err)
	}
	if sum := fmt.Sprintf("%x", sha256.Sum256(rules)); !strings.Contains(string(script), sum) {
		t.Errorf("add the sum of packaging/needrestart.conf to packaging/installed, beside the former ones: %s", sum)
	}
}

// aws.yaml spells out the defaults of that provider.
func TestAWSShowsTheDefaults(t *testing.T) {
	short, err := config.Parse("short", []byte("cluster: web\nnode: {id: lb1, listen: 10.0.0.2}\nfloating_ips: [203.0.113.10]\nprovider: {aws: {}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	if spelt := load(t, "aws.yaml").Provider; !reflect.DeepEqual(spelt, short.Provider) {
		t.Errorf("got  %+v\nwant %+v", spelt.Cloud, short.Provider.Cloud)
	}
}

// hetzner.yaml spells out the defaults of that provider.
func TestHetznerShowsTheDefaults(t *testing.T) {
	spelt := load(t, "hetzner.yaml").Provider
	short, err := config.Parse("short", []byte(`cluster: web
node: {id: lb1, listen: 10.0.0.2}
floating_ips: [203.0.113.10]
provider: {hetzner: }
`))
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(spelt, short.Provider) {
		t.Errorf("got  %+v\nwant %+v", spelt.Cloud, short.Provider.Cloud)
	}
}

// Likewise each check of command-provider.yaml, which spells out the defaults of its kind.
func TestChecksShowTheDefaultsOfTheirKind(t *testing.T) {
	kinds := map[string]string{
		"haproxy": "haproxy: {monitor: 'http://127.0.0.1:80/buoy-health'}",
		"site":    "http: {url: 'http://127.0.0.1:80/', status: [200, 204], soft_status: [502, 503, 504]}",
		"port":    "tcp: {address: '127.0.0.1:80'}",
		"running": "process: {name: haproxy}",
		"script":  "command: [/usr/local/bin/check-web, --quick]",
	}
	for _, check := range load(t, "command-provider.yaml").Checks {
		text, known := kinds[check.Name]
		if !known {
			t.Errorf("check %s is not compared with anything", check.Name)
			continue
		}
		c, err := config.Parse("short", []byte("cluster: web\nnode: {id: a, listen: 10.0.0.1, role: witness}\nchecks:\n- "+text+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		want := c.Checks[0]
		want.Name, want.Weight = check.Name, check.Weight
		if !reflect.DeepEqual(check, want) {
			t.Errorf("got  %+v\nwant %+v", check, want)
		}
	}
}

func TestMembersOfASetBelongTogether(t *testing.T) {
	for _, set := range []string{"three-node", "two-balancers-and-witness"} {
		paths, err := filepath.Glob(filepath.Join(set, "*.yaml"))
		if err != nil || len(paths) != 3 {
			t.Fatalf("%s: %q, %v; want three files", set, paths, err)
		}
		seen := map[any]bool{}
		digests := map[string]map[string]bool{} // role: digests
		for _, path := range paths {
			c := load(t, path)
			if c.Cluster != "web" || seen[c.Node.ID] || seen[c.Node.Listen] || (seen[c.Priority] && c.Node.Role == config.RoleBalancer) {
				t.Errorf("%s: its cluster, id, address or priority does not go with the others", path)
			}
			seen[c.Node.ID], seen[c.Node.Listen], seen[c.Priority] = true, true, true
			if digests[c.Node.Role] == nil {
				digests[c.Node.Role] = map[string]bool{}
			}
			digests[c.Node.Role][c.Digest()] = true
			if base := strings.TrimSuffix(filepath.Base(path), ".yaml"); base != c.Node.ID {
				t.Errorf("%s holds node %s", path, c.Node.ID)
			}
		}
		if len(digests[config.RoleBalancer]) != 1 {
			t.Errorf("%s: the balancers disagree: %v", set, digests)
		}
	}
}

func TestMembersOfThePairBelongTogether(t *testing.T) {
	lb1, lb2 := load(t, "pair/lb1.yaml"), load(t, "pair/lb2.yaml")
	if !lb1.Pair || !lb2.Pair {
		t.Error("both need the key pair")
	}
	if lb1.Digest() != lb2.Digest() || lb1.Node.ID == lb2.Node.ID || lb1.Node.Listen == lb2.Node.Listen {
		t.Error("they must differ in their names and addresses, and in nothing else")
	}
}

// Under buoy.service the daemon is a user of its own, to whom the secrets must belong: for each
// file that an example reads, the documentation has it installed so.
func TestSecretsAreInstalledForTheDaemon(t *testing.T) {
	var typed string
	for _, doc := range []string{"README.md", "docs/clouds.md", "docs/alerts.md", "docs/by-hand.md"} {
		text, err := os.ReadFile(filepath.Join(root, doc))
		if err != nil {
			t.Fatal(err)
		}
		typed += string(text)
	}
	for _, path := range configurations(t) {
		c := load(t, path)
		var files []string
		if c.TLS == nil {
			files = append(files, c.SecretFile)
		}
		if cloud := c.Provider.Cloud; cloud != nil && cloud.TokenFile != "" {
			files = append(files, cloud.TokenFile)
		}
		for _, alert := range c.Alerts {
			files = append(files, strings.TrimPrefix(alert, "file:"))
		}
		for _, file := range files {
			name, inside := strings.CutPrefix(file, "/etc/buoy/")
			installed := regexp.MustCompile(`install [^\n&]*-m 600 -o buoy [^\n&]*\b` + regexp.QuoteMeta(name) + `\b`)
			if !inside || !installed.MatchString(typed) {
				t.Errorf("%s reads %s: no line of the documentation installs that for the user buoy", path, file)
			}
		}
	}
}

func TestHAProxyTakesItsConfiguration(t *testing.T) {
	for _, file := range []string{"haproxy.cfg", "containers/haproxy/haproxy.cfg", "kubernetes/haproxy.cfg", "patroni/haproxy.cfg"} {
		out, err := exec.Command(testutil.HAProxyPath(t), "-c", "-f", file).CombinedOutput()
		if err != nil || bytes.Contains(out, []byte("[WARNING]")) {
			t.Errorf("haproxy -c -f %s: %v\n%s", file, err, out)
		}
	}
}

// The socket and the monitor that the examples name are the ones that haproxy.cfg opens.
func TestConfigurationsMatchHAProxy(t *testing.T) {
	cfg, err := os.ReadFile("haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	check := load(t, "three-node/lb1.yaml").Checks[0].HAProxy
	host, path, _ := strings.Cut(strings.TrimPrefix(check.Monitor, "http://"), "/")
	for _, line := range []string{"stats socket " + check.Socket + " ", "bind " + host + "\n", "monitor-uri /" + path + "\n"} {
		if !strings.Contains(string(cfg), line) {
			t.Errorf("haproxy.cfg has no line with %q", line)
		}
	}
}

func lookPath(t *testing.T, program string) string {
	t.Helper()
	for _, name := range []string{program, "/usr/sbin/" + program} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skipf("%s is not installed", program)
	return ""
}

// runnable is the unit with a program that this machine has, so that systemd judges the rest.
func runnable(t *testing.T) []byte {
	t.Helper()
	unit, err := os.ReadFile("buoy.service")
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Contains(unit, []byte("ExecStart=/usr/bin/buoy run\n")) {
		t.Fatal("the unit does not start /usr/bin/buoy run")
	}
	return bytes.ReplaceAll(unit, []byte("=/usr/bin/buoy "), []byte("=/bin/true "))
}

// 1.5 of 10 is what a daemon costs
// that needs the network and a look at the processes of others.
func TestSystemdTakesItsUnit(t *testing.T) {
	testutil.Slow(t)
	analyze := lookPath(t, "systemd-analyze")
	installed := filepath.Join(t.TempDir(), "buoy.service")
	if err := os.WriteFile(installed, runnable(t), 0o600); err != nil {
		t.Fatal(err)
	}
	// It reads the units that this one names, too; their faults are not ours.
	out, err := exec.Command(analyze, "verify", "--man=no", "--recursive-errors=no", installed).CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("buoy.service")) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	if out, err := exec.Command(analyze, "security", "--offline=true", "--threshold=15", installed).CombinedOutput(); err != nil {
		t.Errorf("systemd-analyze security: %v\n%s", err, out)
	}
}
