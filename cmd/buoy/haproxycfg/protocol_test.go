package haproxycfg

import (
	"net/netip"
	"testing"
)

func TestServesHTTPAt(t *testing.T) {
	r := &Running{content: `
defaults
    mode http
frontend web
    bind :80
    bind 10.0.0.5:80 accept-proxy
    bind :::443 v4v6 ssl crt /etc/ssl/site.pem
    bind :8080 proto h2
frontend db
    mode tcp
    bind :3306
`}
	for at, want := range map[string][3]bool{
		"203.0.113.10:80":   {true, false, false},
		"10.0.0.5:80":       {true, false, true},
		"[2001:db8::1]:443": {true, true, false},
		"10.0.0.5:8080":     {},
		"10.0.0.5:3306":     {},
		"10.0.0.5:25":       {},
	} {
		serves, decrypts, acceptsProxy := r.ServesHTTPAt(netip.MustParseAddrPort(at))
		if got := [3]bool{serves, decrypts, acceptsProxy}; got != want {
			t.Errorf("%s: got %v, want %v", at, got, want)
		}
	}
}
