package haproxycfg

import (
	"fmt"
	"strings"
	"testing"
)

func TestListMonitorURLs(t *testing.T) {
	t.Parallel()
	const monitor = "monitor-uri /buoy-health"
	site := func(name string, lines ...string) string {
		return "frontend " + name + "\n  " + strings.Join(lines, "\n  ") + "\n  default_backend app\n"
	}
	health := "frontend health\n  bind 127.0.0.1:80\n  " + monitor + "\n"
	private := fmt.Sprintf("bind %s:81", host.Private)
	const reject = "tcp-request connection reject if TRUE"
	const accept = "tcp-request connection accept if { src 127.0.0.0/8 }"
	for name, test := range map[string]struct{ config, want string }{
		"a site":         {site("www", "bind :80", monitor), "http://127.0.0.1:80"},
		"no monitor-uri": {site("www", "bind :80"), ""},
		"another path":   {site("www", "bind :80", "monitor-uri /cdn"), ""},
		"beside another path": {
			site("www", "bind :80", "monitor-uri /cdn") + site("api", "bind :81", monitor), "http://127.0.0.1:81",
		},
		"in the defaults": {
			"defaults\n  mode http\n  " + monitor + "\n" + site("www", "bind :80"), "http://127.0.0.1:80",
		},
		"TLS comes last": {
			site("www", "bind :443 ssl crt a.pem", "bind :81", monitor), "http://127.0.0.1:81 https://127.0.0.1:443",
		},
		"a site comes first":  {health + site("www", "bind :81", monitor), "http://127.0.0.1:81 http://127.0.0.1:80"},
		"mode tcp":            {site("db", "mode tcp", "bind :3306", monitor), ""},
		"the PROXY protocol":  {site("www", "bind :80 accept-proxy", monitor), ""},
		"the private address": {site("www", private, monitor), fmt.Sprintf("http://%s:81", host.Private)},
		"another address":     {site("www", "bind 192.0.2.7:80", monitor), ""},
		"a rule may reject":   {site("www", "bind :80", monitor, reject), ""},
		"an inherited rule":   {"defaults a\n  mode http\n  " + reject + "\n" + site("www", "bind :80", monitor), ""},
		"a harmless inherited rule": {
			"defaults a\n  mode http\n  tcp-request inspect-delay 5s\n" + site("www", "bind :80", monitor),
			"http://127.0.0.1:80",
		},
		"loopback is exempt":  {site("www", "bind :80", monitor, accept, reject), "http://127.0.0.1:80"},
		"only loopback is so": {site("www", private, monitor, accept, reject), ""},
	} {
		urls := strings.Join(configured(common+test.config).ListMonitorURLs(host), " ")
		if got := strings.ReplaceAll(urls, "/buoy-health", ""); got != test.want {
			t.Errorf("%s: got %q, want %q", name, urls, test.want)
		}
	}
}
