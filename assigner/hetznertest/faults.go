package hetznertest

import (
	"cmp"
	"net/http"
	"path"
	"slices"
	"time"
)

// Effect is what a fault does to a request.
type Effect int

// The effects. The last two change the action that the request starts; the others replace the answer.
const (
	Pass     Effect = iota // no effect
	Refuse                 // answer Fault.Status (500 if 0) with an error of Fault.Code
	HTML                   // answer Fault.Status (502 if 0) with a gateway's page
	Empty                  // answer 200 {}
	Truncate               // answer half of the JSON
	Hang                   // do not answer until the client closes the connection
	Drop                   // close the connection without an answer

	ActionError // the action fails, and the holder stays
	ActionGone  // the action completes, but a GET of it answers 404
)

// Fault is a rule for requests to the API. Zero fields match anything.
type Fault struct {
	Method string // "POST"
	Path   string // pattern of path.Match: "/floating_ips/*/actions/assign"
	Count  int    // the number of requests that it applies to; 0: all

	Effect     Effect
	Status     int           // of Refuse and HTML
	Code       string        // of Refuse; "" = "server_error"
	RetryAfter time.Duration // of Refuse; sent in whole seconds if over 0

	// Accepted means that the request is processed first, and that Effect applies only to the answer.
	Accepted bool
}

// Inject adds a rule. The first rule that matches a request applies.
func (s *Server) Inject(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = append(s.faults, &f)
}

// ClearFaults removes all rules.
func (s *Server) ClearFaults() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = nil
}

// takeFaultLocked returns the rule for a request and counts it; the zero Fault if there is none.
func (s *Server) takeFaultLocked(r *http.Request) Fault {
	for i, f := range s.faults {
		if f.Method != "" && f.Method != r.Method {
			continue
		}
		if ok, _ := path.Match(cmp.Or(f.Path, r.URL.Path), r.URL.Path); !ok {
			continue
		}
		f.Count--
		if f.Count == 0 {
			s.faults = slices.Delete(s.faults, i, i+1)
		}
		return *f
	}
	return Fault{}
}

// processes reports whether the request is processed.
func (f Fault) processes() bool {
	return f.Accepted || f.Effect == Pass || f.Effect == ActionError || f.Effect == ActionGone
}
