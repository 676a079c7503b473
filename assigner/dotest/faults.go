package dotest

import (
	"cmp"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"time"
)

// Effect is what a fault does to a request.
type Effect int

// The effects. The last four change the action that the request starts; the others replace the answer.
const (
	Pass     Effect = iota // no effect, for a Fault with only a Delay
	Refuse                 // answer Fault.Status (500 if 0) with the API's error body
	HTML                   // answer Fault.Status (502 if 0) with a gateway's HTML page
	Empty                  // answer 200 {}
	Truncate               // answer half of the JSON
	Hang                   // do not answer until the client closes the connection
	Drop                   // close the connection without an answer

	ActionErrored // the action ends as errored, and the holder stays
	ActionGone    // the action completes, but a GET of it answers 404 (terraform-provider-digitalocean #1557)
	ActionDone    // the action completes with the undocumented status "done" (same project, #711)
	ActionNew     // the action has the status "new" while it is in progress
)

// Fault is a rule for requests to the API. Those that match are delayed by Delay and then get Effect. Zero fields match
// anything.
type Fault struct {
	Method  string // "POST"
	Path    string // pattern of path.Match: "/v2/*/*/actions"
	Token   string // label
	Node    string // as the User-Agent names it
	Droplet int    // target of the assign

	// Count is the number of requests that the rule applies to; 0: all until it is removed.
	Count int

	// Delay delays the request before it is processed. The request is processed even if the client has closed the
	// connection meanwhile.
	Delay time.Duration

	Effect     Effect
	Status     int           // of Refuse and HTML
	RetryAfter time.Duration // of Refuse; sent in whole seconds if over 0

	// Accepted means that the request is processed first, and that Effect applies only to the answer.
	Accepted bool
}

// Inject adds a rule, and returns a function that removes it. The first rule that matches a request applies. A
// malformed Path panics.
func (s *Server) Inject(f Fault) (remove func()) {
	if _, err := path.Match(f.Path, ""); err != nil {
		panic(fmt.Sprintf("dotest: fault path %q: %v", f.Path, err))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	rule := &f
	s.faults = append(s.faults, rule)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.dropFaultLocked(rule)
	}
}

// ClearFaults removes all rules. Requests that are being delayed stay delayed.
func (s *Server) ClearFaults() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = nil
}

func (s *Server) dropFaultLocked(rule *Fault) {
	s.faults = slices.DeleteFunc(s.faults, func(f *Fault) bool { return f == rule })
}

// takeFault returns the rule for this request and counts it; the zero Fault if there is none.
func (s *Server) takeFault(c *call) Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, rule := range s.faults {
		if !rule.matches(c) {
			continue
		}
		hit := *rule
		if rule.Count > 0 {
			rule.Count--
			if rule.Count == 0 {
				s.dropFaultLocked(rule)
			}
		}
		return hit
	}
	return Fault{}
}

func (f *Fault) matches(c *call) bool {
	if f.Path != "" {
		if ok, _ := path.Match(f.Path, c.r.URL.Path); !ok { // the pattern was checked by Inject
			return false
		}
	}
	return (f.Method == "" || f.Method == c.r.Method) &&
		(f.Token == "" || f.Token == c.token.label) &&
		(f.Node == "" || f.Node == c.node) &&
		(f.Droplet == 0 || f.Droplet == int(c.body.DropletID))
}

// processes reports whether the request is processed.
func (f *Fault) processes() bool {
	switch f.Effect {
	case Pass, ActionErrored, ActionGone, ActionDone, ActionNew:
		return true
	default:
		return f.Accepted
	}
}

// spoil returns the answer that the client gets instead of rep. rep is zero if the request was not processed.
func (f *Fault) spoil(c *call, rep reply) reply {
	switch f.Effect {
	case Refuse:
		rep = failure(cmp.Or(f.Status, http.StatusInternalServerError), "")
		if secs := int(f.RetryAfter / time.Second); secs > 0 {
			c.header.Set("retry-after", strconv.Itoa(secs))
		}
	case HTML:
		rep = reply{status: cmp.Or(f.Status, http.StatusBadGateway), html: true}
	case Empty:
		rep = reply{status: http.StatusOK, body: struct{}{}}
	case Truncate:
		if rep.body == nil {
			rep = reply{status: http.StatusOK, body: map[string]any{"action": map[string]any{"id": firstActionID}}}
		}
		rep.truncate = true
	default: // The other faults leave the reply as it is.
	}
	return rep
}
