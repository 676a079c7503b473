package assignertest

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
)

// API is a fake cloud that is used by HTTP, with a token for one machine.
type API struct {
	New  func(cloudhttp.Options) (assigner.Provider, error)
	IP   netip.Addr // the token may move it
	Self string     // this machine's ID
	Key  string     // the configuration key of this machine's ID

	APIURL, MetadataURL string
	// ReplaceToken makes token the only valid one.
	ReplaceToken func(token string)
	// Hang makes the API stop answering.
	Hang func()
}

// RunAPI tests what the providers of such clouds have in common. Each test starts a new API.
func RunAPI(t *testing.T, start func(t *testing.T) *API) {
	for name, test := range map[string]func(*testing.T, *API){
		"metadata names the machine":      testIdentity,
		"the token is replaced":           testToken,
		"no connection is an own fault":   testNoConnection,
		"a hanging API is a shared fault": testHangingAPI,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, start(t))
		})
	}
}

// provider returns a provider whose token file contains token.
func (a *API) provider(t *testing.T, token string, configure func(*cloudhttp.Options)) assigner.Provider {
	t.Helper()
	a.ReplaceToken(token)
	o := cloudhttp.Options{
		TokenFile: filepath.Join(t.TempDir(), "token"), APIURL: a.APIURL, MetadataURL: a.MetadataURL, Node: "lb1", Version: "1.2.3",
	}
	writeToken(t, o.TokenFile, token)
	configure(&o)
	p, err := a.New(o)
	if err != nil {
		t.Fatal(err)
	}
	if c, ok := p.(interface{ Close() }); ok {
		t.Cleanup(c.Close)
	}
	return p
}

func writeToken(t *testing.T, path, token string) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path+".new", []byte(token+"\n"), 0o600), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

func testIdentity(t *testing.T, a *API) {
	p := a.provider(t, "secret-1", func(*cloudhttp.Options) {})
	for range 2 {
		if self, err := p.Self(t.Context()); err != nil || self != a.Self {
			t.Errorf("Self = %q, %v; want %s", self, err, a.Self)
		}
	}
	page := func(status int, text string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, text)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	for name, url := range map[string]string{
		"absent": "http://127.0.0.1:1/", "a page": page(200, "<html>"), "not found": page(404, "101"),
		"no number": page(200, "-7"), "no number in it": page(200, `{"region":"x"}`), "endless": page(200, strings.Repeat("1", 5000)),
	} {
		_, err := a.provider(t, "secret-1", func(o *cloudhttp.Options) { o.MetadataURL = url }).Self(t.Context())
		if assigner.ClassOf(err) != assigner.Own || !strings.Contains(err.Error(), "set "+a.Key) || len(err.Error()) > 500 {
			t.Errorf("%s: %v; want an own fault with the remedy", name, err)
		}
		configured := a.provider(t, "secret-1", func(o *cloudhttp.Options) { o.MetadataURL, o.Instance = url, "102" })
		if self, err := configured.Self(t.Context()); err != nil || self != "102" {
			t.Errorf("configured: %q, %v; want 102 without metadata", self, err)
		}
	}
}

// testToken: a new token in the file is used without a restart. No log or error contains a token.
func testToken(t *testing.T, a *API) {
	var logs bytes.Buffer
	var path string
	p := a.provider(t, "secret-1", func(o *cloudhttp.Options) {
		path, o.Logger = o.TokenFile, hclog.New(&hclog.LoggerOptions{Output: &logs, Level: hclog.Trace})
	})
	holder := func() error { _, err := p.Holder(t.Context(), a.IP); return err }
	if err := holder(); err != nil {
		t.Fatal(err)
	}
	a.ReplaceToken("secret-2")
	err := holder()
	if err == nil || strings.Contains(err.Error(), "secret-") {
		t.Errorf("with a revoked token: %v", err)
	}
	writeToken(t, path, "secret-2")
	if err := holder(); err != nil {
		t.Errorf("with the new token: %v", err)
	}
	writeToken(t, path, "")
	if err := holder(); err != nil {
		t.Errorf("an empty file has replaced a good token: %v", err)
	}
	if text := logs.String(); strings.Contains(text, "secret-") || !strings.Contains(text, "replaced") {
		t.Errorf("log: %s", text)
	}
}

func testNoConnection(t *testing.T, a *API) {
	untrusted := httptest.NewTLSServer(http.NotFoundHandler())
	defer untrusted.Close()
	for name, url := range map[string]string{
		"refused": "http://127.0.0.1:1", "refused, TLS": "https://127.0.0.1:1", "not trusted": untrusted.URL,
	} {
		p := a.provider(t, "secret-1", func(o *cloudhttp.Options) { o.APIURL = url })
		if _, err := p.Holder(t.Context(), a.IP); assigner.ClassOf(err) != assigner.Own {
			t.Errorf("%s: %v; want an own fault", name, err)
		}
	}
}

// testHangingAPI: a request ends although the caller has set no deadline.
func testHangingAPI(t *testing.T, a *API) {
	p := a.provider(t, "secret-1", func(o *cloudhttp.Options) { o.Instance = "101" })
	if _, err := p.Holder(t.Context(), a.IP); err != nil { // reads what a claim needs
		t.Fatal(err)
	}
	a.Hang()
	for name, do := range map[string]func() error{
		"look":   func() error { _, err := p.Holder(t.Context(), a.IP); return err },
		"claim":  func() error { _, err := p.Claim(t.Context(), a.IP, a.Self, func() error { return nil }); return err },
		"follow": func() error { _, err := p.Pending(t.Context(), a.IP, "900001"); return err },
	} {
		done := make(chan error, 1)
		go func() { done <- do() }()
		select {
		case err := <-done:
			if assigner.ClassOf(err) != assigner.Shared {
				t.Errorf("%s: %v; want a shared fault", name, err)
			}
		case <-time.After(patience):
			t.Fatalf("%s does not end", name)
		}
	}
}
