package config

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"

	"github.com/buoy-lb/buoy/healthcheck"
)

// The limits of a check's settings.
const (
	MinInterval = 20 * time.Millisecond
	MaxInterval = time.Hour
	MinTimeout  = 10 * time.Millisecond
	MaxTimeout  = time.Minute
	MaxRiseFall = 100 // the limit of both rise and fall
	MaxWeight   = 253 // the limit of both positive and negative weights
	// MaxDetection is the limit of fall x interval for a check without a weight. A failure that counts later than this makes
	// the check useless.
	MaxDetection = 30 * time.Second
)

// minTimeoutForReload is the shortest timeout with which a haproxy check survives a reload. While the old process stops,
// the check retries until the new process answers.
const minTimeoutForReload = 100 * time.Millisecond

// standbyInterval is the interval of a haproxy check on a member without an address, unless the file sets an interval.
const standbyInterval = 500 * time.Millisecond

// checkKind describes one kind of health check.
type checkKind struct {
	key      string                        // names the kind in buoy.yaml; the key's value describes what the check tests
	defaults Check                         // the default interval, timeout, rise and fall; doc.go gives the reasons
	read     func(item *section, c *Check) // reads the key's value from an item of the list of checks into the kind's field
}

// checkKinds lists the kinds of health checks, in the order in which error messages name them. A new kind also needs a field in
// Check, and a case in wiring.Checker.
var checkKinds = []checkKind{
	{"haproxy", Check{Interval: 200 * time.Millisecond, Timeout: 250 * time.Millisecond, Rise: 2, Fall: 2}, readHAProxyCheck},
	{"http", Check{Interval: 500 * time.Millisecond, Timeout: 500 * time.Millisecond, Rise: 2, Fall: 2}, readHTTPCheck},
	{"tcp", Check{Interval: 500 * time.Millisecond, Timeout: 500 * time.Millisecond, Rise: 2, Fall: 2}, readTCPCheck},
	{"process", Check{Interval: 200 * time.Millisecond, Timeout: 250 * time.Millisecond, Rise: 2, Fall: 1}, readProcessCheck},
	{"command", Check{Interval: 2 * time.Second, Rise: 1, Fall: 1}, readCommandCheck}, // The timeout defaults to the interval.
}

func listCheckKeys() (keys []string) {
	for _, kind := range checkKinds {
		keys = append(keys, kind.key)
	}
	return keys
}

// findCheckKind returns the kind that key names. For any other key, it returns a kind that has no defaults and reads nothing.
func findCheckKind(key string) checkKind {
	if i := slices.Index(listCheckKeys(), key); i >= 0 {
		return checkKinds[i]
	}
	return checkKind{read: func(*section, *Check) {}}
}

// CheckDefaults returns the default interval, timeout, rise and fall of a kind of check, such as "haproxy".
func CheckDefaults(kind string) Check { return findCheckKind(kind).defaults }

var checkNamePattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,32}$`)

// MaxChecks is the largest number of checks. The results of all checks must fit into one entry of Raft's log
// (fsm.MaxCommand).
const MaxChecks = 32

// readChecks reads the list of checks. Without a list, a balancer checks the local HAProxy.
func (s *section) readChecks(witness bool) []Check {
	nodes, given := s.readListNodes("checks")
	switch {
	case !given && witness:
		return nil
	case !given:
		standard := s.newSection("checks[0]", nil, s.findKeyPosition("checks"))
		standard.entries["haproxy"] = entry{key: standard.start}
		check := standard.readCheck()
		check.HAProxy.FindsMonitor = true
		return []Check{check}
	case len(nodes) > MaxChecks:
		s.addProblem(s.findKeyPosition("checks"), "checks: found %d; allowed: at most %d", len(nodes), MaxChecks)
		return nil
	case witness && len(nodes) > 0:
		s.addWarning(s.findKeyPosition("checks"), "", "checks: a witness never holds the address, so they have no effect")
	case !witness && len(nodes) == 0:
		s.addWarning(s.findKeyPosition("checks"), "", "checks: none: the address will not move when HAProxy fails")
	}
	lines := map[string]int{}
	var checks []Check
	for i, n := range nodes {
		item := s.newSection(fmt.Sprintf("checks[%d]", i), n, findPosition(n))
		check := item.readCheck()
		if check.HAProxy != nil && check.HAProxy.Monitor == "" {
			s.addWarning(item.findKeyPosition("haproxy"), noMonitorRemedy, noMonitorWarning, item.path)
		}
		if first, twice := lines[check.Name]; twice && check.Name != "" {
			item.addProblem(item.findKeyPosition("name"), "%s: %q is the name of the check on line %d already; give each its own", item.qualifyKey("name"), check.Name, first)
		}
		lines[check.Name] = item.start.Line
		checks = append(checks, check)
	}
	return checks
}

// FindsMonitor reports whether c has the default check, which takes its monitor URL from haproxy.cfg.
func (c *Config) FindsMonitor() bool {
	return len(c.Checks) == 1 && c.Checks[0].HAProxy != nil && c.Checks[0].HAProxy.FindsMonitor
}

// readCheck reads one element of the list of checks.
func (s *section) readCheck() Check {
	kind := s.readKind(listCheckKeys())
	defaults := CheckDefaults(kind)
	check := Check{
		Name:     s.readString("name", kind, "1 to 32 letters, digits, dots, - and _", checkNamePattern.MatchString),
		Interval: s.readDuration("interval", defaults.Interval, MinInterval, MaxInterval),
		Rise:     s.readInt("rise", defaults.Rise, 1, MaxRiseFall),
		Fall:     s.readInt("fall", defaults.Fall, 1, MaxRiseFall),
		Weight:   s.readInt("weight", 0, -MaxWeight, MaxWeight),
		Reverse:  s.readBool("reverse", false),
		InitFail: s.readBool("init_fail", false),
	}
	check.Timeout = s.readDuration("timeout", cmp.Or(defaults.Timeout, min(check.Interval, MaxTimeout)), MinTimeout, MaxTimeout)
	if kind == "haproxy" && s.entries["interval"].value == nil {
		check.StandbyInterval = standbyInterval
	}
	findCheckKind(kind).read(s, &check)
	s.validateCheck(&check, kind)
	return check
}

func readHAProxyCheck(item *section, c *Check) {
	s := item.readSection("haproxy")
	h := &HAProxyCheck{
		Socket:     s.readSocketPath("socket", "/run/haproxy/admin.sock"),
		Monitor:    s.readMonitor("monitor"),
		SoftWeight: s.readSoftWeight(),
	}
	h.Request = s.readRequest(h.Monitor)
	h.MonitorOptional = s.readMonitorOptional(h.Monitor)
	c.HAProxy = h
}

// readMonitorOptional reads monitor_optional, whose default depends on the monitor URL.
func (s *section) readMonitorOptional(monitor string) healthcheck.Tolerance {
	const key = "monitor_optional"
	isOptional := s.readBool(key, false)
	if isOptional && !strings.HasPrefix(monitor, "http") {
		s.addWarning(s.findKeyPosition(key), "", "%s: has no effect without a URL as monitor", s.qualifyKey(key))
	}
	switch u, err := url.Parse(monitor); {
	case isOptional:
		return healthcheck.TolerateAll
	case !s.hasValue(key) && err == nil && u.Path == MonitorPath:
		return healthcheck.TolerateUnknownPath
	}
	return healthcheck.TolerateNothing
}

// readSoftWeight reads soft_weight, by which the priority drops while HAProxy has no usable backend.
func (s *section) readSoftWeight() int {
	weight := s.readInt("soft_weight", -20, -MaxWeight, 0)
	if s.hasValue("soft_weight") { // The default needs no warning.
		s.warnAboutUselessWeight("soft_weight", weight, false)
	}
	return weight
}

func readHTTPCheck(item *section, c *Check) {
	s := item.readSection("http")
	h := &HTTPCheck{URL: s.readURL("url", ""), Status: s.readStatuses("status"), SoftStatus: s.readStatuses("soft_status")}
	s.requireKey("url", "the URL to ask, such as http://127.0.0.1:80/health")
	h.Request = s.readRequest(h.URL)
	switch weight := s.readSoftWeight(); {
	case len(h.SoftStatus) > 0:
		h.SoftWeight = weight
	case s.hasValue("soft_weight"):
		s.addWarning(s.findKeyPosition("soft_weight"), "", "%s: has no effect without soft_status", s.qualifyKey("soft_weight"))
	}
	for _, status := range h.SoftStatus {
		if slices.Contains(h.Status, status) {
			s.addProblem(s.findKeyPosition("soft_status"), "%s: %d is in status, too; keep one", s.qualifyKey("soft_status"), status)
		}
	}
	c.HTTP = h
}

// readStatuses reads a list of HTTP status codes.
func (s *section) readStatuses(key string) []int {
	return readList(s, key, func(n ast.Node) (int, string) {
		if status, ok := asInt(n); ok && status >= 100 && status <= 599 {
			return status, ""
		}
		return 0, "100..599"
	})
}

func readTCPCheck(item *section, c *Check) {
	s := item.readSection("tcp")
	c.TCP = &TCPCheck{Address: s.readString("address", "", "host:port, such as 127.0.0.1:80 or \"[::1]:80\"", IsHostPort)}
	s.requireKey("address", "host:port")
}

func readProcessCheck(item *section, c *Check) {
	s := item.readSection("process")
	c.Process = &ProcessCheck{
		// The kernel stores 15 bytes of a name (comm in proc(5)), so a longer name never matches.
		Name:    s.readString("name", "", "the name that `ps -o comm` shows, at most 15 bytes", func(v string) bool { return len(v) <= 15 && !strings.Contains(v, "/") }),
		PIDFile: s.readString("pidfile", "", "an absolute path of a file, such as /run/haproxy.pid", path.IsAbs),
	}
	if !s.hasValue("pidfile") {
		s.requireKey("name", "the name of the program, pidfile, or both")
	}
}

func readCommandCheck(item *section, c *Check) {
	c.Command = &CommandCheck{Command: item.readArgv("command")}
	item.requireKey("command", "[/absolute/path/of/the/program, argument, ...]")
}

// IsHostPort reports whether v is a host and a port, such as lb1:80 or [::1]:80.
func IsHostPort(v string) bool {
	host, port, err := net.SplitHostPort(v)
	n, perr := strconv.ParseUint(port, 10, 16)
	return err == nil && host != "" && perr == nil && n > 0
}

// The warning for a haproxy check that uses only the stats socket, and the remedy of that warning.
const (
	noMonitorWarning = "%s: kind haproxy without monitor: a stats socket whose slots are taken looks like a hang, and a disabled frontend goes unnoticed"
	noMonitorRemedy  = "give a monitor-uri as in /usr/share/doc/buoy/examples/haproxy.cfg"
)

// validateCheck applies the rules that involve several keys of a check.
func (s *section) validateCheck(c *Check, kind string) {
	if c.InitFail && kind != "command" {
		s.addProblem(s.findKeyPosition("init_fail"), "%s: allowed only for kind command; the other kinds count as failing until their first success anyway", s.qualifyKey("init_fail"))
	}
	if slow := time.Duration(c.Fall) * c.Interval; slow > MaxDetection {
		const rule = "%s: fall %d x interval %s = %s until a failure counts"
		if c.Weight == 0 {
			s.addProblem(s.findKeyPosition("interval"), rule+"; allowed for weight 0: at most %s", s.path, c.Fall, FormatDuration(c.Interval), FormatDuration(slow), FormatDuration(MaxDetection))
		} else {
			s.addWarning(s.findKeyPosition("interval"), "", rule, s.path, c.Fall, FormatDuration(c.Interval), FormatDuration(slow))
		}
	}
	s.warnAboutUselessWeight("weight", c.Weight, (c.Weight > 0) != c.Reverse)
	if c.HAProxy != nil && c.Timeout < minTimeoutForReload {
		s.addWarning(s.findKeyPosition("timeout"), "give at least "+FormatDuration(minTimeoutForReload),
			"%s: %s leaves no time to retry while HAProxy reloads: reloads count as failures", s.qualifyKey("timeout"), FormatDuration(c.Timeout))
	}
}

// warnAboutUselessWeight warns about a weight that can never move the address, because the effective priority stays
// within 1..254, as in keepalived. raises is true if the weight can only raise the priority.
func (s *section) warnAboutUselessWeight(key string, weight int, raises bool) {
	if weight == 0 {
		return
	}
	switch {
	case s.priority == 255:
		s.addWarning(s.findKeyPosition(key), "", "%s: has no effect: priority 255 ignores weights", s.qualifyKey(key))
	case s.priority == 254 && raises, s.priority == 1 && !raises:
		s.addWarning(s.findKeyPosition(key), "", "%s: %+d cannot cause a failover: the priority stays within 1..254 and is already %d", s.qualifyKey(key), weight, s.priority)
	}
}
