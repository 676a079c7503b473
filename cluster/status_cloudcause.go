package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// findCloudCause returns the cause of err, with which the Claimer has failed for ip. One cause, such as a revoked token, gives each
// member and each address an error of its own. So the result leaves out what buoy was doing, and what differs between two requests.
func findCloudCause(err error, ip netip.Addr) view.ErrorCause {
	if attempt, ok := errors.AsType[*assigner.Error](err); ok { // Of a self-test's errors, this is the one for the first address.
		err = attempt.Err
	}
	if fromProvider, ok := errors.AsType[*assigner.Error](err); ok {
		err = fromProvider
	}
	var cause view.ErrorCause
	if answer, ok := errors.AsType[*cloudhttp.APIError](err); ok {
		cause = findAnswerCause(err, answer)
	} else {
		cause = findRequestCause(err)
	}
	if errors.Is(err, assigner.ErrNoAddress) {
		cause.Key = view.CauseNoAddress(ip)
	}
	cause.Text = oneline.Of(cause.Text)
	return cause
}

// findAnswerCause returns the cause of err, which wraps a refusal of the API. It quotes the cloud's message only if buoy cannot be
// sure of the reason. A 403, for example, is also the answer to an account with an unpaid bill.
func findAnswerCause(err error, answer *cloudhttp.APIError) view.ErrorCause {
	short := cloudhttp.APIError{Status: answer.Status, Code: answer.Code}
	if answer.Reason == nil || answer.Status == http.StatusForbidden {
		short.Message = answer.Message
	}
	key := view.Cause(strings.TrimSpace(fmt.Sprintf("answer %d %s %s %s", short.Status, short.Code, answer.Scope, short.Message)))
	if answer.Reason == nil {
		return view.ErrorCause{Key: key, Text: describeWith(err, answer, short.Error())}
	}
	reason, _ := remedy.Split(answer.Reason)
	short.Code = ""
	return view.ErrorCause{Key: key, Text: fmt.Sprintf("%s (%s)", reason, short.Error())}
}

// findRequestCause returns the cause of an error that has no answer of the API.
func findRequestCause(err error) view.ErrorCause {
	text, _ := remedy.Split(err)
	var outer, inner error // net/http wraps the failure in errors that name the URL and the sockets.
	if request, ok := errors.AsType[*url.Error](err); ok {
		outer, inner = request, request.Err
	}
	if socket, ok := errors.AsType[*net.OpError](err); ok {
		inner = socket.Err
		if outer == nil {
			outer = socket
		}
	}
	if lookup, ok := errors.AsType[*net.DNSError](inner); ok {
		inner = errors.New("lookup " + lookup.Name + ": " + describeLookupFailure(lookup))
	}
	if outer != nil {
		text = describeWith(err, outer, inner.Error())
	}
	text = strings.ReplaceAll(text, context.DeadlineExceeded.Error(), "no answer in time")
	switch {
	case errors.Is(err, assigner.ErrNoPublicAddress):
		return view.ErrorCause{Key: "no public address", Text: text}
	case errors.Is(err, context.DeadlineExceeded) && errors.Is(err, assigner.ErrNoConnection):
		return view.ErrorCause{Key: "no connection in time", Text: text}
	case errors.Is(err, context.DeadlineExceeded):
		return view.ErrorCause{Key: "timeout", Text: text}
	case inner != nil: // An error of TLS may have the time in it.
		return view.ErrorCause{Key: view.Cause("network " + oneline.WithoutNumbers(oneline.Of(inner.Error()))), Text: text}
	}
	return view.ErrorCause{Key: view.CauseOtherError, Text: text}
}

// describeLookupFailure returns why a name was not resolved. Go's own text may name the resolver's socket, which differs each time.
func describeLookupFailure(lookup *net.DNSError) string {
	switch {
	case lookup.IsNotFound:
		return "no such host"
	case lookup.IsTimeout:
		return "no answer in time"
	}
	return "the name server fails"
}

// describeWith returns the text of err without its remedy, and with short in place of the error inner that it wraps.
func describeWith(err, inner error, short string) string {
	text, _ := remedy.Split(err)
	return strings.Replace(text, inner.Error(), short, 1)
}
