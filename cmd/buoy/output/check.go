package output

import (
	"fmt"
	"io"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/notify"
)

// Configuration prints what a valid configuration means.
func Configuration(w io.Writer, path string, c *config.Config) {
	fmt.Fprintf(w, "%s: ok\n", path)
	printRow := func(label, format string, args ...any) {
		Entry(w, fmt.Sprintf("  %-10s ", label), fmt.Sprintf(format, args...))
	}
	printRow("node", "%s of cluster %s, %s, at %s", c.Node.ID, c.Cluster, c.Node.Role, c.Node.Advertise)
	if c.Node.Role == config.RoleBalancer {
		printRow("addresses", "%v, provider %s, verified every %v", c.FloatingIPs, c.Provider.Kind, c.Provider.VerifyInterval)
		if len(c.Ports) > 0 {
			printRow("ports", "%v, where clients connect", c.Ports)
		}
		printRow("priority", "%d, %s", c.Priority, describePreemption(c))
	}
	t := c.Timing
	printRow("timing", "heartbeat %v, election %v, lease %v", t.Heartbeat, t.Election, t.Lease)
	// A follower campaigns one to two heartbeat timeouts after the last heartbeat. A split vote takes one more election
	// timeout, which is up to twice its value.
	printRow("worst case", "%v to replace a silent holder, plus the cloud's time", 2*t.Heartbeat+2*t.Election)
	for _, check := range c.Checks {
		printRow("check", "%s: every %v; detects a hang or a refusal within %v",
			check.Name, check.Interval, maxDetectionTime(check))
	}
	for _, hook := range notify.Programs(c.Hooks).List() {
		printRow("hook", "%s: %q, %v at most", hook.Key, hook.Argv, c.Hooks.Timeout)
	}
	for _, alert := range c.Alerts {
		printRow("alerts", "%s", alert)
	}
	for _, warning := range c.Warnings {
		printRow("warning", "%s", warning)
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
