package notify

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
)

// useProxy makes the environment name a proxy that answers each request with 403. It returns that proxy's host.
func useProxy(t *testing.T) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(403) }))
	t.Cleanup(s.Close)
	proxy, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy.User = url.UserPassword("buoy", "hushhush")
	t.Cleanup(func() { environmentProxy = http.ProxyFromEnvironment })
	environmentProxy = func(*http.Request) (*url.URL, error) { return proxy, nil }
	return proxy.Host
}

// TestPrivateWebhooksNeedNoProxy: the proxy for the cloud's API refuses private addresses.
func TestPrivateWebhooksNeedNoProxy(t *testing.T) {
	useProxy(t)
	for host, want := range map[string]bool{
		"10.114.0.9": false, "172.16.0.9:8080": false, "192.168.1.9": false, "[fd00::9]": false, "localhost": false,
		"198.51.100.9": true, "[2001:db8::9]:8080": true,
	} {
		proxy, err := selectProxy(httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+host+"/", nil))
		if err != nil || (proxy != nil) != want {
			t.Errorf("%s: the proxy %v, %v; want one: %v", host, proxy, err, want)
		}
	}
}

// TestAlertNamesItsProxy: the answer of a proxy looks like that of the target. The proxy's password stays secret.
func TestAlertNamesItsProxy(t *testing.T) {
	proxy := useProxy(t)
	for _, scheme := range []string{"http", "https"} {
		to, err := parseTarget("generic+" + scheme + "://198.51.100.9/alert/tokentoken")
		if err != nil {
			t.Fatal(err)
		}
		_, err = to.sendMessage(t.Context(), testMessage)
		checkRedacted(t, err, "Forbidden")
		checkRedacted(t, err, "(through the proxy "+proxy+"); if the target needs no proxy, add its name to NO_PROXY")
	}
}

// TestHooksKeepTheProxy: they may call a public API.
func TestHooksKeepTheProxy(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://proxy.example:3128")
	s := newScripts(t)
	_, stop := s.hooks(Programs{OnStop: []string{s.script("stop", `echo "$HTTPS_PROXY" >"$dir/proxy"`)}})
	stop()
	if got := s.read("proxy"); got != "http://proxy.example:3128\n" {
		t.Errorf("the hook got the proxy %q", got)
	}
}
