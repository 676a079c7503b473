package keepalived

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// placeholderPattern matches what templates have in place of a value.
var placeholderPattern = regexp.MustCompile(`\$\w+|<[\w .-]+>|@\w+@|%\w+%|__\w+__|[A-Z][A-Z0-9]+(_[A-Z][A-Z0-9]*)+`)

// recordError records an error in the statement n, unless an earlier error is recorded. The conversion continues, and
// Convert returns the first error.
func (c *conversion) recordError(n *statement, format string, args ...any) {
	if c.err != nil {
		return
	}
	if found := vrrpconf.FindEnvironmentReference(n.text); found != "" {
		format, args = vrrpconf.EnvironmentErrorFormat, []any{found}
	} else if found := placeholderPattern.FindString(n.text); found != "" {
		format, args = vrrpconf.TemplateErrorFormat, []any{found}
	}
	c.err = n.at.Errorf("%s: %s", config.Printable(n.words[0]), fmt.Sprintf(format, args...))
}

// rejectEnvironmentReferences records an error if buoy.yaml depends on a value that keepalived takes from its
// environment.
func (c *conversion) rejectEnvironmentReferences() {
	for _, n := range c.listNeededStatements() {
		if found := vrrpconf.FindEnvironmentReference(n.text); found != "" {
			c.recordError(n, vrrpconf.EnvironmentErrorFormat, found)
		}
	}
}

// listNeededStatements returns the statements whose values the conversion has used, and the first line of each VRRP
// block. It leaves out the mail server and the mail addresses, for which writeAlerts writes a TODO if it cannot use
// them.
func (c *conversion) listNeededStatements() []*statement {
	needed := c.globals.readAll("smtp_alert", "smtp_alert_vrrp")
	for _, block := range c.file.inner {
		if !strings.HasPrefix(block.keyword(), "vrrp_") {
			continue
		}
		needed = append(needed, block) // Other statements refer to its name.
		for _, n := range block.inner {
			isReplaced := slices.Contains(authenticationBlocks, n.keyword()) ||
				(c.usesCloud && slices.Contains(c.replacedPrograms, n.at))
			isUsed := n.read || n.keyword() == "process" // A process with further words counts as unread.
			if block.isSection && isUsed && !isReplaced {
				needed = append(append(needed, n), n.inner...)
			}
		}
	}
	return needed
}

// readInt returns the value of n, or def if there is no such statement.
func (c *conversion) readInt(n *statement, def, minValue, maxValue int) int {
	if n == nil {
		return def
	}
	v, err := strconv.Atoi(n.arg(1))
	if err != nil || v < minValue || v > maxValue {
		c.recordError(n, "found %q; allowed: a whole number, %d..%d", n.arg(1), minValue, maxValue)
	}
	return v
}

// readSeconds returns a time that may have a fraction, or def if there is no such statement.
func (c *conversion) readSeconds(n *statement, def time.Duration, maxValue float64) time.Duration {
	if n == nil {
		return def
	}
	v, err := strconv.ParseFloat(n.arg(1), 64)
	if err != nil || !(v >= 0 && v <= maxValue) {
		c.recordError(n, "found %q; allowed: seconds, up to %v", n.arg(1), maxValue)
		return def
	}
	return time.Duration(v * float64(time.Second)).Round(time.Microsecond)
}

// readIP returns the address that is the value of n, or the zero Addr if n is nil.
func (c *conversion) readIP(n *statement) netip.Addr {
	if n == nil {
		return netip.Addr{}
	}
	ip, ok := vrrpconf.ParseIP(n.arg(1))
	if !ok {
		c.recordError(n, "found %q; allowed: an IP address", n.arg(1))
	}
	return ip
}

// readIPs returns all addresses on a line, which has to begin with an address.
func (c *conversion) readIPs(line *statement) []netip.Addr {
	all, beginsWithIP := vrrpconf.ListLineIPs(line.words)
	if !beginsWithIP {
		c.recordError(line, "found no IP address at the beginning of the line")
	}
	return all
}

// readInterface returns the interface of an instance, or "" if the instance names no interface.
func (c *conversion) readInterface(instance *statement) string {
	n := instance.readLast("interface")
	if n == nil {
		return ""
	}
	return c.validateInterfaceName(n, n.arg(1))
}

// validateInterfaceName records an error in n unless name is a valid name for a network interface. It returns name in
// either case.
func (c *conversion) validateInterfaceName(n *statement, name string) string {
	if name == "" || len(name) > 15 || strings.ContainsAny(name, "/:;$ \t") || name[0] == '.' {
		c.recordError(n, "found %q; allowed: the name of a network interface", name)
	}
	return name
}
