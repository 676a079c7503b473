package sandbox

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"text/template"
	"time"

	"github.com/buoy-lb/buoy/assigner/dotest"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/view"
)

const (
	firstDroplet = 100 // A node's droplet ID is this plus the node's number.
	otherDroplet = 199 // a machine outside the cluster
)

// Node is one load balancer: a droplet with a HAProxy and a buoy daemon. Its addresses and files outlast its processes.
type Node struct {
	// Name is lb1, lb2 and so on. Droplet is the ID in the cloud.
	Name    string
	Droplet int
	// Binary is the buoy program that the node runs from its next start on.
	Binary string
	// Dir holds the node's configuration, keys, data and logs.
	Dir string
	// Address is host:port for the members, HTTPAddress for read-only HTTP.
	Address     string
	HTTPAddress string
	// Anchor is the address to which the cloud delivers the floating IP's packets. HAProxy listens there, too.
	Anchor string
	// HAProxy and Daemon are the last processes that StartHAProxy and StartDaemon started. They are nil at first.
	HAProxy, Daemon *Process
	// Server is the application behind this node's HAProxy.
	Server *Server
	// Settings are the settings that WriteConfig last wrote.
	Settings Settings
	// Stderr, if not nil, receives the daemon's log instead of LogFile.
	Stderr *os.File
	// KilledAt are the times at which KillDaemon ended the daemon.
	KilledAt []time.Time

	cluster         *Cluster
	frontendAddress string // host:port of HAProxy's frontend
	bridge          *Process
	metadata        *dotest.Endpoint
	local           *api.Local
}

// Settings are the configuration keys that differ between the steps of a test.
type Settings struct {
	// Fall is the key `fall` of the check; 0 means the default.
	Fall      int
	Priority  int
	NoPreempt bool
	Timing    string // lan if empty
	// Peers are the addresses of the nodes with which this node forms a cluster by itself, without init and join.
	Peers []string
}

// AddNode adds a node that does not run yet: its droplet, token, secret and configuration.
func (c *Cluster) AddNode(priority int) (_ *Node, err error) {
	number := len(c.nodes) + 1
	n := &Node{
		Name:            fmt.Sprintf("lb%d", number),
		Droplet:         firstDroplet + number,
		Address:         c.net.formatAddress(number, c.net.memberPort),
		HTTPAddress:     c.net.formatAddress(number, c.net.publicPort),
		Anchor:          c.net.formatIP(anchorHost + number),
		Binary:          c.opts.Binary,
		cluster:         c,
		frontendAddress: c.net.formatAddress(number, c.net.webPort),
	}
	n.Dir = filepath.Join(c.Dir, n.Name)
	n.local = api.NewLocal(n.Socket())
	c.Cloud.AddDroplet(dotest.Droplet{
		ID: n.Droplet, Name: n.Name, Region: region,
		PrivateIPv4: netip.MustParseAddr(c.net.formatIP(number)), AnchorIPv4: netip.MustParseAddr(n.Anchor),
	})
	n.RestoreToken()
	n.Server, err = c.NewServer()
	if err != nil {
		return nil, err
	}
	n.metadata, err = c.Cloud.StartMetadata(n.Droplet, c.net.formatAddress(cloudHost, 0))
	if err != nil {
		return nil, err
	}
	err = errors.Join(
		os.Mkdir(n.Dir, 0o700),
		os.WriteFile(filepath.Join(n.Dir, "do-token"), []byte(n.token()+"\n"), 0o600),
		os.WriteFile(filepath.Join(n.Dir, "secret"), []byte(c.secret+"\n"), 0o600),
		n.WriteConfig(Settings{Priority: priority}))
	if err != nil {
		return nil, err
	}
	c.onClose(func() {
		n.Daemon.Kill()
		n.HAProxy.Kill()
		n.bridge.Kill()
	})
	c.nodes = append(c.nodes, n)
	return n, nil
}

// token returns the node's own API token. Each node has its own, so that a test can revoke the token of a single node.
func (n *Node) token() string { return "dop_v1_sandbox_" + n.Name }

// RevokeToken makes the cloud refuse the node's token until RestoreToken.
func (n *Node) RevokeToken() { n.cluster.Cloud.RevokeToken(n.Name) }

// RestoreToken makes the cloud accept the node's token.
func (n *Node) RestoreToken() { n.cluster.Cloud.AddToken(n.Name, n.token(), dotest.AssignScopes()...) }

var configTemplate = template.Must(template.New("buoy.yaml").Parse(`cluster: {{.ClusterName}}
node:
  id: {{.Name}}
  listen: {{.Address}}
  data_dir: {{.Dir}}/data
secret_file: {{.Dir}}/secret
socket: {{.Socket}}
http: {{.HTTPAddress}}

priority: {{.Settings.Priority}}
preempt: {{not .Settings.NoPreempt}}
timing: {{or .Settings.Timing "lan"}}
{{- with .Settings.Peers}}
bootstrap_expect: {{$.Expect}}
peers: [{{range .}}{{.}}, {{end}}]
{{- end}}

floating_ips: [{{.IP}}]
provider:
  digitalocean:
    token_file: {{.Dir}}/do-token
    api_url: {{.API}}
    metadata_url: {{.MetadataURL}}
{{- with .Verify}}
    verify_interval: {{.}}
{{- end}}

checks:
  - name: haproxy
{{- with .Settings.Fall}}
    fall: {{.}}
{{- end}}
    haproxy:
      socket: {{.HAProxySocket}}
      monitor: {{.Monitor}}
bridge: {client_address: lost} # all clients have the address of this machine anyway
log: { {{- .Log -}} }
`))

// WriteConfig writes the node's configuration, which the daemon's next start or reload reads.
func (n *Node) WriteConfig(s Settings) error {
	n.Settings = s
	clusterName, verify := "sandbox", VerifyInterval.String()
	if n.cluster.opts.IsDemo {
		clusterName, verify = view.DemoCluster, ""
	}
	var text bytes.Buffer
	err := configTemplate.Execute(&text, struct {
		*Node
		ClusterName, IP, API, HAProxySocket, Monitor, Log, Verify string
		Expect                                                    int
	}{
		Node: n, ClusterName: clusterName, IP: Address.String(), API: n.cluster.api.URL,
		HAProxySocket: n.haproxySocket(), Monitor: "http://" + n.frontendAddress + "/buoy-health",
		Log: n.cluster.opts.Log, Verify: verify,
		Expect: 1 + len(s.Peers),
	})
	if err != nil {
		return err
	}
	return os.WriteFile(n.ConfigFile(), text.Bytes(), 0o600)
}

// ConfigFile returns the path of the file that WriteConfig writes.
func (n *Node) ConfigFile() string { return filepath.Join(n.Dir, "buoy.yaml") }

// Socket returns the path of the daemon's administration socket.
func (n *Node) Socket() string { return filepath.Join(n.Dir, "buoy.sock") }

// MetadataURL returns the URL of this node's metadata service.
func (n *Node) MetadataURL() string { return n.metadata.URL }

// LogFile returns the path of the daemon's log, which covers all its starts.
func (n *Node) LogFile() string { return filepath.Join(n.Dir, "buoy.log") }

// StartDaemon starts `buoy run`, unless it is running, and returns when it answers on its socket.
func (n *Node) StartDaemon(ctx context.Context) (err error) {
	if n.Daemon.Running() {
		return nil
	}
	if n.Stderr != nil {
		n.Daemon, err = startLoggingTo(n.Stderr, n.Binary, "--config", n.ConfigFile(), "run")
	} else {
		n.Daemon, err = startProcess(n.LogFile(), n.Binary, "--config", n.ConfigFile(), "run")
	}
	if err != nil {
		return err
	}
	return Poll(ctx, "the daemon of "+n.Name+" to answer", func(ctx context.Context) error {
		if !n.Daemon.Running() {
			return permanentError{fmt.Errorf("it ended: %s", n.LogTail(3))}
		}
		_, err := n.Status(ctx)
		return err
	})
}

// KillDaemon ends the daemon at once, like `kill -9`.
func (n *Node) KillDaemon() {
	n.KilledAt = append(n.KilledAt, time.Now())
	n.Daemon.Kill()
}

// Freeze suspends the daemon and HAProxy until Thaw, as if their machine had frozen. The daemon is first, so that it cannot
// report a hang.
func (n *Node) Freeze() {
	n.Daemon.Signal(syscall.SIGSTOP)
	n.HAProxy.Signal(syscall.SIGSTOP)
}

// Thaw resumes the processes that Freeze has suspended.
func (n *Node) Thaw() {
	n.HAProxy.Signal(syscall.SIGCONT)
	n.Daemon.Signal(syscall.SIGCONT)
}

// Status returns the daemon's answer on its socket: the leader's view if there is a leader.
func (n *Node) Status(ctx context.Context) (view.Status, error) { return n.local.Status(ctx) }

// Buoy runs a command of the program for this node's daemon and returns its standard output. The error contains its
// standard error.
func (n *Node) Buoy(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, n.Binary, append([]string{"--config", n.ConfigFile()}, args...)...)
	cmd.Env, cmd.SysProcAttr = filterEnvironment(), &syscall.SysProcAttr{Setpgid: true}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return string(out), fmt.Errorf("buoy %s on %s: %w: %s", strings.Join(args, " "), n.Name, err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}

// LogTail returns the last lines of the daemon's log, or "" if the daemon has never run.
func (n *Node) LogTail(lines int) string {
	text, err := os.ReadFile(n.LogFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err.Error()
	}
	all := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
