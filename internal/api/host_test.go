package api

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
)

func TestRefuseForeignNames(t *testing.T) {
	own, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		listen, host string
		isAnswered   bool
	}{
		{"127.0.0.1:7401", "www.example.org:7401", false},
		{"127.0.0.1:7401", "www.example.org.:07401", false},
		{"127.0.0.1:7401", "localhost.example.org:7401", false},
		{"127.0.0.1:7401", "127.0.0.1.example.org:7401", false},
		{"127.0.0.1:7401", own + ".example.org:7401", false},
		{"[::1]:8080", "www.example.org:8080", false},

		{"127.0.0.1:7401", "127.0.0.1:7401", true},
		{"127.0.0.1:7401", "[::1]:7401", true},
		{"127.0.0.1:7401", "10.114.0.2:7401", true},
		{"127.0.0.1:7401", "LocalHost.:7401", true},
		{"127.0.0.1:7401", strings.ToUpper(own) + ":7401", true},
		{"127.0.0.1:7401", "status.example.org", true},
		{"127.0.0.1:7401", "status.example.org:8443", true},
		{"127.0.0.1:7401", "", true},
		{"10.114.0.2:7401", "www.example.org:7401", true},
		{"0.0.0.0:7401", "www.example.org:7401", true},
	} {
		isAnswered := false
		page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { isAnswered = true })
		request, answer := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/status", nil), httptest.NewRecorder()
		request.Host = c.host
		RefuseForeignNames(page, netip.MustParseAddrPort(c.listen)).ServeHTTP(answer, request)
		advises := answer.Code == http.StatusForbidden && strings.Contains(answer.Body.String(), "http://"+c.listen+"/")
		if isAnswered != c.isAnswered || advises == isAnswered {
			t.Errorf("%+v: %d %q", c, answer.Code, answer.Body)
		}
	}
}
