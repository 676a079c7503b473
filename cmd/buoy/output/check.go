package output

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/notify"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/view"
)

// pairComparisonTime is about how long the standby of a pair compares itself with a lost holder before it takes the address.
const pairComparisonTime = 1400 * time.Millisecond

// Configuration prints what a valid configuration means.
func Configuration(w io.Writer, path string, c *config.Config) {
	fmt.Fprintf(w, "%s: ok\n", path)
	printRow := func(label, format string, args ...any) {
		Entry(w, fmt.Sprintf("  %-10s ", label), fmt.Sprintf(format, args...))
	}
	printRow("node", "%s of cluster %s, %s, at %s", c.Node.ID, c.Cluster, c.Node.Role, c.Node.Advertise)
	if c.Node.Role == config.RoleBalancer {
		printRow("addresses", "%s, provider %s, verified every %v",
			view.FormatAddressList(c.FloatingIPs), c.Provider.Kind, c.Provider.VerifyInterval)
		if c.HasOtherInterfaces() {
			for _, iface := range c.ListInterfaces() {
				printRow("interface", "%s: %s", iface.Name, view.FormatAddressList(iface.IPs))
			}
		}
		if ports := describePorts(c); ports != "" {
			printRow("ports", "%s", ports)
		}
		printRow("priority", "%d, %s", c.Priority, describePreemption(c))
	}
	t := c.Timing
	printRow("timing", "heartbeat %v, election %v, lease %v", t.Heartbeat, t.Election, t.Lease)
	if c.Pair && c.DescribePairObstacle() == "" {
		printRow("pair", "while the cluster is two balancers, and both have the key")
	}
	printRow("worst case", "%s", describeWorstCase(c))
	printRow("outside", "%s", describeOutside(c))
	for _, check := range c.Checks {
		printRow("check", "%s: every %v; detects a hang or a refusal within %v",
			check.Name, check.Interval, maxDetectionTime(check))
		if monitor := describeMonitor(check.HAProxy); monitor != "" {
			printRow("monitor", "%s", monitor)
		}
	}
	for _, hook := range notify.Programs(c.Hooks).List() {
		printRow("hook", "%s: %s, %v at most", hook.Key, hook.DescribeCommand(), c.Hooks.Timeout)
	}
	for _, alert := range c.Alerts {
		printRow("alerts", "%s", alert)
	}
	for _, warning := range c.Warnings {
		printRow("warning", "%s", warning)
	}
}

// describePorts returns the ports that the daemon watches, or "" if there are none.
func describePorts(c *config.Config) string {
	const found = "those of haproxy.cfg that have had clients in the last minute"
	checksHAProxy := slices.ContainsFunc(c.Checks, func(check config.Check) bool { return check.HAProxy != nil })
	switch finds := c.FindsPorts && checksHAProxy; {
	case finds && len(c.Ports) > 0:
		return fmt.Sprintf("%v, and %s", c.Ports, found)
	case finds:
		return found
	case len(c.Ports) > 0:
		return fmt.Sprintf("%v, where clients connect", c.Ports)
	}
	return ""
}

// describeMonitor returns the monitor URL of a check, and which of its answers only warn. It returns "" without a URL.
func describeMonitor(check *config.HAProxyCheck) string {
	switch {
	case check == nil:
		return ""
	case check.FindsMonitor:
		return "a monitor-uri " + config.MonitorPath + ` of haproxy.cfg, if it has one; "buoy doctor" shows the URL`
	case !strings.HasPrefix(check.Monitor, "http"):
		return check.Monitor
	case check.MonitorOptional == healthcheck.TolerateAll:
		return redact.URL(check.Monitor) + "; any answer other than 200 and 503 only warns"
	case check.MonitorOptional == healthcheck.TolerateUnknownPath:
		return redact.URL(check.Monitor) + "; an answer of 3xx or 4xx only warns"
	}
	return redact.URL(check.Monitor)
}

// describeWorstCase returns how long it takes to replace a holder whose machine is lost.
func describeWorstCase(c *config.Config) string {
	t := c.Timing
	if c.Pair && c.DescribePairObstacle() == "" && c.BootstrapExpect <= 2 {
		return fmt.Sprintf("about %v to replace a lost holder, plus the cloud's time; longer if status warns with pair_blind",
			2*t.Heartbeat+pairComparisonTime)
	}
	// A follower campaigns one to two heartbeat timeouts after the last heartbeat. A split vote takes one more election
	// timeout, which is up to twice its value.
	return fmt.Sprintf("%v to replace a silent holder, plus the cloud's time", 2*t.Heartbeat+2*t.Election)
}

// describeOutside returns whether this node watches that clients reach the balancers, and what follows from that.
func describeOutside(c *config.Config) string {
	switch isWitness := c.Node.Role == config.RoleWitness; {
	case !c.Outside && isWitness:
		return "off: this witness does not probe whether clients reach the balancers"
	case !c.Outside:
		return "off: the address stays here even if clients cannot reach this balancer"
	case !wiring.HasOutside(c):
		return "on, but nothing is watched: members that talk over loopback share one machine"
	case isWitness:
		return "on: this witness probes whether clients reach the balancers"
	default:
		return "on: the address moves if clients cannot reach its holder"
	}
}

func describePreemption(c *config.Config) string {
	switch {
	case !c.Preempt:
		return "does not preempt"
	case c.PreemptDelay > 0:
		return fmt.Sprintf("preempts after %v", c.PreemptDelay)
	default:
		return "preempts at once"
	}
}

// maxDetectionTime returns the time to detect a fault that begins right after a check has started, if each of the Fall
// failures takes the whole timeout. A check that runs longer than its interval delays the next one.
func maxDetectionTime(c config.Check) time.Duration {
	period := (c.Timeout + c.Interval - 1) / c.Interval * c.Interval
	return c.Interval + time.Duration(c.Fall-1)*period + c.Timeout
}
