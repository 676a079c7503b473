//go:build aws

package aws

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/test/haproxyfile"
	"github.com/buoy-lb/buoy/test/testutil"
)

// With preempt off, a HAProxy that returns causes no move.
const buoyConfig = `cluster: moto
node: {id: %[1]s, listen: "%[2]s:7400", data_dir: %[3]s/data}
secret_file: %[3]s/secret
socket: %[3]s/buoy.sock
http: 127.0.0.%[8]d:7401
ports: [80]
priority: %[4]d
preempt: false
floating_ips: [%[5]s]
provider:
  aws: {api_url: "%[6]s", metadata_url: "%[7]s", verify_interval: 5s}
checks:
  - name: haproxy
    haproxy: {socket: %[3]s/haproxy.sock, monitor: "http://%[2]s/buoy-health"}
`

// balancer is an instance in moto with its own metadata service, HAProxy and daemon.
type balancer struct {
	t        *testing.T
	name     string
	address  string // the private address
	instance string
	dir      string
	daemon   *api.Local
	haproxy  *sandbox.Process
	env      []string // further variables for buoy and the programs that it starts
}

// newBalancer returns lbN with this role. Its metadata service and its HAProxy run, and its daemon does not run yet. A lower
// number has a higher priority.
func newBalancer(a *account, number int, r role, secret string) *balancer {
	a.t.Helper()
	b := startMachine(a.t, number, secret)
	b.instance = a.runInstance(b.address)
	metadataURL := b.startMetadata(r, fmt.Sprintf("198.51.100.%d", number))
	b.writeFile("buoy.yaml", fmt.Sprintf(buoyConfig, b.name, b.address, b.dir, 200-10*number, elasticIP, a.recorder.url, metadataURL, number))
	return b
}

// startMachine returns lbN with its folder, its secret and a running HAProxy. It has no instance and no buoy.yaml yet.
func startMachine(t *testing.T, number int, secret string) *balancer {
	t.Helper()
	dir, err := os.MkdirTemp("", "buoy-") // t.TempDir is too long for the path of a socket.
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	b := &balancer{
		t: t, name: fmt.Sprintf("lb%d", number), address: fmt.Sprintf("172.31.0.%d", 10+number), dir: dir,
		daemon: api.NewLocal(filepath.Join(dir, "buoy.sock")),
	}
	b.writeFile("secret", secret+"\n")
	b.writeFile("haproxy.cfg", haproxyfile.File{
		Socket: filepath.Join(dir, "haproxy.sock"), MaxConnections: 200,
		Binds: []string{b.address + ":80"}, HasMonitor: true, Rules: []string{"http-request return status 200"},
	}.String())
	b.startHAProxy()
	return b
}

// writeFile writes a file in the balancer's folder, and returns its path.
func (b *balancer) writeFile(name, text string) string {
	b.t.Helper()
	path := filepath.Join(b.dir, name)
	must(b.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startMetadata starts Amazon's mock with the facts of this instance, and returns its URL. It proves that the mock demands a
// token, as version 2 of the service does.
func (b *balancer) startMetadata(r role, publicAddress string) string {
	b.t.Helper()
	config, err := json.Marshal(map[string]any{"metadata": map[string]any{"values": map[string]any{
		"instance-id":                   b.instance,
		"placement-region":              region,
		"placement-availability-zone":   region + "a",
		"local-ipv4":                    b.address,
		"mac-local-ipv4s":               b.address,
		"public-ipv4":                   publicAddress,
		"mac-public-ipv4s":              publicAddress,
		"iam-security-credentials-role": r.name,
		"iam-security-credentials": map[string]string{
			"Code": "Success", "Type": "AWS-HMAC", "Expiration": r.Expiration,
			"AccessKeyId": r.AccessKeyID, "SecretAccessKey": r.SecretAccessKey, "Token": r.SessionToken,
		},
	}}})
	must(b.t, err)
	address := testutil.FreePort(b.t)
	cmd := newCommand(context.Background(), os.Getenv("BUOY_METADATA_MOCK"), "--imdsv2", "--config-file", b.writeFile("metadata.json", string(config)),
		"--hostname", address.Addr().String(), "--port", strconv.Itoa(int(address.Port())))
	// The mock keeps its tokens in a map without a lock, so requests that run in parallel can crash it.
	cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	startServer(b.t, "the metadata service of "+b.name, address.String(), cmd)

	base := "http://" + address.String() + "/"
	resp, err := (&http.Client{Timeout: testutil.Patience}).Get(base + "latest/meta-data/instance-id")
	must(b.t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusUnauthorized {
		b.t.Fatalf("the metadata service answers %d to a request without a token, want 401", resp.StatusCode)
	}
	return base
}

func (b *balancer) startHAProxy() {
	b.t.Helper()
	cmd := newCommand(context.Background(), testutil.HAProxyPath(b.t), "-db", "-f", filepath.Join(b.dir, "haproxy.cfg"))
	b.haproxy = startServer(b.t, "HAProxy of "+b.name, b.address+":80", cmd)
}

func (b *balancer) startDaemon() {
	b.t.Helper()
	startServer(b.t, "the daemon of "+b.name, b.address+":7400", b.newBuoyCommand(context.Background(), "run"))
	testutil.Eventually(b.t, "the daemon of "+b.name+" to answer", func(ctx context.Context) error {
		_, err := b.daemon.Status(ctx)
		return err
	})
}

func (b *balancer) newBuoyCommand(ctx context.Context, args ...string) *exec.Cmd {
	b.t.Helper()
	return b.newUserCommand(ctx, os.Getenv("BUOY_PROGRAM"), append([]string{"--config", filepath.Join(b.dir, "buoy.yaml")}, args...)...)
}

// newUserCommand returns a command that runs without root, as under buoy.service. As root, buoy would refuse a provider's
// program unless root owned all folders above it.
func (b *balancer) newUserCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := newCommand(ctx, "unshare", append([]string{"--map-user=1000", "--map-group=1000", program}, args...)...)
	cmd.Env = append(cmd.Env, b.env...)
	return cmd
}

// runBuoy runs a command of buoy on this balancer, and returns all that it prints and its exit code.
func (b *balancer) runBuoy(args ...string) (output string, code int) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), testutil.Patience)
	defer cancel()
	return b.runCommand(b.newBuoyCommand(ctx, args...))
}

// runCommand runs cmd, and returns all that it prints and its exit code.
func (b *balancer) runCommand(cmd *exec.Cmd) (output string, code int) {
	b.t.Helper()
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		must(b.t, err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}
