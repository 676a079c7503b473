package config

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"
)

// The limits of a check's settings.
const (
	ShortestInterval = 20 * time.Millisecond
	LongestInterval  = time.Hour
	ShortestTimeout  = 10 * time.Millisecond
	LongestTimeout   = time.Minute
	MaxRiseFall      = 100 // of rise and of fall
	MaxWeight        = 253 // either way
	// LongestDetection is the longest fall x interval of a check without a weight. Later detection is useless.
	LongestDetection = 30 * time.Second
)

// reloadTimeout is the shortest timeout of the haproxy kind that covers a reload: while the old process stops, the
// check asks again until the new one answers.
const reloadTimeout = 100 * time.Millisecond

// kinds are ordered as in error messages.
var kinds = []string{"haproxy", "http", "tcp", "process", "command"}

// CheckDefaults has the default times and counts of each kind. doc.go has the reasons.
var CheckDefaults = map[string]Check{
	"haproxy": {Interval: 200 * time.Millisecond, Timeout: 250 * time.Millisecond, Rise: 2, Fall: 2},
	"http":    {Interval: 500 * time.Millisecond, Timeout: 500 * time.Millisecond, Rise: 2, Fall: 2},
	"tcp":     {Interval: 500 * time.Millisecond, Timeout: 500 * time.Millisecond, Rise: 2, Fall: 2},
	"process": {Interval: 200 * time.Millisecond, Timeout: 250 * time.Millisecond, Rise: 2, Fall: 1},
	"command": {Interval: 2 * time.Second, Rise: 1, Fall: 1}, // its timeout is the interval
}

var checkName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,32}$`)

// MaxChecks is limited because the results of all checks must fit into one entry of raft's log (fsm.MaxCommand).
const MaxChecks = 32

// checks reads the list of checks. Without a list, a balancer checks the local HAProxy.
func (s *section) checks(witness bool) []Check {
	nodes, given := s.list("checks")
	switch {
	case !given && witness:
		return nil
	case !given:
		standard := s.section("checks[0]", nil, s.at("checks"))
		standard.entries["haproxy"] = entry{key: standard.start}
		s.warn(standard.start, giveMonitor, noMonitor, "checks, by default")
		return []Check{standard.check()}
	case len(nodes) > MaxChecks:
		s.fail(s.at("checks"), "checks: found %d; allowed: at most %d", len(nodes), MaxChecks)
		return nil
	case witness && len(nodes) > 0:
		s.warn(s.at("checks"), "", "checks: a witness never holds the address, so they have no effect")
	case !witness && len(nodes) == 0:
		s.warn(s.at("checks"), "", "checks: none: the address will not move when HAProxy fails")
	}
	lines := map[string]int{}
	var checks []Check
	for i, n := range nodes {
		item := s.section(fmt.Sprintf("checks[%d]", i), n, at(n))
		check := item.check()
		if check.HAProxy != nil && check.HAProxy.Monitor == "" {
			s.warn(item.at("haproxy"), giveMonitor, noMonitor, item.path)
		}
		if first, twice := lines[check.Name]; twice && check.Name != "" {
			item.fail(item.at("name"), "%s: %q is the name of the check on line %d already; give each its own", item.name("name"), check.Name, first)
		}
		lines[check.Name] = item.start.Line
		checks = append(checks, check)
	}
	return checks
}

// check reads one element.
func (s *section) check() Check {
	kind := s.kind(kinds)
	defaults := CheckDefaults[kind]
	check := Check{
		Name:     s.text("name", kind, "1 to 32 letters, digits, dots, - and _", checkName.MatchString),
		Interval: s.duration("interval", defaults.Interval, ShortestInterval, LongestInterval),
		Rise:     s.integer("rise", defaults.Rise, 1, MaxRiseFall),
		Fall:     s.integer("fall", defaults.Fall, 1, MaxRiseFall),
		Weight:   s.integer("weight", 0, -MaxWeight, MaxWeight),
		Reverse:  s.boolean("reverse", false),
		InitFail: s.boolean("init_fail", false),
	}
	check.Timeout = s.duration("timeout", cmp.Or(defaults.Timeout, min(check.Interval, LongestTimeout)), ShortestTimeout, LongestTimeout)
	s.target(kind, &check)
	s.checkKeys(&check, kind)
	return check
}

// target reads the target of the check, the value of kind.
func (s *section) target(kind string, check *Check) {
	switch kind {
	case "haproxy":
		check.HAProxy = s.child(kind).haproxy()
	case "http":
		check.HTTP = s.child(kind).httpCheck()
	case "tcp":
		target := s.child(kind)
		check.TCP = &TCPCheck{Address: target.text("address", "", "host:port, such as 127.0.0.1:80 or \"[::1]:80\"", IsHostPort)}
		target.require("address", "host:port")
	case "process":
		check.Process = s.child(kind).process()
	case "command":
		check.Command = &CommandCheck{Command: s.argv(kind)}
		s.require(kind, "[/absolute/path/of/the/program, argument, ...]")
	}
}

func (s *section) haproxy() *HAProxyCheck {
	h := &HAProxyCheck{
		Socket:     s.socket("socket", "/run/haproxy/admin.sock"),
		Monitor:    s.monitor("monitor"),
		SoftWeight: s.softWeight(),
	}
	h.Request = s.request(h.Monitor)
	h.MonitorOptional = s.boolean("monitor_optional", false)
	if h.MonitorOptional && !strings.HasPrefix(h.Monitor, "http") {
		s.warn(s.at("monitor_optional"), "", "%s: has no effect without a URL as monitor", s.name("monitor_optional"))
	}
	return h
}

func (s *section) softWeight() int {
	weight := s.integer("soft_weight", -20, -MaxWeight, 0)
	if s.has("soft_weight") { // the default needs no warning
		s.checkWeight("soft_weight", weight, false)
	}
	return weight
}

func (s *section) httpCheck() *HTTPCheck {
	h := &HTTPCheck{URL: s.url("url", ""), Status: s.statuses("status"), SoftStatus: s.statuses("soft_status")}
	s.require("url", "the URL to ask, such as http://127.0.0.1:80/health")
	h.Request = s.request(h.URL)
	switch weight := s.softWeight(); {
	case len(h.SoftStatus) > 0:
		h.SoftWeight = weight
	case s.has("soft_weight"):
		s.warn(s.at("soft_weight"), "", "%s: has no effect without soft_status", s.name("soft_weight"))
	}
	for _, status := range h.SoftStatus {
		if slices.Contains(h.Status, status) {
			s.fail(s.at("soft_status"), "%s: %d is in status, too; keep one", s.name("soft_status"), status)
		}
	}
	return h
}

func (s *section) statuses(key string) []int {
	return elements(s, key, func(n ast.Node) (int, string) {
		if status, ok := integerOf(n); ok && status >= 100 && status <= 599 {
			return status, ""
		}
		return 0, "100..599"
	})
}

func (s *section) process() *ProcessCheck {
	p := &ProcessCheck{
		// The kernel stores 15 bytes of a name (comm in proc(5)), so a longer one never matches.
		Name:    s.text("name", "", "the name that `ps -o comm` shows, at most 15 bytes", func(v string) bool { return len(v) <= 15 && !strings.Contains(v, "/") }),
		PIDFile: s.text("pidfile", "", "an absolute path of a file, such as /run/haproxy.pid", path.IsAbs),
	}
	if !s.has("pidfile") {
		s.require("name", "the name of the program, pidfile, or both")
	}
	return p
}

// IsHostPort reports whether v is a host and a port, such as lb1:80 or [::1]:80.
func IsHostPort(v string) bool {
	host, port, err := net.SplitHostPort(v)
	n, perr := strconv.ParseUint(port, 10, 16)
	return err == nil && host != "" && perr == nil && n > 0
}

// noMonitor is the warning for a check of the stats socket alone, and giveMonitor its remedy.
const (
	noMonitor   = "%s: kind haproxy without monitor: a stats socket whose slots are taken looks like a hang, and a disabled frontend goes unnoticed"
	giveMonitor = "give a monitor-uri as in /usr/share/doc/buoy/examples/haproxy.cfg"
)

// checkKeys checks the rules between the keys of a check.
func (s *section) checkKeys(c *Check, kind string) {
	if c.InitFail && kind != "command" {
		s.fail(s.at("init_fail"), "%s: allowed only for kind command; the other kinds count as failing until their first success anyway", s.name("init_fail"))
	}
	if slow := time.Duration(c.Fall) * c.Interval; slow > LongestDetection {
		const rule = "%s: fall %d x interval %s = %s until a failure counts"
		if c.Weight == 0 {
			s.fail(s.at("interval"), rule+"; allowed for weight 0: at most %s", s.path, c.Fall, FormatDuration(c.Interval), FormatDuration(slow), FormatDuration(LongestDetection))
		} else {
			s.warn(s.at("interval"), "", rule, s.path, c.Fall, FormatDuration(c.Interval), FormatDuration(slow))
		}
	}
	s.checkWeight("weight", c.Weight, (c.Weight > 0) != c.Reverse)
	if c.HAProxy != nil && c.Timeout < reloadTimeout {
		s.warn(s.at("timeout"), "give at least "+FormatDuration(reloadTimeout),
			"%s: %s leaves no time to retry while HAProxy reloads: reloads count as failures", s.name("timeout"), FormatDuration(c.Timeout))
	}
}

// checkWeight warns about a weight that can never move the address, because the effective priority stays within 1..254
// like in keepalived. raises is true if the weight can only raise the priority.
func (s *section) checkWeight(key string, weight int, raises bool) {
	switch {
	case weight == 0:
	case s.priority == 255:
		s.warn(s.at(key), "", "%s: has no effect: priority 255 ignores weights", s.name(key))
	case s.priority == 254 && raises, s.priority == 1 && !raises:
		s.warn(s.at(key), "", "%s: %+d cannot cause a failover: the priority stays within 1..254 and is already %d", s.name(key), weight, s.priority)
	}
}
