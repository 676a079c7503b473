package cloudhttp

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// MaxRetryAfter is the longest time that buoy waits at an API's request.
const MaxRetryAfter = time.Minute

// RetryAfter returns the value of the Retry-After header, at most MaxRetryAfter; 0 if it is absent or not a
// number of seconds (RFC 9110, section 10.2.3; no API here uses dates).
func RetryAfter(h http.Header) time.Duration {
	s, err := strconv.ParseInt(h.Get("Retry-After"), 10, 32)
	if err != nil || s <= 0 {
		return 0
	}
	return min(time.Duration(s)*time.Second, MaxRetryAfter)
}

// APIError is an answer whose status is not 2xx.
type APIError struct {
	Status  int
	Code    string // "" if the answer has none
	Message string // the API's text
	Request string // the request's ID, for the cloud's support
	Scope   string // the scope that the token lacks; empty if that is not the cause, or not known
	Reason  error  // the cause in buoy's words, perhaps with a remedy; may be nil

	tokenRemedy, tokenCommand string // the remedy if the token is the cause, and its command if it has one
}

// Error returns all fields in one line.
func (e *APIError) Error() string {
	s := fmt.Sprintf("the API answers %d", e.Status)
	if e.Code != "" {
		s += " " + e.Code
	}
	if e.Message != "" {
		s += fmt.Sprintf(" %q", e.Message)
	}
	if e.Request != "" {
		s += " (request " + e.Request + ")"
	}
	if e.Reason != nil {
		s += ": " + e.Reason.Error()
	}
	return s
}

// Unwrap returns the reason.
func (e *APIError) Unwrap() error { return e.Reason }

// SetMissingRight sets the reason to "the token lacks" and what, with the remedy of replacing the token.
func (e *APIError) SetMissingRight(what string) {
	e.Reason = e.addTokenRemedy(errors.New("the token lacks " + what))
}

// addTokenRemedy returns reason with the remedy of replacing the token.
func (e *APIError) addTokenRemedy(reason error) error {
	advice := remedy.Advice{Text: e.tokenRemedy}
	if e.tokenCommand != "" {
		advice.Commands = []string{e.tokenCommand}
	}
	return remedy.Add(reason, "%s", advice)
}

// NewRefusalError returns the error for an answer whose status is not 2xx. Its class depends on the status alone: the texts
// are not documented. subject is what the request was about.
func NewRefusalError(r *http.Response, subject, code, message, request string) (*assigner.Error, *APIError) {
	e := &APIError{
		Status:       r.StatusCode,
		Code:         oneline.Of(code),
		Message:      oneline.Of(message),
		Request:      oneline.Of(request),
		tokenRemedy:  r.Header.Get(newTokenHeader),
		tokenCommand: r.Header.Get(newTokenCommandHeader),
	}
	out := &assigner.Error{Class: assigner.Own, Err: e}
	switch s := e.Status; {
	case s/100 == 3:
		e.Reason = remedy.Add(errors.New("redirects are not followed"),
			"if the API is at %q now, set api_url to that without the path of this request", oneline.Of(r.Header.Get("Location")))
	case s == http.StatusProxyAuthRequired:
		e.Reason = errors.New("the proxy in HTTPS_PROXY or HTTP_PROXY asks for a password")
	case s == http.StatusUnauthorized:
		e.Reason = e.addTokenRemedy(errors.New("the token is wrong, expired or revoked"))
	case s == http.StatusForbidden:
		e.SetMissingRight("a right")
	case s == http.StatusNotFound:
		e.Reason = errors.New("this token finds no " + subject)
	case s == http.StatusUnprocessableEntity || s == http.StatusConflict || s == http.StatusLocked:
		out.Class = assigner.Pending
	case s >= 500 || s == http.StatusRequestTimeout || s == http.StatusTooManyRequests:
		out.Class, out.RetryAfter = assigner.Shared, RetryAfter(r.Header)
	}
	return out, e
}

// NewUnansweredError returns the error for a request without an answer. The class is Own if the request got no connection, and
// otherwise Shared.
func NewUnansweredError(err error) error {
	if connect, ok := errors.AsType[*ConnectError](err); ok {
		return &assigner.Error{Class: assigner.Own, Err: connect}
	}
	return &assigner.Error{Class: assigner.Shared, Err: err}
}

// NewInvalidAnswerError returns the error for an answer with status 2xx whose content cannot be right.
func NewInvalidAnswerError(format string, args ...any) error {
	return assigner.Errorf(assigner.Shared, "unexpected answer from the API: "+format, args...)
}
