package config

import (
	"errors"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/textfile"
)

// ExampleIP is the documentation address (RFC 5737) that `buoy convert` writes if it does not know the real floating IP.
var ExampleIP = netip.AddrFrom4([4]byte{192, 0, 2, 1})

// warnAboutPlaceholders warns about values that `buoy convert` has left for the operator to fill in.
func (s *section) warnAboutPlaceholders(c *Config) {
	if slices.Contains(c.FloatingIPs, ExampleIP) {
		s.addWarning(s.findKeyPosition("floating_ips"), "give the address to keep", "floating_ips: %s is an example, and no machine can have it", ExampleIP)
	}
	own := c.Node.Advertise.Addr()
	if own.IsLoopback() && slices.ContainsFunc(c.Peers, func(p netip.AddrPort) bool { return !p.Addr().IsLoopback() }) {
		s.addWarning(s.findKeyPosition("node"), "give this node's address on their network", "node.listen: the other members cannot reach %s", own)
	}
	if p := c.Provider.Command; p != nil && len(p.Claim) > 0 && p.Claim[0] == "/bin/false" {
		s.addWarning(s.findKeyPosition("provider"), "give the program that does", "provider.command.claim: /bin/false moves no address")
	}
	for _, check := range c.Checks {
		if run := check.Command; run != nil && len(run.Command) == 1 && (run.Command[0] == "/bin/false" || run.Command[0] == "/bin/true") {
			s.addWarning(s.findKeyPosition("checks"), "give the real command", "checks: %s runs %s, which checks nothing", check.Name, run.Command[0])
		}
	}
}

// keepalivedConf matches a line of a keepalived.conf, or of a file that it includes.
var keepalivedConf = regexp.MustCompile(`(?m)^\s*(@\S+\s+)?(global_defs|authentication|include[a-z]?|(vrrp|virtual|static)_\w+)([ \t{]|$)|^[^#:\n]*\bauth_pass\s`)

// rejectKeepalivedConf returns an error if data is a keepalived.conf. Unlike a YAML error, this error does not quote the
// text, which may contain a password.
func rejectKeepalivedConf(data []byte) error {
	if text, err := textfile.Decode(data); err == nil && keepalivedConf.MatchString(text) {
		return errors.New("is a keepalived.conf; translate it with: buoy convert FILE")
	}
	return nil
}

// SetupHeader is the beginning of each buoy.yaml that setup writes. Installed machines have it, so it must not change.
const SetupHeader = "# Written by buoy setup."

// IsFromSetup reports whether `buoy setup` has written the configuration.
func (c *Config) IsFromSetup() bool { return strings.HasPrefix(c.Source, SetupHeader) }
