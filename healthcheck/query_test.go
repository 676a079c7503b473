package healthcheck

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestQueryIsSentButNotShown(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.RawQuery != "k=hush" || r.URL.Path == "/fails":
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/hangs":
			<-r.Context().Done()
		case r.URL.Path == "/repeats":
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = conn.Write([]byte("GET " + r.RequestURI + " HTTP/1.1\r\n\r\n"))
			_ = conn.Close()
		}
	}))
	defer server.Close()
	for url, want := range map[string]State{
		server.URL + "/works": Healthy, server.URL + "/fails": HardFailure, server.URL + "/hangs": HardFailure,
		server.URL + "/repeats": HardFailure, "http://127.0.0.1:1/closed": HardFailure,
	} {
		timeout := 20 * time.Second
		if strings.HasSuffix(url, "/hangs") {
			timeout = 50 * time.Millisecond
		}
		r := within(t, timeout, &HTTP{URL: url + "?k=hush"})
		if r.State != want || strings.Contains(r.Output, "hush") || !strings.Contains(r.Output, url+": ") {
			t.Errorf("the check of %s: %v, %q", url, r.State, r.Output)
		}
		r = within(t, timeout, NewHAProxy("/nonexistent/admin.sock", url+"?k=hush", 0))
		if strings.Contains(r.Output, "hush") || (want == HardFailure) != (r.State == HardFailure) {
			t.Errorf("the monitor %s: %v, %q", url, r.State, r.Output)
		}
	}
}
