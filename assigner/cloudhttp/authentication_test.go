package cloudhttp

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/buoy-lb/buoy/assigner/clouds"
)

// readAPI sends a GET to the API of c, and returns the status and the body of the answer.
func readAPI(t *testing.T, c *Cloud) (status int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, c.API.String(), http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := c.Client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

func TestEachRequestHasTheCurrentToken(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Authorization"))
	}))
	defer api.Close()
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, []byte("first\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := New(Options{TokenFile: path, APIURL: api.URL}, clouds.Of("digitalocean"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, step := range []struct{ file, want string }{
		{"first\n", "Bearer first"},
		{"second\n", "Bearer second"},
		{"not a token\n", "Bearer second"},
	} {
		if err := os.WriteFile(path, []byte(step.file), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, got := readAPI(t, c); got != step.want {
			t.Errorf("with %q in the file, the API got %q; want %q", step.file, got, step.want)
		}
	}
}

func TestTokenDoesNotFollowARedirect(t *testing.T) {
	elsewhere := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the redirect was followed with %q", r.Header.Get("Authorization"))
	}))
	defer elsewhere.Close()
	for _, status := range []int{301, 302, 303, 307, 308} {
		api := httptest.NewServer(http.RedirectHandler(elsewhere.URL, status))
		t.Cleanup(api.Close)
		c, err := New(Options{Token: "secret", APIURL: api.URL}, clouds.Of("digitalocean"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		if got, _ := readAPI(t, c); got != status {
			t.Errorf("status %d; want %d", got, status)
		}
	}
}
