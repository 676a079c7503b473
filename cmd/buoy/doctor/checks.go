package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/program"
)

// checkTimeout is longer than that of the checks themselves, because there is only one attempt, perhaps on a busy
// machine.
const checkTimeout = 3 * time.Second

// checks returns the findings of the checks.
func (d *doctor) checks() []Finding {
	found, _ := d.checkup()
	return found
}

// checkup runs all checks once, at the same time. haproxy is the process ID of the HAProxy that they ask; 0 if it is not
// known.
func checkup(checks []config.Check, user string) (found []Finding, haproxy int) {
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	found = make([]Finding, len(checks))
	processes := make([]int, len(checks))
	var wg sync.WaitGroup
	for i, c := range checks {
		wg.Go(func() { found[i], processes[i] = runCheck(ctx, c, user) })
	}
	wg.Wait()
	return found, cmp.Or(processes...)
}

// runCheck runs c once. process is that of [healthcheck.Result].
func runCheck(ctx context.Context, c config.Check, user string) (f Finding, process int) {
	if c.Command != nil {
		if err := program.Inspect(c.Command.Command); err != nil {
			return wrong("check "+c.Name, err, ""), 0
		}
	}
	checker := wiring.Checker(c, func() healthcheck.Site { return healthcheck.Site{} })
	if closer, ok := checker.(io.Closer); ok {
		defer closer.Close()
	}
	r := checker.Check(ctx)
	if ok := r.State == healthcheck.Healthy; ok != c.Reverse {
		return fine("check "+c.Name, "%s", r.Output), r.Process
	}
	if c.HAProxy != nil && (r.Cause == "gone" || r.Cause == "stats socket") {
		if haproxy, err := haproxycfg.Find(); err == nil && !haproxy.Several {
			if found, remedy := unnamedSocket(c.HAProxy.Socket, haproxy.Path, haproxy.Sockets()); found != "" {
				return problem("check "+c.Name, remedy, "%s", found), r.Process
			}
		}
	}
	return problem("check "+c.Name, checkRemedy(c, r, user), "%s", r.Output), r.Process
}

// unnamedSocket returns why HAProxy, which runs, does not answer at the stats socket of buoy.yaml, and the lines to write, if
// its configuration file does not have that among the sockets that are named there.
func unnamedSocket(socket, file string, named []string) (found, remedy string) {
	if slices.ContainsFunc(named, func(path string) bool { return strings.TrimPrefix(path, "/var") == strings.TrimPrefix(socket, "/var") }) {
		return "", "" // /var/run is a link to /run
	}
	path, todo := socket, []string{}
	switch i := slices.IndexFunc(named, func(path string) bool { return unix.Access(path, unix.W_OK) == nil }); {
	case i >= 0:
		path = named[i]
	case len(named) > 0: // a reload would keep its mode
		path = named[0]
		todo = append(todo, fmt.Sprintf("write `mode 660 group haproxy` into the line `stats socket %s` of %s, then: systemctl restart haproxy", path, file))
	default:
		if _, err := os.Stat(filepath.Dir(socket)); err != nil {
			path = "/var/lib/haproxy/stats" // as on RHEL
		}
		todo = append(todo, fmt.Sprintf("write `stats socket %s mode 660 group haproxy level user` into the section global of %s, then: systemctl reload haproxy",
			path, file))
	}
	if path != socket {
		todo = append(todo, fmt.Sprintf("write `socket: %s` into this check in buoy.yaml, then: systemctl reload buoy", path))
	}
	return fmt.Sprintf("HAProxy runs, but %s does not define the stats socket %s, which buoy uses", file, socket), strings.Join(todo, "; ")
}

// checkHAProxy names a mistake in haproxy.cfg, with which HAProxy would not start.
const checkHAProxy = "haproxy -c -f /etc/haproxy/haproxy.cfg && systemctl "

// checkRemedy returns what to do first when a check fails.
func checkRemedy(c config.Check, r healthcheck.Result, user string) string {
	switch {
	case c.HAProxy == nil && r.Cause == "no backends":
		return "start the servers behind the load balancer"
	case c.HAProxy == nil:
		return "repair what it checks, or correct the check in buoy.yaml"
	}
	switch r.Cause {
	case "gone", "stats socket":
		if errors.Is(unix.Access(c.HAProxy.Socket, unix.W_OK), os.ErrPermission) {
			// In Debian's haproxy.cfg the socket has the group root. buoy's user is in the group haproxy.
			return fmt.Sprintf("in /etc/haproxy/haproxy.cfg: stats socket %s mode 660 group haproxy; then systemctl restart haproxy; id %s must show that group",
				c.HAProxy.Socket, user)
		}
		if _, err := os.Stat(filepath.Dir(c.HAProxy.Socket)); errors.Is(err, os.ErrNotExist) {
			return "HAProxy's packages for RHEL create no /run/haproxy: write `stats socket /var/lib/haproxy/stats mode 660 group haproxy` in haproxy.cfg, and `socket: /var/lib/haproxy/stats` in buoy.yaml"
		}
		remedy := fmt.Sprintf("grep -r 'stats socket' /etc/haproxy must show %s", c.HAProxy.Socket)
		if r.Cause == "gone" {
			return checkHAProxy + "start haproxy; " + remedy
		}
		return remedy + "; then: systemctl restart haproxy" // a reload does not replace a socket that was deleted
	case "hung", "stopping":
		return checkHAProxy + "restart haproxy"
	case "no backends", "no checked server":
		return "start the servers behind HAProxy"
	case "backends": // the output says what to do
		return ""
	case "monitor fail":
		return "start the servers that the lines `monitor fail` of haproxy.cfg name"
	case "saturated":
		return "raise that limit in haproxy.cfg if these are clients, not an attack"
	}
	return "set monitor: to a monitor-uri of the frontend that serves, as in /usr/share/doc/buoy/examples/haproxy.cfg"
}
