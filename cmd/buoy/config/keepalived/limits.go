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
	{regexp.MustCompile(`\bping6? `), "ping in it (%s) may need CAP_NET_RAW" + grantCapability, true},
	{regexp.MustCompile(`\barping `), "arping in it (%s) needs CAP_NET_RAW" + grantCapability, true},
	{networkChangePattern, "it (%s) changes the network, which needs CAP_NET_ADMIN" + grantCapability, true},
}

// grantCapability says where a program gets a capability. Both keys are needed, because the unit has NoNewPrivileges=yes.
const grantCapability = " in AmbientCapabilities= and CapabilityBoundingSet= of buoy's unit"

// ipCommand matches the program ip, or a variable for it, with its options.
const ipCommand = `\b(ip|IP\}?"?) +(-\S+ +(inet6? +)?)*`

var (
	// networkChangePattern matches commands that change an address, a route, a link or a neighbour. Commands that only show
	// them need no rights.
	networkChangePattern = regexp.MustCompile(ipCommand + `(a|ad|addr|address|r|ro|route|ru|rule|l|link|n|neigh|neighbou?r) +` +
		`(a|add|append|prepend|change|r|replace|set|d|del|delete|f|flush)\b|` +
		`\bifconfig +\S+ +(up|down|add|del|inet6?|[\d$"{])|\broute +(-\S+ +)*(add|del)\b`)
	// addressRemovalPattern matches commands that take an address off an interface.
	addressRemovalPattern = regexp.MustCompile(ipCommand + `(a|ad|addr|address) +(d|del|delete|f|flush)\b|` +
		`\bifconfig [^\n;|&]*\b(down|del)\b|\bifdown |\bnmcli [^\n;|&]* -ipv[46]\.addr`)
)

// explainLimits writes a TODO for each thing that the program does and that cannot work under buoy. It also says if
// buoy runs more of the command than keepalived did.
func (c *conversion) explainLimits(indent int, p program) {
	if p.ownerOnly {
		c.writeComment(indent, "TODO: chmod a+rx %s (%s), because the daemon's user cannot run it", p.name, c.formatPosition(p.at))
	}
	if p.flaw == needsShell {
		c.writeComment(indent, "keepalived ran only %s (%s), with the rest as its arguments. Here a shell runs all of it, so it may now fail",
			p.name, c.formatPosition(p.at))
	}
	for _, limit := range sandboxLimits {
		if limit.pattern.MatchString(p.text) && (!limit.allowedWithLayer2 || !c.usesLayer2) {
			c.writeComment(indent, "TODO: "+limit.advice, c.formatPosition(p.at))
		}
	}
}
