package keepalived

import (
	"cmp"
	"net"
	"net/mail"
	"regexp"
	"slices"
	"strings"
)

// hookKeys are buoy's keys for the statements that run a program.
var hookKeys = []struct{ keyword, key string }{
	{"notify_master", "on_master"},
	{"notify_backup", "on_backup"},
	{"notify_fault", "on_fault"},
	{"notify_stop", "on_stop"},
	{"notify", "notify"},
}

// hooks writes the hooks, except for the programs that the provider replaces.
func (c *conversion) hooks() {
	head := false
	for _, h := range hookKeys {
		written := "" // the text of the statement that became this hook
		for _, s := range c.sections() {
			for i, n := range s.all(h.keyword) {
				if slices.Contains(c.replaced, n.at) {
					c.askAboutHAProxy(0, inspect(n), h.keyword)
					continue
				}
				if n.text == written {
					continue
				}
				if !head {
					c.key(0, "hooks:", "programs run as the daemon's user, within the limits of its unit: /usr/share/doc/buoy/docs/hooks.md")
					head = true
				}
				switch {
				case i > 0:
					c.say(2, "%s (%s): keepalived ignores it, because there is another one before it", h.keyword, c.cite(n.at))
				case written != "":
					c.say(2, "TODO: %s has to run this, too: %s (%s)", h.key, h.keyword, c.cite(n.at))
					c.askAboutHAProxy(2, inspect(n), h.keyword)
				case c.hookProgram(h.key, n):
					written = n.text
				}
			}
		}
	}
}

// hookProgram writes one hook, or why it is not needed. It reports whether it has written one.
func (c *conversion) hookProgram(key string, n *statement) bool {
	p, keyword, where := inspect(n), n.words[0], c.cite(n.at)
	c.askAboutHAProxy(2, p, keyword)
	switch {
	case p.argv == nil:
		c.say(2, "%s (%s) names no program", keyword, where)
	case c.replaced != nil && p.api() != "":
		c.say(2, "%s (%s) uses the API of the cloud, which is now the provider's task", keyword, where)
	case switches.MatchString(strings.Join(p.argv, " ")):
		c.say(2, "%s (%s) starts or stops HAProxy, which has to run on all balancers here", keyword, where)
	case holdsSecret(p.argv):
		c.say(2, "TODO: %s: the command (%s) holds a secret: put it into a script", key, where)
	default:
		c.limits(2, p)
		c.sayFlaw(2, p, false)
		comment := ""
		if key == "notify" {
			comment = "its first arguments are INSTANCE and the name of the cluster (" + where + ")"
		}
		c.key(2, key+": "+flow(absolute(p.argv)), "%s", comment)
		return true
	}
	return false
}

// askAboutHAProxy writes a TODO for a hook that names HAProxy. There are too many ways to start and stop it to know them
// all, and a standby whose HAProxy does not run never gets the address.
func (c *conversion) askAboutHAProxy(indent int, p program, keyword string) {
	switch where := c.cite(p.at); {
	case switches.MatchString(strings.Join(p.argv, " ")):
		c.say(indent, "TODO: in place of %s (%s), on each balancer: systemctl enable --now haproxy", keyword, where)
	case switches.MatchString(p.text):
		c.say(indent, "TODO: %s (%s) seems to start or stop HAProxy, which has to run on all balancers here", keyword, where)
	case strings.Contains(strings.ToLower(p.text), "haproxy"):
		c.say(indent, "TODO: %s (%s) names HAProxy: it must not start or stop it, because HAProxy has to run on all balancers here", keyword, where)
	}
}

// switches matches commands that start or stop HAProxy, as in setups where it runs only on the master.
var switches = regexp.MustCompile(`haproxy\S* (start|stop)\b|\b(start|stop) \S*haproxy`)

// mailbox and mailServer match what needs no escaping in a URL.
var (
	mailbox    = regexp.MustCompile(`^[A-Za-z0-9._-]+@[A-Za-z0-9.-]+$`)
	mailServer = regexp.MustCompile(`^([A-Za-z0-9.-]+|\[[0-9a-fA-F:]+\]):[0-9]{1,5}$`)
)

// alerts writes the destination of mail, if keepalived sends any. Its mail server needs neither password nor TLS.
func (c *conversion) alerts() {
	emails, sender, smtp := c.globals.all("notification_email"), c.globals.last("notification_email_from"), c.globals.last("smtp_server")
	mailed := c.globals.last("smtp_alert", "smtp_alert_vrrp").isOn()
	for _, s := range c.sections() {
		mailed = s.last("smtp_alert").isOn() || mailed
	}
	var to []string
	for _, line := range lines(emails) {
		to = append(to, line.words...)
	}
	if len(to) == 0 {
		return
	}
	where := c.cite(last(emails).at)
	if !mailed {
		c.say(0, "no alerts: without smtp_alert, keepalived sends nothing to notification_email (%s)", where)
		return
	}
	server := net.JoinHostPort(cmp.Or(smtp.arg(1), "127.0.0.1"), cmp.Or(smtp.arg(2), "25"))
	from := cmp.Or(sender.arg(1), to[0])
	odd := func(address string) bool {
		_, err := mail.ParseAddress(address)
		return err != nil || !mailbox.MatchString(address)
	}
	if !mailServer.MatchString(server) || odd(from) || slices.ContainsFunc(to, odd) {
		c.say(0, "TODO: alerts: for the addresses of notification_email (%s), see /usr/share/doc/buoy/docs/hooks.md", where)
		return
	}
	c.key(0, "alerts:", "")
	c.key(2, `- "smtp://`+server+"/?from="+from+"&to="+strings.Join(to, ",")+`&starttls=no"`, "")
}
