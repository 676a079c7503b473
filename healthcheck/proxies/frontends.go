package proxies

import (
	"fmt"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// Frontends is the state of HAProxy's frontends.
type Frontends struct {
	Open, Shut []string // their names: those that accept connections, and the others
	Full       string   // a limit that one of them has reached, in words; "" if none
	Denied     int      // connections and requests that rules of the configuration have refused
	TCP        bool     // one passes connections on as they are

	forwarded int // HTTP requests for which they have looked for a backend
	errors    int // answers with a status of 5xx
}

// add adds the frontend in this line.
func (f *Frontends) add(c *columns) {
	name := oneline.Clean(string(c[colName]))
	f.Denied += c.number(colDeniedRequests) + c.number(colDeniedConns) + c.number(colDeniedSessions)
	f.TCP = f.TCP || c.is(colMode, "tcp")
	if c.is(colMode, "http") {
		f.forwarded += c.number(colRequests) - c.number(colIntercepted) - c.number(colDeniedRequests) - c.number(colBadRequests)
		f.errors += c.number(colAnswers5xx)
	}
	if !c.is(colStatus, "OPEN") && !c.is(colStatus, "FULL") {
		f.Shut = append(f.Shut, name)
		return
	}
	f.Open = append(f.Open, name)
	if used, limit := c.number(colSessions), c.number(colMaxSessions); limit > 0 && used >= limit {
		f.Full = fmt.Sprintf("frontend %s: %d of %d connections in use", name, used, limit)
	}
	if used, limit := c.number(colRate), c.number(colMaxRate); limit > 0 && used >= limit {
		f.Full = fmt.Sprintf("frontend %s: %d of %d sessions a second", name, used, limit)
	}
}
