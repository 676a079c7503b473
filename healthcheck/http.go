package healthcheck

import (
	"context"
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/redact"
)

// HTTP is the kind `http`: a GET of URL returns one of the expected status codes.
type HTTP struct {
	URL     string
	Options RequestOptions
	Status  []int // expected; empty means 200 to 299

	// SoftStatus are the codes that a balancer returns if it has no usable server. They count like missing backends of
	// HAProxy, with SoftWeight.
	SoftStatus []int
	SoftWeight int

	confirmation
}

var _ Checker = (*HTTP)(nil)

// Check sends one request on a connection of its own.
func (h *HTTP) Check(ctx context.Context) Result {
	status, err := h.Options.fetchStatus(ctx, h.URL)
	return h.retryFirstFailure(h.evaluateResponse(status, err))
}

// evaluateResponse returns the result for the status code or the error of a request.
func (h *HTTP) evaluateResponse(status int, err error) Result {
	url := redact.URL(h.URL)
	text := fmt.Sprintf("GET %s: status %d", url, status)
	switch {
	case classifyError(err) == silent:
		return Result{Cause: "no answer", TimedOut: true, Output: "GET " + url + ": no answer within the timeout"}
	case err != nil:
		return Result{Cause: "refused", Output: err.Error()}
	case slices.Contains(h.SoftStatus, status):
		return Result{State: SoftFailure, Cause: fsm.CauseNoBackends, Weight: h.SoftWeight, Output: "no backends: " + text}
	case slices.Contains(h.Status, status), len(h.Status) == 0 && status/100 == 2:
		return Result{State: Healthy, Output: text}
	case len(h.Status) == 0:
		return Result{Cause: "status", Output: text + ", wanted: 200 to 299"}
	}
	return Result{Cause: "status", Output: fmt.Sprintf("%s, wanted: %v", text, h.Status)}
}
