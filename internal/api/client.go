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

// quickTimeout bounds most calls. The others wait grace longer than the server, whose error is more
// precise.
const (
	quickTimeout = 2 * time.Second
	grace        = time.Second
)

// remote is a node to which a client sends requests.
type remote struct {
	client  *http.Client
	url     string            // without the path
	host    string            // of the Host header
	explain func(error) error // adds a hint to the error of a request without an answer
	local   bool              // it is this machine's daemon
}

// clean returns a text of the answer without control characters. Only this machine's daemon may lay out its texts in lines.
func (r remote) clean(text string) string {
	if r.local {
		return oneline.CleanLines(text)
	}
	return oneline.Clean(text)
}

// get returns the answer to a GET request.
func get[T any](ctx context.Context, r remote, path string, timeout time.Duration) (answer T, err error) {
	err = r.do(ctx, http.MethodGet, path, nil, timeout, r.decode(&answer))
	return answer, err
}

// post returns the answer to a POST request. A nil body is none.
func post[T any](ctx context.Context, r remote, path string, body any, timeout time.Duration) (answer T, err error) {
	err = r.do(ctx, http.MethodPost, path, body, timeout, r.decode(&answer))
	return answer, err
}

// post sends a POST request that has no result.
func (r remote) post(ctx context.Context, path string, body any, timeout time.Duration) error {
	_, err := post[empty](ctx, r, path, body, timeout)
	return err
}

// do sends a request and passes the body of a 200 answer to read, within timeout. Errors do not contain the URL,
// which has no meaning for an operator.
func (r remote) do(ctx context.Context, method, path string, body any, timeout time.Duration, read func(io.Reader) error) error {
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
		return r.explain(oneline.CleanError(err)) // It may quote a certificate.
	}
	defer drainBody(resp)
	if resp.StatusCode != http.StatusOK {
		return r.readError(resp)
	}
	return read(resp.Body)
}

// decode returns a function that decodes a JSON answer into out.
func (r remote) decode(out any) func(io.Reader) error {
	return func(body io.Reader) error {
		if err := json.NewDecoder(io.LimitReader(body, maxAnswer)).Decode(out); err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		oneline.CleanFields(out, r.clean)
		return nil
	}
}

// drainBody reads the rest of a small body, so that the connection can be reused, and closes it.
func drainBody(resp *http.Response) {
	_, _ = io.CopyN(io.Discard, resp.Body, maxProblem)
	_ = resp.Body.Close()
}
