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
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/view"
)

// checkTimeout bounds the doctor's run of the health checks. It is longer than their own timeout, because the doctor
// makes only one attempt, perhaps on a busy machine.
const checkTimeout = 3 * time.Second

// checkResults is what one run of all configured checks has shown.
type checkResults struct {
	found     []Finding
	process   int    // the process ID of the HAProxy that the checks query, perhaps in its own container; 0 if it does not answer
	cause     string // why a check of HAProxy does not pass; "" if all pass
	failsHard bool   // the cause makes this node ineligible
	// monitor is the monitor URL of the default check.
	monitor healthcheck.FoundMonitor
}

// examineHealthChecks returns a finding for each health check. If a change in haproxy.cfg explains why the check of
// HAProxy fails, the finding gets the remedy for that change.
func (d *doctor) examineHealthChecks() []Finding {
	found := slices.Clone(d.healthResults().found)
	explanation := d.installation().CompareWithCheck()
	for i, f := range found {
		if f.explainable && len(explanation) > 0 {
			found[i].Remedy = explanation[0].Remedy
			found[i].Repair = ""
		}
	}
	if monitor := d.healthResults().monitor; monitor.Process != 0 {
		found = append(found, describeDefaultMonitor(found[0].Check, monitor))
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
	if d.Config.FindsMonitor() {
		all.monitor = d.findDefaultMonitor(ctx, checks[0].HAProxy)
	}
	var wg sync.WaitGroup
	for i, c := range checks {
		wg.Go(func() { all.found[i], results[i] = d.runCheck(ctx, c, healthcheck.Site{Monitor: all.monitor}) })
	}
	wg.Wait()
	for i, r := range results {
		all.process = cmp.Or(all.process, r.Process)
		if checks[i].HAProxy != nil && all.found[i].State != OK {
			all.cause = r.Cause
			all.failsHard = r.State == healthcheck.HardFailure
		}
	}
	return all
}

// runCheck runs the health check c once, and returns its finding and its raw result.
func (d *doctor) runCheck(ctx context.Context, c config.Check, site healthcheck.Site) (Finding, healthcheck.Result) {
	name := "check " + c.Name
	if c.Command != nil {
		if err := program.Inspect(c.Command.Command); err != nil {
			return newProblemFromError(name, err, ""), healthcheck.Result{}
		}
	}
	checker := wiring.Checker(c, func() healthcheck.Site { return site })
	if closer, ok := checker.(io.Closer); ok {
		defer closer.Close()
	}
	r := checker.Check(ctx)
	if c.HAProxy != nil && r.Process == 0 { // A HAProxy in another container answers, although its process cannot be seen.
		r.Process, _ = healthcheck.QueryPID(ctx, c.HAProxy.Socket)
	}
	switch passes := r.State == healthcheck.Healthy; {
	case passes != c.Reverse:
		return newOK(name, "%s", r.Output), r
	case c.HAProxy != nil && !c.Reverse:
		return d.explainHAProxyFailure(c, r), r
	}
	remedy := "repair what it checks, or correct the check in buoy.yaml"
	if r.Cause == fsm.CauseNoBackends {
		remedy = "start the servers behind the load balancer"
	}
	return newProblem(name, remedy, "%s", r.Output).withCode(view.FailedCheck, true), r
}

// adviceReadJournal follows the advice to start HAProxy. `haproxy -c` would not show that it cannot bind an address or a port.
const adviceReadJournal = `; if that fails, "sudo journalctl -u haproxy" says why`

// explainHAProxyFailure returns the finding for a failed check of HAProxy, in the words of `buoy status`. Where the
// status only refers the operator to the doctor, the finding has a specific remedy.
func (d *doctor) explainHAProxyFailure(c config.Check, r healthcheck.Result) Finding {
	shared := diagnosis.DescribeCheck(d.Config.Node.ID, fsm.Check{Name: c.Name, Cause: r.Cause, Output: r.Output})
	f := d.convertFinding("check "+c.Name, shared)
	if f.Repair == view.RepairStartHAProxy || f.Repair == view.RepairRestartHAProxy {
		f.Remedy += adviceReadJournal
	}
	switch r.Cause {
	case fsm.CauseGone, fsm.CauseSocket:
		haproxy, err := haproxycfg.Find()
		if err == nil && !haproxy.Several {
			if found, remedy := explainUndefinedSocket(c.HAProxy.Socket, haproxy.Path, haproxy.Sockets()); found != "" {
				f.Found, f.Brief, f.Details = found, "", ""
				f.Remedy = remedy
				f.Repair = ""
				f.explainable = true
				return f
			}
		}
		if remedy := findSocketRemedy(c.HAProxy.Socket, d.User, r.Cause); remedy != "" {
			f.Remedy = remedy
			f.Repair = ""
		}
		f.explainable = r.Cause == fsm.CauseSocket
	case fsm.CauseDataPath, fsm.CauseMonitorURL:
		f.explainable = true
		if f.Repair == "" {
			f.Remedy = "set monitor: to a monitor-uri of the frontend that serves, as in /usr/share/doc/buoy/examples/haproxy.cfg"
		}
	case fsm.CauseTable: // The output says what to do.
		f.Found, f.Brief, f.Details = r.Output, "", ""
		f.Remedy = ""
	}
	return f
}

// explainUndefinedSocket returns a finding's text and remedy if HAProxy's configuration file does not define socket, the
// stats socket of buoy.yaml. named lists the sockets that the file defines. If socket is among them, both results are "".
func explainUndefinedSocket(socket, file string, named []string) (found, remedy string) {
	if slices.ContainsFunc(named, func(path string) bool { return strings.TrimPrefix(path, "/var") == strings.TrimPrefix(socket, "/var") }) {
		return "", "" // The comparison ignores /var, because /var/run is a link to /run.
	}
	path := socket
	var todo []string
	if i := slices.IndexFunc(named, func(path string) bool { return unix.Access(path, unix.W_OK) == nil }); i >= 0 {
		path = named[i]
	} else { // The other sockets stay as they are, because other programs may rely on their rights.
		if _, err := os.Stat(filepath.Dir(socket)); err != nil {
			path = "/var/lib/haproxy/" + haproxycfg.SocketName // RHEL has its sockets there.
		}
		todo = append(todo, fmt.Sprintf("write `stats socket %s mode 660 group haproxy level user` into the section global of %s, then: \"systemctl reload haproxy\"",
			path, file))
	}
	if path != socket {
		todo = append(todo, fmt.Sprintf("write `socket: %s` into this check in buoy.yaml, then: \"systemctl reload buoy\"", path))
	}
	return fmt.Sprintf("HAProxy runs, but %s does not define the stats socket %s, which buoy uses", file, socket), strings.Join(todo, "; ")
}

// findSocketRemedy returns what to do if the stats socket does not answer, or "" if HAProxy only has to be started.
func findSocketRemedy(socket, user, cause string) string {
	if errors.Is(unix.Access(socket, unix.W_OK), os.ErrPermission) {
		// In Debian's haproxy.cfg the socket has the group root. buoy's user is in the group haproxy.
		return fmt.Sprintf("in /etc/haproxy/haproxy.cfg, keep the other words of this line, or add a second socket if a program needs its group: "+
			"stats socket %s mode 660 group haproxy; then systemctl restart haproxy, which cuts its connections; id %s must show that group", socket, user)
	}
	if cause == fsm.CauseGone {
		return ""
	}
	// A reload does not replace a socket that was deleted.
	return fmt.Sprintf("grep -r 'stats socket' /etc/haproxy must show %s; then: \"systemctl restart haproxy\"%s. On RHEL, which has no /run/haproxy, give that line the path /var/lib/haproxy/stats, and write `socket: /var/lib/haproxy/stats` in buoy.yaml", socket, adviceReadJournal)
}
