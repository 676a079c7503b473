package cloudhttp

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// slowService answers each request with its body, after its delay.
type slowService struct {
	delay time.Duration
	body  string
}

func (s slowService) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case <-time.After(s.delay):
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(s.body))}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestMetadataMayBeLargeAndSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := strings.Repeat("x", 1<<20)
		m := newMetadata(&url.URL{Scheme: "http", Host: "metadata.example"}, nil)
		m.Client.Transport = slowService{2900 * time.Millisecond, body}
		if _, content, err := m.Get(t.Context(), "v1.json"); err != nil || string(content) != body {
			t.Errorf("%d of %d bytes, %v", len(content), len(body), err)
		}
		m.Client.Transport = slowService{3100 * time.Millisecond, body}
		if _, _, err := m.Get(t.Context(), "v1.json"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a service that is too slow: %v", err)
		}
	})
}
