package keepalived

import (
	"slices"
	"strconv"
	"strings"
	"time"

	command "github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// check is what an instance tracks: a script, a process or an interface.
type check struct {
	name       string
	line       *statement // the line in a track_ block that names the check
	definition *statement // the vrrp_script or vrrp_track_process; for an interface, the line

	argv         []string
	unquotedArgs []string // the trailing part of argv that keepalived does not read
	text         string   // argv as written
	iface        string   // the interface that argv checks

	interval, timeout time.Duration // a timeout of 0 means the interval
	rise, fall        int
	weight            int
	reverse, initFail bool
}

// readTrackedChecks returns what the instances and their group track, without duplicates.
func (c *conversion) readTrackedChecks() []check {
	var all []check
	for _, i := range c.listSections() {
		for _, block := range i.readAll("track_script", "track_process", "track_interface") {
			for _, line := range block.inner {
				t := c.readTrackLine(block.words[0], line)
				switch {
				case t.definition == nil || (len(line.words) > 1 && line.words[1] != "weight"):
					c.writeComment(0, "%s (%s) is not defined, or more than one to a line: keepalived ignores it, too", line.words[0], c.formatPosition(line.at))
				case c.watchesCarrierOf(t.iface):
					c.writeNote(0, "track_interface %s (%s) needs no check: all addresses move if it loses its carrier",
						t.iface, c.formatPosition(line.at))
				case t.iface != "" && t.iface == c.readInterface(c.members[0]):
					// No check is needed: a node without the members' network loses the majority, and with it the address.
				case !slices.ContainsFunc(all, t.isSameAs):
					c.applyGroupWeightRules(i, &t)
					all = append(all, t)
				}
			}
		}
	}
	return all
}

func (ch check) isSameAs(other check) bool {
	return ch.definition == other.definition || (ch.iface != "" && ch.iface == other.iface)
}

// readTrackLine returns the check that a line of a track_ block names. The check's definition is nil if the name is not
// defined.
func (c *conversion) readTrackLine(keyword string, line *statement) check {
	t := check{name: line.words[0], line: line, interval: time.Second, rise: 1, fall: 1}
	switch keyword {
	case "track_script":
		c.readDefinition(&t, "vrrp_script", "script")
	case "track_process":
		c.readDefinition(&t, "vrrp_track_process", "process")
	case "track_interface":
		t.definition, t.iface = line, t.name
		t.name = "link-" + t.iface
		t.argv = []string{"/bin/grep", "-q", "1", "/sys/class/net/" + t.iface + "/carrier"}
	}
	c.readWeight(&t, line, 1)
	return t
}

// maxSeconds is keepalived's longest interval, in seconds.
const maxSeconds = 1e6

// findDefinition returns the block that defines the named check, or nil. A block that runs nothing, as when all its lines
// are for other hosts, defines nothing.
func (c *conversion) findDefinition(keyword, name string) *statement {
	for _, n := range c.file.inner {
		if n.words[0] == keyword && n.arg(1) == name && n.readLast("script", "process") != nil {
			return n
		}
	}
	return nil
}

// readDefinition fills t from the block that defines it. keyword begins that block, and program is the keyword inside the
// block that names the script or the process.
func (c *conversion) readDefinition(t *check, keyword, program string) {
	d := c.findDefinition(keyword, t.name)
	if d == nil {
		return
	}
	run := d.readLast(program)
	t.argv, t.unquotedArgs = vrrpconf.ParseCommand(run.text)
	if t.argv == nil {
		c.recordError(run, "found no command, or one with an unclosed quotation mark")
		return
	}
	t.definition = d
	d.isSection = true
	if program == "script" {
		all, _ := command.Split(run.text) // This cannot fail: ParseCommand has just split the same text.
		t.text = strings.Join(all[1:], " ")
		if char := textfile.Lookalike(t.text); char != "" {
			c.recordError(run, "contains %s; type this line again", char)
		}
	} else {
		t.argv = []string{"pidof", t.argv[0]}
		run.read = len(run.words) == 2 // buoy does not check a process's arguments
	}
	t.interval = c.readSeconds(d.readLast("interval"), t.interval, maxSeconds)
	t.timeout = c.readSeconds(d.readLast("timeout"), 0, maxSeconds)
	t.rise = c.readInt(d.readLast("rise"), 1, 1, 1<<30)
	t.fall = c.readInt(d.readLast("fall"), 1, 1, 1<<30)
	t.initFail = d.readLast("init_fail") != nil
	c.readWeight(t, d.readLast("weight"), 0)
	d.readLast("user") // This only marks the line as read: buoy runs all checks as the daemon's user.
}

// readWeight reads weight NUMBER [reverse|noreverse], if it begins at the i-th word of n.
func (c *conversion) readWeight(t *check, n *statement, i int) {
	if n.arg(i) != "weight" {
		return
	}
	v, err := strconv.Atoi(n.arg(i + 1))
	if err != nil || v < -254 || v > 254 {
		c.recordError(n, "found weight %q; allowed: a whole number, -254..254", n.arg(i+1))
	}
	t.weight = v
	switch n.arg(i + 2) {
	case "reverse":
		t.reverse = true
	case "noreverse":
		t.reverse = false
	}
}

// applyGroupWeightRules handles a weighted check of an instance in a vrrp_sync_group, and explains the result in a
// comment. keepalived ignores the weight of an interface, so that weight is dropped. keepalived ignores a weighted script
// altogether, which is hardly intended, so that check stays.
func (c *conversion) applyGroupWeightRules(member *statement, t *check) {
	i := slices.IndexFunc(c.groups, func(g *statement) bool { return slices.Contains(readGroupMembers(g), member.arg(1)) })
	if i < 0 || member.words[0] != "vrrp_instance" || t.weight == 0 || c.groups[i].readLast("sync_group_tracking_weight") != nil {
		return
	}
	switch {
	case t.iface != "":
		c.writeComment(0, "%s: its weight (%s) does not count, because %s is in a vrrp_sync_group", t.name, c.formatPosition(t.line.at), member.arg(1))
		t.weight, t.reverse = 0, false
	case t.text != "":
		c.writeComment(0, "%s (%s): keepalived ignores it, because it has a weight and %s is in a vrrp_sync_group", t.name, c.formatPosition(t.line.at), member.arg(1))
	}
}
