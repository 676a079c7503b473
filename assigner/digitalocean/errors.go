package digitalocean

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/digitalocean/godo"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
)

// classifyError returns an error of godo with its class. subject is what the request was about.
func classifyError(subject string, err error) error {
	refused, ok := errors.AsType[*godo.ErrorResponse](err)
	if !ok || refused.Response == nil {
		return cloudhttp.NewUnansweredError(err)
	}
	out, e := cloudhttp.NewRefusalError(refused.Response, subject, "", refused.Message, refused.RequestID)
	if e.Status == http.StatusTooManyRequests {
		out.RetryAfter = max(retryAfter(refused.Response.Header), time.Second)
	}
	return out
}

// explainMissingScope returns err, the error of a request that needs scope. After a 403 it adds that the token lacks scope.
func explainMissingScope(scope string, err error) error {
	if e, ok := errors.AsType[*cloudhttp.APIError](err); ok && e.Status == http.StatusForbidden {
		e.Scope = scope
		e.SetMissingRight("the scope " + scope)
	}
	return err
}

// classifyClaimError returns the error of a claim with its class. A 400 for an IPv6 address is Pending, because it may have
// the same reasons as a 422 for an IPv4 address.
func classifyClaimError(ip netip.Addr, droplet int64, err error) error {
	err = explainMissingScope("reserved_ip:update", classifyError(fmt.Sprintf("reserved IP %s or droplet %d", ip, droplet), err))
	var e *assigner.Error
	if status, _, _ := Refusal(err); status == http.StatusBadRequest && ip.Is6() && errors.As(err, &e) {
		e.Class = assigner.Pending
	}
	return err
}

// retryAfter returns how long to wait after a 429, at most a minute. Retry-After is only there after a burst;
// ratelimit-reset is when the oldest request of the last hour no longer counts, in Unix seconds
// (https://docs.digitalocean.com/reference/api/reference/rate-limit/).
func retryAfter(h http.Header) time.Duration {
	if d := cloudhttp.RetryAfter(h); d > 0 {
		return d
	}
	reset, err := strconv.ParseInt(h.Get("Ratelimit-Reset"), 10, 64)
	if err != nil || reset <= 0 {
		return 0
	}
	return min(time.Until(time.Unix(reset, 0)), cloudhttp.MaxRetryAfter)
}

// Refusal returns the API's answer if err is an error response, and otherwise the status 0. The id, such as
// "unprocessable_entity", is derived from the status, because godo does not return the id of the answer.
func Refusal(err error) (status int, id, message string) {
	e, ok := errors.AsType[*cloudhttp.APIError](err)
	if !ok {
		return 0, "", ""
	}
	id = "server_error"
	if e.Status != http.StatusInternalServerError {
		id = strings.ReplaceAll(strings.ToLower(http.StatusText(e.Status)), " ", "_")
	}
	return e.Status, id, e.Message
}
