package keepalived

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// healthChecks writes the checks.
func (c *conversion) healthChecks() {
	checks := slices.DeleteFunc(c.tracked(), c.isKeepalived)
	if len(checks) == 0 {
		c.key(0, "checks: []", "keepalived.conf has no checks to carry over; without this line buoy checks HAProxy")
	} else {
		c.key(0, "checks:", "")
	}
	names := map[string]bool{}
	for i, t := range checks {
		if i < config.MaxChecks {
			c.check(t, names)
		} else {
			c.say(2, "TODO: %s (%s) is left out: buoy runs at most %d checks; let one program do several", t.name, c.cite(t.definition.at), config.MaxChecks)
		}
	}
	for _, n := range c.file.all("vrrp_script", "vrrp_track_process") {
		if !n.section {
			c.untracked(n)
		}
	}
}

// isKeepalived reports whether a check looks for keepalived itself. There will be none, so the check would always fail.
func (c *conversion) isKeepalived(t check) bool {
	command, text := t.withoutShell()
	found := keepalivedRuns.MatchString(text) || strings.HasPrefix(checkedProcess(command, text), "keepalived")
	if found {
		c.say(0, "%s (%s) is left out: it looks for keepalived, which buoy replaces", t.name, c.cite(t.definition.at))
	}
	return found
}

// untracked says why a definition does not become a check.
func (c *conversion) untracked(n *statement) {
	name, where := n.arg(1), c.cite(n.at)
	i := slices.IndexFunc(c.left, func(u unit) bool {
		lines := strings.Split(u.tracks(), "\n")
		return slices.ContainsFunc(lines, func(line string) bool { return firstWord(line) == name })
	})
	switch {
	case n.last("script", "process") == nil:
		c.say(2, "%s (%s) runs nothing here", name, where)
	case c.definition(n.words[0], name) != n:
		c.say(2, "%s (%s): keepalived ignores it, because there is another one before it", name, where)
	case i >= 0:
		c.say(2, "%s (%s) is for %s", name, where, c.left[i].name())
	default:
		c.say(2, "TODO: %s (%s) is tracked by no instance, so keepalived ignores it; add it if it should count", name, where)
	}
}

// check writes one check. names are those already used.
func (c *conversion) check(t check, names map[string]bool) {
	where := c.cite(t.definition.at)
	c.key(2, "- name: "+scalar(unique(t.name, names)), "")
	p := newProgram(t.definition.at, t.argv, t.loose)
	c.sayFlaw(4, p, true)
	weightNote := ""
	command, text := t.withoutShell()
	process, address := checkedProcess(command, text), checkedAddress(command)
	switch {
	case process == "haproxy":
		c.key(4, "haproxy:", "also detects hangs, and checks 5 times a second (%s)", where)
		c.key(6, `monitor: ""`, "TODO: the URL of a monitor-uri. For it and the stats socket: /usr/share/doc/buoy/examples/haproxy.cfg")
		c.softWeight()
		weightNote = "a dead HAProxy only lowers the priority; without a weight the address moves"
	case process != "":
		c.key(4, "process: {name: "+scalar(process)+"}", "buoy detects its exit at once (%s)", where)
	case address != "":
		c.key(4, "tcp: {address: "+scalar(address)+"}", "")
		c.pace(t, "tcp")
	default:
		c.program(t, p)
	}
	if weight := min(max(t.weight, -config.MaxWeight), config.MaxWeight); weight != 0 {
		c.key(4, fmt.Sprintf("weight: %d", weight), "%s", weightNote)
	}
	if t.reverse {
		c.key(4, "reverse: true", "")
	}
	if t.definition.at.file == t.line.at.file && t.definition.at.line > t.line.at.line {
		c.say(4, "keepalived has ignored this check (%s): it is defined further down (%s)", c.cite(t.line.at), where)
	}
}

// softWeight says when priorities such as 200 and 100, which are usual for keepalived, are too far apart for buoy. Those
// of the other members are not known here.
func (c *conversion) softWeight() {
	const others, soft = 100, 20
	if p := c.priority(c.unit); p < 255 && max(p-others, others-p) >= soft {
		c.say(6, "priorities %d or more apart, such as %d here and %d elsewhere, keep the address at a HAProxy without servers (soft_weight)",
			soft, p, others)
	}
}

// program writes a check that runs the same command.
func (c *conversion) program(t check, p program) {
	argv, at := absolute(p.argv), p.at
	if path.Base(p.argv[0]) == "pkill" && slices.Contains(p.argv, "-0") {
		// Signal 0 needs root, and pgrep finds the same processes without it.
		argv = append([]string{"/usr/bin/pgrep"}, slices.DeleteFunc(p.argv[1:], func(word string) bool { return word == "-0" })...)
	}
	note := "runs as the daemon's user (" + c.cite(at) + ")"
	switch {
	case t.iface != "":
		note = "for track_interface (" + c.cite(at) + ")"
	case holdsSecret(argv):
		argv, note = []string{"/bin/false"}, "TODO: the command ("+c.cite(at)+") holds a secret: put it into a script"
		if t.reverse {
			argv = []string{"/bin/true"} // the check has to fail until it is replaced
		}
	default:
		c.limits(4, p)
		if p.unread {
			note = "cannot be read here (" + c.cite(at) + "); runs as the daemon's user"
		}
	}
	c.key(4, "command: "+flow(argv), "%s", note)
	c.pace(t, "command")
	if t.initFail {
		c.key(4, "init_fail: true", "")
	}
}

// pace writes interval, timeout, rise and fall unless they are the defaults of the kind.
func (c *conversion) pace(t check, kind string) {
	defaults := config.CheckDefaults[kind]
	rise, fall := min(t.rise, config.MaxRiseFall), min(t.fall, config.MaxRiseFall)
	interval := min(max(t.interval, config.MinInterval), config.MaxInterval)
	note := ""
	if slow := time.Duration(fall) * interval; t.weight == 0 && slow > config.MaxDetection {
		interval = config.MaxDetection / time.Duration(fall)
		note = fmt.Sprintf("was %s (%s); a failure has to count within %s",
			config.FormatDuration(t.interval), c.cite(t.definition.at), config.FormatDuration(config.MaxDetection))
	}
	timeout := min(max(cmp.Or(t.timeout, t.interval), config.MinTimeout), config.MaxTimeout)
	if interval != defaults.Interval {
		c.key(4, "interval: "+config.FormatDuration(interval), "%s", note)
	}
	if timeout != cmp.Or(defaults.Timeout, min(interval, config.MaxTimeout)) {
		c.key(4, "timeout: "+config.FormatDuration(timeout), "")
	}
	if rise != defaults.Rise {
		c.key(4, fmt.Sprintf("rise: %d", rise), "")
	}
	if fall != defaults.Fall {
		c.key(4, fmt.Sprintf("fall: %d", fall), "")
	}
}

var notInNames = regexp.MustCompile(`[^A-Za-z0-9._-]+`)

// unique returns a valid name for a check that is not in names, and adds it there.
func unique(name string, names map[string]bool) string {
	name = notInNames.ReplaceAllString(name, "-")
	name = cmp.Or(name[:min(len(name), 28)], "check")
	for base, i := name, 2; names[name]; i++ {
		name = fmt.Sprintf("%s-%d", base, i)
	}
	names[name] = true
	return name
}
