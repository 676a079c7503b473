package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/buoy-lb/buoy/internal/oneline"
)

const (
	// quickTimeout bounds most calls.
	quickTimeout = 2 * time.Second
	// timeoutMargin is how much longer than the handler's timeout the other calls wait, because the handler's error is
	// more precise than the client's.
	timeoutMargin = time.Second
)

// remote is a node to which a client sends requests.
type remote struct {
	client  *http.Client
	url     string            // without the path
	host    string            // the value of the Host header
	explain func(error) error // adds a remedy to the error of a request without an answer
	local   bool              // the node is this machine's daemon
}

// cleanText returns a text of the answer without control characters. Line breaks are kept only for this machine's
// daemon.
func (r remote) cleanText(text string) string {
	if r.local {
		return oneline.CleanLines(text)
	}
	return oneline.Clean(text)
}

// getJSON sends a GET request and returns the decoded answer.
func getJSON[T any](ctx context.Context, r remote, path string, timeout time.Duration) (answer T, err error) {
	err = r.sendRequest(ctx, http.MethodGet, path, nil, timeout, r.newDecoder(&answer))
	return answer, err
}

// postJSON sends a POST request and returns the decoded answer. If body is nil, the request has no body.
func postJSON[T any](ctx context.Context, r remote, path string, body any, timeout time.Duration) (answer T, err error) {
	err = r.sendRequest(ctx, http.MethodPost, path, body, timeout, r.newDecoder(&answer))
	return answer, err
}

// postAction sends a POST request that has no result.
func (r remote) postAction(ctx context.Context, path string, body any, timeout time.Duration) error {
	_, err := postJSON[empty](ctx, r, path, body, timeout)
	return err
}

// sendRequest sends a request and passes the body of a 200 answer to read, within timeout. Errors do not contain the URL,
// which has no meaning for an operator.
func (r remote) sendRequest(ctx context.Context, method, path string, body any, timeout time.Duration, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var encoded bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&encoded).Encode(body); err != nil {
			return fmt.Errorf("encode the request: %w", err)
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, r.url+path, &encoded)
	if err != nil {
		return fmt.Errorf("build the request: %w", err)
	}
	req.Host = r.host
	start := time.Now()
	resp, err := r.client.Do(req)
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = &causedError{fmt.Sprintf("no answer within %v", time.Since(start).Round(100*time.Millisecond)), errNoAnswer}
	}
	if err != nil {
		return r.explain(oneline.CleanError(err)) // The error may quote a certificate.
	}
	defer drainBody(resp)
	if resp.StatusCode == http.StatusOK {
		err = read(resp.Body)
	} else {
		err = r.readError(resp)
	}
	if r.local && errors.Is(err, context.DeadlineExceeded) {
		return explainTimeout(err, time.Since(start))
	}
	return err
}

// newDecoder returns a function that decodes a JSON answer into out, and removes control characters from its texts.
func (r remote) newDecoder(out any) func(io.Reader) error {
	return func(body io.Reader) error {
		if err := json.NewDecoder(io.LimitReader(body, maxAnswer)).Decode(out); err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		oneline.CleanFields(out, r.cleanText)
		return nil
	}
}

// drainBody reads the rest of a small body, so that the connection can be reused, and closes it.
func drainBody(resp *http.Response) {
	_, _ = io.CopyN(io.Discard, resp.Body, maxErrorBody)
	_ = resp.Body.Close()
}
