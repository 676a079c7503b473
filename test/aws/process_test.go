//go:build aws

package aws

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/test/testutil"
)

// vpc holds the instances' private addresses. It lies in the default VPC of EC2 and of moto.
const vpc = "172.31.0.0/24"

// requireNamespace ends the test unless `make -C test aws` runs it, and then makes the private addresses local. A machine's real
// network is refused, because there a daemon that ignored its URLs would reach a real metadata service or API.
func requireNamespace(t *testing.T) {
	t.Helper()
	if os.Getenv("BUOY_MOTO") == "" {
		t.Skip("run it with: make -C test aws")
	}
	interfaces, err := net.Interfaces()
	must(t, err)
	for _, i := range interfaces {
		// Some kernels put tunnel devices into each new namespace, which are down.
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			t.Fatalf("this network has the interface %s; run the test with: make -C test aws", i.Name)
		}
	}
	for _, command := range []string{"link set lo up", "address replace " + vpc + " dev lo", "address replace " + routedIP + " dev lo"} {
		if out, err := exec.CommandContext(t.Context(), "ip", strings.Fields(command)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", command, err, out)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newCommand returns a command without the user's variables, which may name a proxy, credentials or a real daemon.
func newCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	return cmd
}

// startServer starts cmd, and waits until it listens at address. It runs until the test ends; a test that has failed shows
// the end of its output.
func startServer(t *testing.T, name, address string, cmd *exec.Cmd) *sandbox.Process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	process, err := sandbox.StartProcess(cmd, nil)
	must(t, err)
	t.Cleanup(func() {
		process.Kill()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			lines := strings.SplitAfter(string(text), "\n")
			t.Logf("%s:\n%s", name, strings.Join(lines[max(0, len(lines)-20):], ""))
		}
	})
	testutil.Eventually(t, name+" to listen", func(ctx context.Context) error {
		if !process.Running() {
			t.Fatalf("%s has ended", name)
		}
		return network.Connect(ctx, address)
	})
	return process
}
