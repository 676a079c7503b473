package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

const addressUnit = "buoy-address@.service"

// TestAddressIsCarried runs the commands of the unit in a network namespace of its own.
func TestAddressIsCarried(t *testing.T) {
	testutil.Slow(t)
	unit, err := os.ReadFile(addressUnit)
	if err != nil {
		t.Fatal(err)
	}
	unshare := lookPath(t, "unshare")
	lookPath(t, "ip")
	if out, err := exec.Command(unshare, "-rn", "true").CombinedOutput(); err != nil {
		t.Skipf("no network namespace for us: %v %s", err, out)
	}
	for address, prefix := range map[string]string{"203.0.113.10": "/32 ", "2001:db8::10": "/128 "} {
		command := func(key string) string {
			m := regexp.MustCompile(`(?m)^` + key + `=/sbin/(ip .*)$`).FindStringSubmatch(string(unit))
			if m == nil {
				t.Fatalf("no %s that calls ip", key)
			}
			return "\n" + strings.ReplaceAll(m[1], "%i", address)
		}
		start, stop := command("ExecStart"), command("ExecStop")
		const show = "\nip -oneline address show dev lo"
		// All twice, as after a restart. The machine's other addresses on lo stay.
		script := "ip link set lo up; ip address add 10.17.0.5/16 dev lo" + start + start + show + "\necho ---" + stop + stop + show
		out, err := exec.Command(unshare, "-rn", "sh", "-ec", script).CombinedOutput()
		before, after, _ := strings.Cut(string(out), "---")
		if err != nil || strings.Count(before, " "+address+prefix) != 1 || strings.Contains(before, "tentative") ||
			strings.Contains(after, address) || !strings.Contains(after, "127.0.0.1/8") || !strings.Contains(after, "10.17.0.5/16") {
			t.Errorf("%s: %v\n%s", address, err, out)
		}
	}
}

func TestSystemdTakesTheAddressUnit(t *testing.T) {
	testutil.Slow(t)
	analyze := lookPath(t, "systemd-analyze")
	unit, err := os.ReadFile(addressUnit)
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	present := strings.ReplaceAll(string(unit), "/sbin/ip", "/bin/true") // where iproute2 is not installed
	if err := os.WriteFile(filepath.Join(folder, addressUnit), []byte(present), 0o600); err != nil {
		t.Fatal(err)
	}
	instance := filepath.Join(folder, "buoy-address@203.0.113.10.service") // verify takes no path with a colon
	out, err := exec.Command(analyze, "verify", "--man=no", "--recursive-errors=no", instance).CombinedOutput()
	if err != nil || strings.Contains(string(out), "buoy-address") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
