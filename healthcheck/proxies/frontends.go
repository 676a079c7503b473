package proxies

import (
	"fmt"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Frontends is the state of HAProxy's frontends.
type Frontends struct {
	Open, Shut []string // the names of the frontends that accept connections, and of the other frontends
	Full       string   // describes a limit that a frontend has reached; "" if there is none
	Denied     int      // connections and requests that rules of the configuration have refused
	TCP        bool     // at least one frontend is in TCP mode

	forwarded         int // HTTP requests for which the frontends have looked for a backend
	errors            int // answers with a status of 5xx
	deniedRequests    int // HTTP requests that rules have denied
	tcpTotal, tcpOpen int // the connections in TCP mode: all so far, and those that are open
}

// addFrontend adds the frontend in this line.
func (f *Frontends) addFrontend(c *columns) {
	name := oneline.Clean(string(c[colName]))
	f.Denied += c.parseNumber(colDeniedRequests) + c.parseNumber(colDeniedConns) + c.parseNumber(colDeniedSessions)
	if c.hasValue(colMode, "tcp") {
		f.TCP = true
		f.tcpTotal += c.parseNumber(colTotal)
		f.tcpOpen += c.parseNumber(colSessions)
	}
	if c.hasValue(colMode, "http") {
		f.deniedRequests += c.parseNumber(colDeniedRequests)
		f.forwarded += c.parseNumber(colRequests) - c.parseNumber(colIntercepted) -
			c.parseNumber(colDeniedRequests) - c.parseNumber(colBadRequests)
		f.errors += c.parseNumber(colAnswers5xx)
	}
	if !c.hasValue(colStatus, "OPEN") && !c.hasValue(colStatus, "FULL") {
		f.Shut = append(f.Shut, name)
		return
	}
	f.Open = append(f.Open, name)
	if used, limit := c.parseNumber(colSessions), c.parseNumber(colMaxSessions); limit > 0 && used >= limit {
		f.Full = fmt.Sprintf("frontend %s: %d of %d connections in use", name, used, limit)
	}
	if used, limit := c.parseNumber(colRate), c.parseNumber(colMaxRate); limit > 0 && used >= limit {
		f.Full = fmt.Sprintf("frontend %s: %d of %d sessions a second", name, used, limit)
	}
}
