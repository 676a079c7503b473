package keepalived

import (
	"cmp"
	"net"
	"net/mail"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// hookKeys maps keepalived's keywords that run a program to the keys of buoy's hooks.
var hookKeys = []struct{ keyword, key string }{
	{"notify_master", "on_master"},
	{"notify_backup", "on_backup"},
	{"notify_fault", "on_fault"},
	{"notify_stop", "on_stop"},
	{"notify", "notify"},
}

// writeHooks writes the hooks, except for the programs that the provider replaces.
func (c *conversion) writeHooks() {
	wroteHeading := false
	for _, h := range hookKeys {
		var written program // the one that became this hook
		for _, s := range c.listSections() {
			for i, n := range s.readAll(h.keyword) {
				if slices.Contains(c.replacedPrograms, n.at) {
					c.warnAboutHAProxy(0, inspectProgram(n), h.keyword)
					c.warnAboutDroppedWork(0, inspectProgram(n), h.keyword)
					continue
				}
				if written.argv != nil && slices.Equal(inspectProgram(n).argv, written.argv) {
					continue
				}
				if !wroteHeading {
					c.writeKeyWithNote(0, "hooks:",
						"programs run as the daemon's user, within the limits of its unit: "+
							"/usr/share/doc/buoy/docs/hooks.md")
					wroteHeading = true
				}
				if i > 0 {
					c.writeComment(2, "%s (%s): keepalived ignores it, because there is another one before it", h.keyword, c.formatPosition(n.at))
				} else if p := inspectProgram(n); c.writeHook(h.key, h.keyword, p, written) {
					written = p
				}
			}
		}
	}
}

// writeHook writes the program p of the keyword as the hook key, and returns true. Or it writes a comment on why p
// becomes no hook, and returns false. written is the program that has become this hook already, if any.
func (c *conversion) writeHook(key, keyword string, p, written program) bool {
	where := c.formatPosition(p.at)
	c.warnAboutHAProxy(2, p, keyword)
	switch {
	case p.argv == nil:
		c.writeComment(2, "%s (%s) names no program", keyword, where)
	case c.replacedPrograms != nil && p.detectAPI() != "":
		c.writeComment(2, "%s (%s) uses the API of the cloud, which is now the provider's task", keyword, where)
		c.warnAboutDroppedWork(2, p, keyword)
	case haproxyStartStopPattern.MatchString(p.stripFolders(strings.Join(p.argv, " "))):
		c.writeComment(2, "%s (%s) starts or stops HAProxy, which has to run on all balancers here", keyword, where)
	case written.argv != nil:
		problem := config.Printablef("buoy runs only one program for %s, and %s has another", keyword,
			c.formatPosition(written.at))
		c.reportLoss(p.at, "hook "+key, problem,
			"let one script call both programs, and name that script in both places")
		c.writeNote(2, "TODO: %s has to run this, too: %s (%s)", key, keyword, where)
	case holdsSecret(p.argv):
		c.reportLoss(p.at, "hook "+key, "the command of "+keyword+" seems to hold a secret", adviceUseScript)
		c.writeNote(2, "TODO: %s: the command (%s) holds a secret: put it into a script", key, where)
	default:
		c.addRemark("hooks run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md")
		c.explainLimits(2, p)
		c.explainFlaw(2, p, false)
		comment := ""
		if key == "notify" {
			comment = "its first arguments are INSTANCE and the name of the cluster (" + where + ")"
		}
		c.writeKey(2, key+": "+formatFlowList(makeAbsolute(p.argv)), "%s", comment)
		return true
	}
	return false
}

// warnAboutDroppedWork writes a TODO for a program that becomes no hook because of the provider, if it has work to do on a
// machine that loses the address. A provider works only for the machine that gets the address.
func (c *conversion) warnAboutDroppedWork(indent int, p program, keyword string) {
	where, removesAddress := c.formatPosition(p.at), addressRemovalPattern.MatchString(p.stripMessages())
	switch {
	case keyword == "notify_master":
		return // It runs only on the machine that gets the address.
	case removesAddress && c.usesCloud:
		c.writeComment(indent, "TODO: %s (%s) takes an address off the interface, and nothing does that now. The floating IP can stay there; another address needs a hook", keyword, where)
	case removesAddress:
		c.writeComment(indent, "TODO: %s (%s) takes the address off the interface, which the provider does not do: put that part into hooks for BACKUP, FAULT and STOP", keyword, where)
	case keyword == "notify" && (otherStatePattern.MatchString(p.text) || (p.unreadable && !c.usesCloud)):
		c.writeComment(indent, "TODO: notify (%s) no longer runs for BACKUP, FAULT and STOP: if it has work to do then, put that into hooks", where)
	case keyword != "notify" && !c.usesCloud:
		c.writeComment(indent, "TODO: %s (%s) is left out, and the provider only claims the address: if the former holder has to clean up, put that into a hook", keyword, where)
	}
}

// otherStatePattern matches the states besides MASTER for which keepalived runs the program of notify.
var otherStatePattern = regexp.MustCompile(`\b(BACKUP|FAULT|STOP)\b`)

// folderPattern matches the name of a folder in a path.
var folderPattern = regexp.MustCompile(`[\w.@+-]+/`)

// stripFolders returns text without the folders whose names say nothing about what the program does to HAProxy: the program's
// own folder, and all others that are not HAProxy's, as /run/haproxy is.
func (p program) stripFolders(text string) string {
	if own := path.Dir(p.name); strings.Contains(strings.ToLower(own), "haproxy") {
		text = strings.ReplaceAll(text, own, "")
	}
	return folderPattern.ReplaceAllStringFunc(text, func(folder string) string {
		if folder == "haproxy/" {
			return folder
		}
		return ""
	})
}

// warnAboutHAProxy writes a TODO for a hook that mentions HAProxy. A standby whose HAProxy does not run never gets the
// address, and there are too many ways to start and stop HAProxy to recognize them all.
func (c *conversion) warnAboutHAProxy(indent int, p program, keyword string) {
	where, text := c.formatPosition(p.at), p.stripFolders(p.text)
	switch {
	case haproxyStartStopPattern.MatchString(p.stripFolders(strings.Join(p.argv, " "))):
		c.writeComment(indent, "TODO: in place of %s (%s), on each balancer: systemctl enable --now haproxy", keyword, where)
	case haproxyStartStopPattern.MatchString(text):
		c.writeComment(indent, "TODO: %s (%s) seems to start or stop HAProxy, which has to run on all balancers here", keyword, where)
	case strings.Contains(strings.ToLower(text), "haproxy"):
		c.writeComment(indent, "TODO: %s (%s) names HAProxy: it must not start or stop it, because HAProxy has to run on all balancers here", keyword, where)
	}
}

// haproxyStartStopPattern matches commands that start or stop HAProxy, as in setups where it runs only on the master.
var haproxyStartStopPattern = regexp.MustCompile(`haproxy\S* (start|stop)\b|\b(start|stop) \S*haproxy`)

// mailbox and mailServer match what needs no escaping in a URL.
var (
	mailbox    = regexp.MustCompile(`^[A-Za-z0-9._-]+@[A-Za-z0-9.-]+$`)
	mailServer = regexp.MustCompile(`^([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\]):[0-9]{1,5}$`)
)

// writeAlerts writes an smtp URL as the destination of alerts, if keepalived sends mail. keepalived's mail server needs
// neither a password nor TLS.
func (c *conversion) writeAlerts() {
	emails, sender, smtp := c.globals.readAll("notification_email"), c.globals.readLast("notification_email_from"), c.globals.readLast("smtp_server")
	mailed := c.globals.readLast("smtp_alert", "smtp_alert_vrrp").isOn()
	for _, s := range c.listSections() {
		mailed = s.readLast("smtp_alert").isOn() || mailed
	}
	var to []string
	for _, line := range listInnerLines(emails) {
		to = append(to, line.words...)
	}
	if len(to) == 0 {
		return
	}
	where := c.formatPosition(lastStatement(emails).at)
	if !mailed {
		c.writeComment(0, "no alerts: without smtp_alert, keepalived sends nothing to notification_email (%s)", where)
		return
	}
	server := net.JoinHostPort(cmp.Or(smtp.arg(1), "127.0.0.1"), cmp.Or(smtp.arg(2), "25"))
	from := cmp.Or(sender.arg(1), to[0])
	isUnusual := func(address string) bool {
		_, err := mail.ParseAddress(address)
		return err != nil || !mailbox.MatchString(address)
	}
	if !mailServer.MatchString(server) || isUnusual(from) || slices.ContainsFunc(to, isUnusual) {
		c.writeComment(0, "TODO: alerts: for the addresses of notification_email (%s), see /usr/share/doc/buoy/docs/alerts.md", where)
		return
	}
	c.writeKey(0, "alerts:", "")
	c.writeKey(2, `- "smtp://`+server+"/?from="+from+"&to="+strings.Join(to, ",")+`&starttls=no"`, "")
}
