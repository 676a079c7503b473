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
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/view"
)

// checkTimeout is longer than that of the checks themselves, because there is only one attempt, perhaps on a busy
// machine.
const checkTimeout = 3 * time.Second

// checkResults is what one run of all configured checks has shown.
type checkResults struct {
	found     []Finding
	process   int    // the ID of the HAProxy that the checks ask; 0 if it is not known
	cause     string // why a check of HAProxy does not pass; "" if all do
	failsHard bool   // that cause makes this node ineligible
}

// checks returns the findings of the checks. If haproxy.cfg explains why the check of HAProxy fails, the remedy is that of the
// explanation.
func (d *doctor) checks() []Finding {
	found := slices.Clone(d.checkup().found)
	explanation := d.installation().CompareWithCheck()
	for i, f := range found {
		if f.explainable && len(explanation) > 0 {
			found[i].Remedy, found[i].Repair = explanation[0].Remedy, ""
		}
	}
	return found
}

// runChecks runs all checks once, at the same time.
func (d *doctor) runChecks() checkResults {
	ctx, cancel := context.WithTimeout(context.Background(), checkTimeout)
	defer cancel()
	checks := d.Config.Checks
	all := checkResults{found: make([]Finding, len(checks))}
	results := make([]healthcheck.Result, len(checks))
	var wg sync.WaitGroup
	for i, c := range checks {
		wg.Go(func() { all.found[i], results[i] = d.runCheck(ctx, c) })
	}
	wg.Wait()
	for i, r := range results {
		all.process = cmp.Or(all.process, r.Process)
		if checks[i].HAProxy != nil && all.found[i].State != OK {
			all.cause, all.failsHard = r.Cause, r.State == healthcheck.HardFailure
		}
	}
	return all
}

// runCheck runs c once.
func (d *doctor) runCheck(ctx context.Context, c config.Check) (Finding, healthcheck.Result) {
	name := "check " + c.Name
	if c.Command != nil {
		if err := program.Inspect(c.Command.Command); err != nil {
			return wrong(name, err, ""), healthcheck.Result{}
		}
	}
	checker := wiring.Checker(c, func() healthcheck.Site { return healthcheck.Site{} })
	if closer, ok := checker.(io.Closer); ok {
		defer closer.Close()
	}
	r := checker.Check(ctx)
	switch passes := r.State == healthcheck.Healthy; {
	case passes != c.Reverse:
		return fine(name, "%s", r.Output), r
	case c.HAProxy != nil && !c.Reverse:
		return d.describeHAProxy(c, r), r
	}
	remedy := "repair what it checks, or correct the check in buoy.yaml"
	if r.Cause == fsm.CauseNoBackends {
		remedy = "start the servers behind the load balancer"
	}
	f := problem(name, remedy, "%s", r.Output)
	f.Code = view.FailedCheck
	return f, r
}

// describeHAProxy returns a failed check of HAProxy in the words of the status. Where the status refers to the doctor, it
// has a remedy of its own.
func (d *doctor) describeHAProxy(c config.Check, r healthcheck.Result) Finding {
	shared := view.DescribeCheck(d.Config.Node.ID, fsm.Check{Name: c.Name, Cause: r.Cause, Output: r.Output})
	f := d.shared("check "+c.Name, Problem, shared)
	if f.Repair == view.RepairStartHAProxy || f.Repair == view.RepairRestartHAProxy {
		f.Remedy += `; if that fails, "sudo haproxy -c -f /etc/haproxy/haproxy.cfg" says why`
	}
	switch r.Cause {
	case fsm.CauseGone, fsm.CauseSocket:
		haproxy, err := haproxycfg.Find()
		if err == nil && !haproxy.Several {
			if found, remedy := unnamedSocket(c.HAProxy.Socket, haproxy.Path, haproxy.Sockets()); found != "" {
				f.Found, f.Remedy, f.Repair, f.explainable = found, remedy, "", true
				return f
			}
		}
		if remedy := repairSocket(c.HAProxy.Socket, d.User, r.Cause); remedy != "" {
			f.Remedy, f.Repair = remedy, ""
		}
		f.explainable = r.Cause == fsm.CauseSocket
	case fsm.CauseDataPath, fsm.CauseMonitorURL:
		f.explainable = true
		if f.Repair == "" {
			f.Remedy = "set monitor: to a monitor-uri of the frontend that serves, as in /usr/share/doc/buoy/examples/haproxy.cfg"
		}
	case fsm.CauseTable: // The output says what to do.
		f.Found, f.Remedy = r.Output, ""
	}
	return f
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

// repairSocket returns what to do if the stats socket does not answer; "" if HAProxy only has to be started.
func repairSocket(socket, user, cause string) string {
	if errors.Is(unix.Access(socket, unix.W_OK), os.ErrPermission) {
		// In Debian's haproxy.cfg the socket has the group root. buoy's user is in the group haproxy.
		return fmt.Sprintf("in /etc/haproxy/haproxy.cfg: stats socket %s mode 660 group haproxy; then systemctl restart haproxy; id %s must show that group",
			socket, user)
	}
	if cause == fsm.CauseGone {
		return ""
	}
	if _, err := os.Stat(filepath.Dir(socket)); errors.Is(err, os.ErrNotExist) {
		return "HAProxy's packages for RHEL create no /run/haproxy: write `stats socket /var/lib/haproxy/stats mode 660 group haproxy` in haproxy.cfg, and `socket: /var/lib/haproxy/stats` in buoy.yaml"
	}
	// A reload does not replace a socket that was deleted.
	return fmt.Sprintf("grep -r 'stats socket' /etc/haproxy must show %s; then: systemctl restart haproxy", socket)
}
