package keepalived

import "regexp"

// sandboxLimits lists what a program may do under keepalived but not under buoy, which runs programs as its own user and
// within the limits of its systemd unit (examples/buoy.service). A check that does any of this fails on every node.
var sandboxLimits = []struct {
	pattern           *regexp.Regexp
	advice            string
	allowedWithLayer2 bool // The unit of a node with the provider layer2 lifts this limit.
}{
	{
		regexp.MustCompile(`\b(stop|restart|disable|mask|p?kill|killall|pidof|pgrep|grep|ps|is-active|status)\b[^\n;|&]*\bkeepalived(\.service)?($|[^/\w.-])|` +
			`keepalived\.pid|\bkeepalived (stop|restart|status)`),
		"it (%s) stops keepalived or looks for it, and keepalived will be gone. A check fails by its exit status alone", false,
	},
	{regexp.MustCompile(`kill(all)? -0`), "kill -0 in it (%s) always fails for the daemon's user; use pidof", false},
	{
		regexp.MustCompile(`\bsudo |\b(systemctl|service|rc-service|init\.d/)\b[^\n;|&]* (re)?(start|stop|load)\b|\b(iptables|nft|ipvsadm|modprobe) `),
		"it (%s) does something that needs root: /usr/share/doc/buoy/docs/hooks.md", false,
	},
	{regexp.MustCompile(`\bps (-[a-zA-Z]*f|[a-z]*u)`), "ps -ef and ps aux in it (%s) fail within the limits of buoy's unit; use pgrep", false},
	{regexp.MustCompile(`(^|[ '"=\n])/(root|home)/`), "it (%s) uses files in /home or /root, which buoy's unit hides", false},
	{regexp.MustCompile(`(?m)^(\S*/)?(node|java) |^#!.*\b(node|java)\b`), "node and java (%s) do not run with MemoryDenyWriteExecute= of buoy's unit", false},
	{regexp.MustCompile(`\bping6? `), "ping in it (%s) may need CapabilityBoundingSet=CAP_NET_RAW in buoy's unit", true},
	{regexp.MustCompile(`\bip (-\S+ )*(a|addr|address|r|ro|route|ru|rule|l|link|n|neigh)\b`), "ip in it (%s) needs RestrictAddressFamilies=AF_NETLINK in buoy's unit", true},
}

// explainLimits writes a TODO for each thing that the program does and that cannot work under buoy.
func (c *conversion) explainLimits(indent int, p program) {
	if p.ownerOnly {
		c.writeComment(indent, "TODO: chmod a+rx %s (%s), because the daemon's user cannot run it", p.name, c.formatPosition(p.at))
	}
	for _, limit := range sandboxLimits {
		if limit.pattern.MatchString(p.text) && (!limit.allowedWithLayer2 || !c.usesLayer2) {
			c.writeComment(indent, "TODO: "+limit.advice, c.formatPosition(p.at))
		}
	}
}
