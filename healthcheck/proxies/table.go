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
	PID       int // the process that has answered; 0 if the answer has no `show info`
	Frontends Frontends

	overview []backendLine
	details  []backendDetails
}

// backendLine holds the values of a backend's own line in the table, without the lines of its servers.
type backendLine struct {
	name        string
	id          int
	tcp         bool
	internal    bool // HAProxy uses the backend for logs or a SPOE agent
	unpublished bool // no rule sends clients to the backend
	down        bool // the backend has servers, and can use none of them
	unchanged   int  // seconds since down has changed
	active      int  // regular servers that it can use
	backups     int  // backup servers that it can use
	open        int  // connections that are open now

	// These counters run since the process started.
	requests, failures, brokenAnswers, retries int
}

// hasUsableServer reports whether HAProxy has a server for the next request.
func (l backendLine) hasUsableServer() bool { return l.active+l.backups > 0 }

// hasSameServers reports whether as many servers can be used as in the other line.
func (l backendLine) hasSameServers(other backendLine) bool {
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
	shut    int  // servers taken out on purpose: in maintenance, or draining
	checked bool // a server has a check, or tracks the check of another server
	passed  bool // a server can be used, and has passed its latest check or has no check
	proven  bool // a server has passed its latest check
	rising  bool // a server is down, but has passed its latest check
	fall    int  // the highest `fall` of the servers that are up and fail their checks; HAProxy shows it as in "UP 2/3"

	weightless       int  // servers that are up, and have the weight 0
	weightlessPassed bool // one of them has passed its latest check, or has no check

	// These counters run since the process started. In TCP mode, answers are bytes.
	answers, answers5xx, observed int
}

// Parse reads the answer to a Request. withOverview says that its first table is the overview.
func Parse(answer io.Reader, withOverview bool) (Table, error) {
	var t Table
	var c columns
	var next backendDetails // the servers of a backend come before the backend itself
	tables := 0
	lines := bufio.NewScanner(answer)
	lines.Split(scanRecords)
	for lines.Scan() {
		switch line := lines.Bytes(); {
		case bytes.HasPrefix(line, []byte("# ")):
			tables++
		case !c.splitLine(line):
			if pid, found := bytes.CutPrefix(line, []byte("Pid: ")); found {
				t.PID, _ = strconv.Atoi(string(pid))
			}
		case c.hasValue(colType, "0"):
			t.Frontends.addFrontend(&c)
		case c.hasValue(colType, "1") && withOverview && tables == 1:
			t.overview = append(t.overview, parseBackend(&c))
		case c.hasValue(colType, "1"):
			t.details = append(t.details, next.withLine(parseBackend(&c)))
			next = backendDetails{}
		case c.hasValue(colType, "2") && c.hasValue(colActive, "0"):
			next.backup.addServer(&c)
		case c.hasValue(colType, "2"):
			next.regular.addServer(&c)
		}
	}
	return t, lines.Err()
}

// withLine returns d with the line of its backend. If the backend has only backup servers, they count as regular servers.
func (d backendDetails) withLine(line backendLine) backendDetails {
	d.line = line
	if d.regular.count == 0 {
		d.regular, d.backup = d.backup, serverGroup{}
	}
	return d
}

func parseBackend(c *columns) backendLine {
	return backendLine{
		name:          shortenName(c[colName]),
		id:            c.parseNumber(colID),
		tcp:           c.hasValue(colMode, "tcp"),
		internal:      !c.hasValue(colMode, "tcp") && !c.hasValue(colMode, "http"),
		unpublished:   c.containsText(colStatus, "UNPUB"),
		down:          c.containsText(colStatus, "DOWN"),
		unchanged:     c.parseNumber(colUnchanged),
		active:        c.parseNumber(colActive),
		backups:       c.parseNumber(colBackups),
		open:          c.parseNumber(colSessions),
		requests:      c.parseNumber(colTotal),
		failures:      c.parseNumber(colFailures),
		brokenAnswers: c.parseNumber(colBrokenAnswers),
		retries:       c.parseNumber(colRetries),
	}
}

// shortenName returns a printable name of at most maxName bytes. A name that was cut ends with a checksum, so that names
// stay distinct.
func shortenName(name []byte) string {
	text := oneline.Clean(string(name))
	if len(text) <= maxName {
		return text
	}
	end := fmt.Sprintf("…%08x", crc32.ChecksumIEEE(name))
	return strings.ToValidUTF8(text[:maxName-len(end)], "") + end
}

// addServer adds the server in this line. After its start, HAProxy shows a server as "UP 1/3" until the first check has
// ended.
func (g *serverGroup) addServer(c *columns) {
	status, ownCheck := c[colStatus], len(c[colFailedChecks]) > 0
	unchecked := c.hasValue(colStatus, "no check")
	up := unchecked || bytes.HasPrefix(status, []byte("UP"))
	usable := up && !c.hasValue(colWeight, "0")
	passedCheck := c.hasValue(colStatus, "UP") && (!ownCheck || c.containsText(colCheck, "OK"))
	proven := usable && passedCheck
	maintenance := c.containsText(colStatus, "MAINT") && !c.containsText(colStatus, "resolution")

	g.count++
	if usable {
		g.usable++
	}
	if maintenance || c.containsText(colStatus, "DRAIN") || c.containsText(colStatus, "NOLB") {
		g.shut++
	}
	if up && !usable {
		g.weightless++
		g.weightlessPassed = g.weightlessPassed || passedCheck || unchecked
	}
	g.checked = g.checked || ownCheck || len(c[colTracked]) > 0
	g.passed = g.passed || proven || (usable && unchecked)
	g.proven = g.proven || proven
	g.rising = g.rising || (bytes.HasPrefix(status, []byte("DOWN ")) && c.containsText(colStatus, "/"))

	if _, fall, isFailing := bytes.Cut(status, []byte("/")); up && isFailing {
		n, _ := strconv.Atoi(string(fall))
		g.fall = max(g.fall, n)
	}

	g.observed += c.parseNumber(colObserved)
	g.answers5xx += c.parseNumber(colAnswers5xx)
	if len(c[colAnswers1xx]) == 0 {
		g.answers += c.parseNumber(colSent)
	}
	for column := colAnswers1xx; column <= colOtherAnswers; column++ {
		g.answers += c.parseNumber(column)
	}
}
