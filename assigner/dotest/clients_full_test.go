//go:build full

package dotest_test

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

const foreignClient = `
import time, digitalocean

manager = digitalocean.Manager()
ips = manager.get_all_floating_ips()
print("ips", sorted(f.ip for f in ips))
print("droplets", sorted(d.id for d in manager.get_all_droplets()))

fip = digitalocean.FloatingIP(ip="203.0.113.10").load()
print("before", fip.droplet["id"], fip.locked)
print("action", fip.assign(102)["action"]["type"])
deadline = time.time() + 30
while fip.load().locked and time.time() < deadline:
    time.sleep(0.02)
print("after", fip.droplet["id"], fip.droplet["networks"]["v4"][-1]["ip_address"])
try:
    fip.assign(102)
except digitalocean.DataReadError as e:
    print("refused", e)
`

// TestPythonDigitalocean moves the address with Debian's python3-digitalocean.
func TestPythonDigitalocean(t *testing.T) {
	const python = "/usr/bin/python3" // the one that finds Debian's packages
	if out, err := exec.CommandContext(t.Context(), python, "-c", "import digitalocean").CombinedOutput(); err != nil {
		t.Skipf("python3-digitalocean is not installed (apt install python3-digitalocean): %v: %.200s", err, out)
	}
	s := newCloud(t, dotest.Options{Latency: dotest.Fixed(50 * time.Millisecond)})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, python, "-c", foreignClient)
	cmd.Env = append(os.Environ(), "DIGITALOCEAN_ACCESS_TOKEN=secret", "DIGITALOCEAN_END_POINT="+start(t, s).URL+"v2/", "NO_PROXY=127.0.0.1")
	out, err := cmd.CombinedOutput()
	const want = `ips ['203.0.113.10', '203.0.113.11']
droplets [101, 102, 103, 104]
before 101 False
action assign_ip
after 102 203.0.113.10
refused Droplet already has a floating IP assigned.
`
	if err != nil || string(out) != want {
		t.Errorf("%v\n%s\nwant\n%s", err, out, want)
	}
	if s.Holder(ip) != 102 {
		t.Errorf("holder %d, want 102", s.Holder(ip))
	}
}
