package cloudhttp

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/clouds"
)

// TestWrittenClaimMayHaveMovedTheAddress lets the ticket expire while a claim waits for its answer in vain. TLS writes once more
// when the connection is closed, and the check refuses that. The class NoRight would say that the cloud has got nothing.
func TestWrittenClaimMayHaveMovedTheAddress(t *testing.T) {
	var arrived atomic.Bool
	api := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		arrived.Store(true)
		panic(http.ErrAbortHandler)
	}))
	defer api.Close()
	c, err := New(Options{Token: "secret", APIURL: api.URL}, clouds.Of("hetzner"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Transport.TLSClientConfig = api.Client().Transport.(*http.Transport).TLSClientConfig
	check := func() error {
		if arrived.Load() {
			return errors.New("the ticket has expired")
		}
		return nil
	}
	_, err = c.WriteClaim(t.Context(), netip.MustParseAddr("203.0.113.10"), "101", check, func(ctx context.Context) (string, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, api.URL, strings.NewReader("{}"))
		if err != nil {
			return "", err
		}
		resp, err := c.Client.Do(req)
		if err != nil {
			return "", NewUnansweredError(err)
		}
		return "7", resp.Body.Close()
	})
	if !arrived.Load() || assigner.ClassOf(err) != assigner.Shared {
		t.Errorf("%v (%v); want a shared fault", err, assigner.ClassOf(err))
	}
}
