package hetznertest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// API returns the handler for https://api.hetzner.cloud/v1. A fault that drops a connection panics with
// http.ErrAbortHandler, which the server of net/http expects.
func (s *Server) API() http.Handler {
	mux := http.NewServeMux()
	for pattern, h := range map[string]handler{
		"GET /floating_ips":                        s.listFloatingIPs,
		"GET /floating_ips/{id}":                   s.getFloatingIP,
		"POST /floating_ips/{id}/actions/assign":   s.assign,
		"POST /floating_ips/{id}/actions/unassign": s.unassign,
		"GET /floating_ips/{id}/actions":           s.listFloatingIPActions,
		"GET /actions":                             s.listActions,
		"GET /actions/{id}":                        s.getAction,
		"GET /servers":                             s.listServers,
		"GET /servers/{id}":                        s.getServer,
		"/":                                        func(*call) (any, *apiError) { return nil, errNotFound },
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, h) })
	}
	return mux
}

// call is one request to the API.
type call struct {
	*http.Request
	body  []byte
	fault Fault
	write *Write // nil for a GET
}

// handler returns the body of a successful answer, or an error. Server.mu is locked meanwhile.
type handler func(*call) (body any, refusal *apiError)

// serve answers a request. The order is: journal, fault, token and rate limit, handler.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, h handler) {
	body, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	c := &call{Request: r, body: body}
	s.answer(w, c, h)
	if c.fault.Effect == Hang {
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}
}

func (s *Server) answer(w http.ResponseWriter, c *call, h handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, known := s.tokens[strings.TrimPrefix(c.Header.Get("Authorization"), "Bearer ")]
	if c.Method != http.MethodGet {
		node, epoch := parseAgent(c.UserAgent())
		c.write = &Write{Token: cmp.Or(t.label, "unknown"), Node: node, Epoch: epoch}
		s.writes = append(s.writes, c.write)
	}
	c.fault = s.takeFaultLocked(c.Request)
	s.settleLocked()
	status := http.StatusOK
	body, refusal := s.process(c, t, known, h)
	switch {
	case c.write != nil && !c.write.Accepted.IsZero():
		status = http.StatusCreated
	case refusal != nil:
		status, body = refusal.answer()
		if c.write != nil {
			c.write.Code = refusal.Code
		}
	}
	s.sendLocked(w, c.fault, status, body)
}

// process returns what the API answers without a fault; nothing if the fault prevents the request.
func (s *Server) process(c *call, t token, known bool, h handler) (body any, refusal *apiError) {
	switch {
	case !c.fault.processes():
		return nil, nil
	case !known:
		return nil, refuse("unauthorized", "unable to authenticate")
	case !s.spendLocked():
		return nil, refuse("rate_limit_exceeded", "limit of "+strconv.Itoa(s.perHour)+" requests per hour reached")
	case t.readOnly && c.write != nil:
		return nil, refuse("token_readonly", "token is only allowed to perform GET requests")
	}
	return h(c)
}

// sendLocked sends the answer, changed by the fault, with the headers that all answers have.
func (s *Server) sendLocked(w http.ResponseWriter, f Fault, status int, body any) {
	h := w.Header()
	h.Set("X-Correlation-Id", "c0ffee")
	h.Set("RateLimit-Limit", strconv.Itoa(s.perHour))
	h.Set("RateLimit-Remaining", strconv.Itoa(int(s.left)))
	full := time.Now().Add(time.Duration((float64(s.perHour) - s.left) / float64(s.perHour) * float64(time.Hour)))
	h.Set("RateLimit-Reset", strconv.FormatInt(full.Unix(), 10))
	switch f.Effect {
	case Hang:
		return
	case Drop:
		panic(http.ErrAbortHandler)
	case HTML:
		h.Set("Content-Type", "text/html")
		w.WriteHeader(cmp.Or(f.Status, http.StatusBadGateway))
		_, _ = io.WriteString(w, "<html><h1>Bad Gateway</h1></html>\n")
		return
	case Refuse:
		if secs := int(f.RetryAfter / time.Second); secs > 0 {
			h.Set("Retry-After", strconv.Itoa(secs))
		}
		_, body = refuse(cmp.Or(f.Code, "server_error"), "by a fault").answer()
		status = cmp.Or(f.Status, http.StatusInternalServerError)
	case Empty:
		status, body = http.StatusOK, struct{}{}
	default: // The other faults leave the answer as it is.
	}
	text, err := json.Marshal(body)
	if err != nil {
		panic(fmt.Sprintf("hetznertest: encode answer: %v", err)) // the package's own types can be encoded
	}
	if f.Effect == Truncate {
		text = text[:len(text)/2]
	}
	h.Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(text) // fails if the client has gone
}

// apiError is an error as the API returns it.
type apiError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Details any    `json:"details"`
}

func refuse(code, message string) *apiError { return &apiError{Code: code, Message: message} }

var errNotFound = refuse("not_found", "resource not found")

// statuses are the HTTP statuses of the codes, see
// https://docs.hetzner.cloud/reference/cloud#description/errors.
var statuses = map[string]int{
	"invalid_input": 422, "json_error": 400, "unauthorized": 401, "token_readonly": 403, "not_found": 404,
	"locked": 423, "floating_ip_assigned": 422, "rate_limit_exceeded": 429,
}

func (e *apiError) answer() (status int, body any) {
	return cmp.Or(statuses[e.Code], http.StatusInternalServerError), map[string]*apiError{"error": e}
}

// pathID returns the number in the path; if there is none, a number that nothing has.
func (c *call) pathID() int64 {
	id, err := strconv.ParseInt(c.PathValue("id"), 10, 64)
	if err != nil {
		return math.MaxInt64
	}
	return id
}

// hasName reports whether the request's filter, if there is one, lets through what is called name.
func (c *call) hasName(name string) bool {
	names := c.URL.Query()["name"]
	return len(names) == 0 || slices.Contains(names, name)
}

// page returns the page of a list that the request asks for.
func (c *call) page(key string, all []any) any {
	number := func(name string, fallback int) int {
		n, err := strconv.Atoi(c.URL.Query().Get(name))
		if err != nil || n < 1 {
			return fallback
		}
		return n
	}
	n, size := number("page", 1), min(number("per_page", 25), 50)
	last := max(1, (len(all)+size-1)/size)
	pagination := map[string]any{
		"page": n, "per_page": size, "previous_page": nil, "next_page": nil, "last_page": last, "total_entries": len(all),
	}
	if n > 1 {
		pagination["previous_page"] = n - 1
	}
	if n < last {
		pagination["next_page"] = n + 1
	}
	items := append([]any{}, all[min((n-1)*size, len(all)):min(n*size, len(all))]...)
	return map[string]any{key: items, "meta": map[string]any{"pagination": pagination}}
}
