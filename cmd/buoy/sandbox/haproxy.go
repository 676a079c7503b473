package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/buoy-lb/buoy/internal/network"
)

// ErrNoHAProxy is returned by New if the haproxy program is missing.
var ErrNoHAProxy = errors.New("haproxy is not installed; install it with: apt install haproxy")

// FindHAProxy returns the path of the haproxy program, or "" if it is not installed. It also searches the sbin folders,
// which are not in an ordinary user's PATH on Debian.
func FindHAProxy() string {
	for _, name := range []string{"haproxy", "/usr/sbin/haproxy", "/usr/local/sbin/haproxy"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// haproxyConfig is a minimal configuration. buoy checks the stats socket, and the monitor-uri of the frontend that
// carries the traffic.
const haproxyConfig = `global
  stats socket %[1]s mode 600 level user
  maxconn 200

defaults
  mode http
  timeout connect 1s
  timeout client 5s
  timeout server 5s

frontend www
  bind %[2]s
  bind %[5]s
  monitor-uri /buoy-health
  monitor fail if { stopping } || { nbsrv(app) lt 1 }
  http-response set-header X-Served-By %[3]s
  default_backend app

backend app
  server app1 %[4]s check inter 1s
`

func (n *Node) haproxySocket() string { return filepath.Join(n.Dir, "haproxy.sock") }

// StartHAProxy starts the node's HAProxy, unless it is running, and returns when it accepts connections.
func (n *Node) StartHAProxy(ctx context.Context) (err error) {
	if n.HAProxy.Running() {
		return nil
	}
	path := filepath.Join(n.Dir, "haproxy.cfg")
	anchor := fmt.Sprintf("%s:%d", n.Anchor, n.cluster.net.webPort)
	conf := fmt.Sprintf(haproxyConfig, n.haproxySocket(), n.frontendAddress, n.Name, n.Server.Address, anchor)
	if err := os.WriteFile(path, []byte(conf), 0o600); err != nil {
		return err
	}
	// With -db, HAProxy runs as one process in the foreground.
	n.HAProxy, err = startProcess(n.haproxyLog(), n.cluster.haproxyPath, "-db", "-f", path)
	if err != nil {
		return err
	}
	return Poll(ctx, "HAProxy of "+n.Name+" to listen", func(ctx context.Context) error {
		if !n.HAProxy.Running() {
			return permanentError{fmt.Errorf("it ended; see %s", n.haproxyLog())}
		}
		return network.Connect(ctx, n.frontendAddress)
	})
}

func (n *Node) haproxyLog() string { return filepath.Join(n.Dir, "haproxy.log") }
