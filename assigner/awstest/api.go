package awstest

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
)

// RequestID is in every answer of the API.
const RequestID = "7a62c49f-347e-4fc4-9331-6e8eEXAMPLE"

// call is one request to the API.
type call struct {
	*http.Request
	body   []byte
	form   url.Values
	signed signature
	sender *instance // nil if the access key is unknown
	write  *Write    // nil unless the action is Associate
}

// reply is an answer of the API or of the metadata service.
type reply struct {
	status int
	kind   string // the content type
	text   string
}

// connection identifies a client's connection. net/http puts a pointer of its own into the context of each one, which
// tells it from an earlier connection from the same port.
type connection struct {
	local  any
	remote string
}

// API returns the handler for https://ec2.REGION.amazonaws.com/. A request that gets no answer waits until the client
// closes the connection, and then panics with http.ErrAbortHandler, which the server of net/http expects.
func (s *Server) API() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		answer, fault := s.answerCall(newCall(r, body))
		s.send(w, r, answer, fault)
	})
}

func newCall(r *http.Request, body []byte) *call {
	c := &call{Request: r, body: body, form: r.URL.Query(), signed: parseSignature(r.Header.Get("Authorization"))}
	if r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded") {
		c.form, _ = url.ParseQuery(string(body)) // What it cannot parse is missing, and so refused.
	}
	return c
}

// answerCall returns the answer to a request, and the fault that applies to it. The order is: network, journal, fault,
// signature, rights, action, and the network again.
func (s *Server) answerCall(c *call) (reply, Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settleLocked()
	if keys := s.credentials[c.signed.accessKey]; keys != nil {
		c.sender = keys.owner
		s.noteConnectionLocked(c)
	}
	if s.isCutOffLocked(c) {
		return reply{}, Fault{Effect: Hang}
	}
	action := c.form.Get("Action")
	s.requests[action]++
	if action == Associate {
		s.recordWriteLocked(c)
	}
	fault := s.takeFaultLocked(action, c.sender)
	var answer reply
	if fault.processes() {
		answer = s.processLocked(c)
	}
	switch {
	case s.isCutOffLocked(c):
		fault = Fault{Effect: Hang}
	case fault.Effect == Refuse:
		refusal := refuse(cmp.Or(fault.Code, "InternalError"), "by a fault")
		answer = encodeReply(cmp.Or(fault.Status, refusal.status()), refusal)
	}
	return answer, fault
}

func (s *Server) processLocked(c *call) reply {
	var body any
	refusal := s.authenticateLocked(c)
	if refusal == nil {
		body, refusal = s.performLocked(c)
	}
	if refusal == nil {
		return encodeReply(http.StatusOK, body)
	}
	if c.write != nil {
		c.write.Code = refusal.Code
	}
	return encodeReply(refusal.status(), refusal)
}

func (c *call) connection() connection {
	return connection{c.Context().Value(http.LocalAddrContextKey), c.RemoteAddr}
}

// noteConnectionLocked remembers from which of the sender's public addresses a new connection comes.
func (s *Server) noteConnectionLocked(c *call) {
	if _, known := s.connections[c.connection()]; !known {
		s.connections[c.connection()] = c.sender.changes
	}
}

// isCutOffLocked reports whether the sender lacks the public address from which it has made the connection.
func (s *Server) isCutOffLocked(c *call) bool {
	if c.sender == nil || s.vpcEndpoint {
		return false
	}
	return !c.sender.Public.IsValid() || s.connections[c.connection()] != c.sender.changes
}

func encodeReply(status int, body any) reply {
	text, err := xml.Marshal(body)
	if err != nil {
		panic(fmt.Sprintf("awstest: encode answer: %v", err)) // The package's own types can be encoded.
	}
	return reply{status, "text/xml;charset=UTF-8", xml.Header + string(text)}
}

// send sends an answer, changed by the fault, with the time on the cloud's clock.
func (s *Server) send(w http.ResponseWriter, r *http.Request, answer reply, f Fault) {
	switch f.Effect {
	case Hang:
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	case Drop:
		panic(http.ErrAbortHandler)
	case HTML:
		answer = reply{cmp.Or(f.Status, http.StatusBadGateway), "text/html", "<html><h1>Bad Gateway</h1></html>\n"}
	case Empty:
		answer.status, answer.text = http.StatusOK, ""
	case Truncate:
		answer.text = answer.text[:len(answer.text)/2]
	case Pass, Refuse: // The answer is complete.
	}
	s.mu.Lock()
	now := s.nowLocked()
	s.mu.Unlock()
	w.Header().Set("Date", now.Format(http.TimeFormat))
	w.Header().Set("Content-Type", cmp.Or(answer.kind, "text/plain"))
	w.WriteHeader(cmp.Or(answer.status, http.StatusOK))
	_, _ = io.WriteString(w, answer.text) // It fails if the client has gone.
}
