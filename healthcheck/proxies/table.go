package proxies

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// maxName limits the name of a backend in bytes, because all members store it.
const maxName = 64

// Table is HAProxy's answer to a Request.
type Table struct {
	PID       int // of the process that has answered; 0 if the answer has no `show info`
	Frontends Frontends

	overview []backendLine
	details  []backendDetails
}

// backendLine is the line of a backend itself.
type backendLine struct {
	name        string
	id          int
	tcp         bool
	internal    bool // HAProxy uses it for logs or a SPOE agent
	unpublished bool // no rule sends clients there
	down        bool // it has servers, and can use none of them
	unchanged   int  // seconds since down has changed
	active      int  // regular servers that it can use
	backups     int  // backup servers that it can use
	open        int  // connections now

	// These count since the process started.
	requests, failures, brokenAnswers, retries int
}

// usable reports whether HAProxy has a server for the next request.
func (l backendLine) usable() bool { return l.active+l.backups > 0 }

// sameServers reports whether as many servers can be used as in the other line.
func (l backendLine) sameServers(other backendLine) bool {
	return l.active == other.active && l.backups == other.backups && l.down == other.down && l.unpublished == other.unpublished
}

// backendDetails is a backend with its servers.
type backendDetails struct {
	line            backendLine
	regular, backup serverGroup
}

// serverGroup sums up the regular servers of a backend, or its backup servers.
type serverGroup struct {
	count   int
	usable  int
	shut    int  // on purpose: in maintenance, draining, or with the weight 0
	checked bool // one has a check, or tracks one
	passed  bool // one can be used, and has passed its latest check if it has one
	proven  bool // one has passed its latest check
	rising  bool // one is down, but has passed its latest check

	// These count since the process started. In TCP mode, answers are bytes.
	answers, answers5xx, observed int
}

// Parse reads the answer to a Request. withOverview says that its first table is the overview.
func Parse(answer io.Reader, withOverview bool) (Table, error) {
	var t Table
	var c columns
	var next backendDetails // the servers of a backend come before the backend itself
	tables := 0
	lines := bufio.NewScanner(answer)
	for lines.Scan() {
		line := lines.Bytes()
		if pid, found := bytes.CutPrefix(line, []byte("Pid: ")); found {
			t.PID, _ = strconv.Atoi(string(pid))
		}
		if bytes.HasPrefix(line, []byte("# ")) {
			tables++
			continue
		}
		if !c.split(line) {
			continue
		}
		switch {
		case c.is(colType, "0"):
			t.Frontends.add(&c)
		case c.is(colType, "1") && withOverview && tables == 1:
			t.overview = append(t.overview, parseBackend(&c))
		case c.is(colType, "1"):
			t.details = append(t.details, next.complete(parseBackend(&c)))
			next = backendDetails{}
		case c.is(colType, "2") && c.is(colActive, "0"):
			next.backup.add(&c)
		case c.is(colType, "2"):
			next.regular.add(&c)
		}
	}
	return t, lines.Err()
}

// complete returns d with the line of its backend. Backup servers without regular ones count as regular.
func (d backendDetails) complete(line backendLine) backendDetails {
	d.line = line
	if d.regular.count == 0 {
		d.regular, d.backup = d.backup, serverGroup{}
	}
	return d
}

func parseBackend(c *columns) backendLine {
	return backendLine{
		name:          shorten(c[colName]),
		id:            c.number(colID),
		tcp:           c.is(colMode, "tcp"),
		internal:      !c.is(colMode, "tcp") && !c.is(colMode, "http"),
		unpublished:   c.contains(colStatus, "UNPUB"),
		down:          c.contains(colStatus, "DOWN"),
		unchanged:     c.number(colUnchanged),
		active:        c.number(colActive),
		backups:       c.number(colBackups),
		open:          c.number(colSessions),
		requests:      c.number(colTotal),
		failures:      c.number(colFailures),
		brokenAnswers: c.number(colBrokenAnswers),
		retries:       c.number(colRetries),
	}
}

// shorten returns a printable name of at most maxName bytes. A longer one ends with a checksum, so that names stay different.
func shorten(name []byte) string {
	text := oneline.Clean(string(name))
	if len(text) <= maxName {
		return text
	}
	end := fmt.Sprintf("…%08x", crc32.ChecksumIEEE(name))
	return strings.ToValidUTF8(text[:maxName-len(end)], "") + end
}

// add adds the server in this line. After its start, HAProxy shows a server as "UP 1/3" until the first check has ended.
func (g *serverGroup) add(c *columns) {
	status, ownCheck := c[colStatus], len(c[colFailedChecks]) > 0
	unchecked := c.is(colStatus, "no check")
	up := unchecked || bytes.HasPrefix(status, []byte("UP"))
	usable := up && !c.is(colWeight, "0")
	proven := usable && c.is(colStatus, "UP") && (!ownCheck || c.contains(colCheck, "OK"))
	maintenance := c.contains(colStatus, "MAINT") && !c.contains(colStatus, "resolution")

	g.count++
	if usable {
		g.usable++
	}
	if maintenance || c.contains(colStatus, "DRAIN") || c.contains(colStatus, "NOLB") || up && !usable {
		g.shut++
	}
	g.checked = g.checked || ownCheck || len(c[colTracked]) > 0
	g.passed = g.passed || proven || usable && unchecked
	g.proven = g.proven || proven
	g.rising = g.rising || bytes.HasPrefix(status, []byte("DOWN ")) && c.contains(colStatus, "/")

	g.observed += c.number(colObserved)
	g.answers5xx += c.number(colAnswers5xx)
	if len(c[colAnswers1xx]) == 0 {
		g.answers += c.number(colSent)
	}
	for column := colAnswers1xx; column <= colOtherAnswers; column++ {
		g.answers += c.number(column)
	}
}
