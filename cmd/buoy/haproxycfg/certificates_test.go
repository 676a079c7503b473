package haproxycfg

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

func TestSites(t *testing.T) {
	t.Parallel()
	dir := write(t, map[string]string{
		"base/live/www.example.com/fullchain.pem": "", "base/some/shop.example.com.pem": "",
		"list": "wiki.example.com.pem [alpn h2]\n# no.example.com\n",
	})
	path := filepath.Join(dir, "haproxy.cfg")
	r := &Running{Path: path, checkArgs: []string{"-C", dir}, content: strings.ReplaceAll(`global
  crt-base DIR/base
frontend www
  bind :443 ssl crt live/www.example.com/fullchain.pem crt some crt-list DIR/list
  acl blog hdr(host) -i blog.example.com # no.example.com
  acl page path /no.example.com
`, "DIR", dir)}
	want := map[string]string{
		"blog.example.com": path, "www.example.com": dir + "/base/live/www.example.com/fullchain.pem",
		"shop.example.com": dir + "/base/some/shop.example.com.pem", "wiki.example.com": dir + "/base/wiki.example.com.pem",
	}
	if got := r.FindSiteNames(false); !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// TestSitesOfNewerKeywords: default-crt and crt-store are from HAProxy 3.0, and ssl-f-use from 3.2.
func TestSitesOfNewerKeywords(t *testing.T) {
	t.Parallel()
	dir := write(t, map[string]string{"list": "@web/listed [alpn h2]\n"})
	r := &Running{checkArgs: []string{"-C", dir}, env: []string{"STORE=/store"}, content: `global
  crt-base /base
global
  maxconn 100
crt-store
  load crt "a.example.com.crt" key "a.key" alias "a"
crt-store
  crt-base /other
  load crt b.example.com.crt
crt-store web
  crt-base "${STORE}"
  load crt c.example.com.pem.rsa
  load alias d.example.com crt 4.pem
  load crt /abs/e.example.com.pem
  load crt f.example.com.pem alias listed
  load crt g.example.com.pem alias g
  load crt unused.example.com.pem
frontend www
  bind :443 ssl crt "@/a" crt b.example.com.crt default-crt @web/c.example.com.pem.rsa crt @web/d.example.com
  bind :444 ssl crt @web/abs/e.example.com.pem crt-list list default-crt h.example.com.pem
frontend new
  bind :445 ssl
  ssl-f-use crt "@web/g" ssl-min-ver TLSv1.2
  ssl-f-use crt i.example.com.crt key i.key
`}
	want := map[string]string{
		"a.example.com": "/base/a.example.com.crt", "b.example.com": "/other/b.example.com.crt",
		"c.example.com": "/store/c.example.com.pem.rsa", "d.example.com": "/store/4.pem",
		"e.example.com": "/abs/e.example.com.pem", "f.example.com": "/store/f.example.com.pem",
		"g.example.com": "/store/g.example.com.pem", "h.example.com": "/base/h.example.com.pem",
		"i.example.com": "/base/i.example.com.crt",
	}
	if got := r.FindSiteNames(false); !maps.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

// TestCountCertificates: the count is 0 if there may be certificates that this process cannot find.
func TestCountCertificates(t *testing.T) {
	t.Parallel()
	dir := write(t, map[string]string{
		"one": "", "certs/a.pem": "", "certs/a.pem.key": "", "certs/a.pem.ocsp": "", "certs/b.crt": "", "list": "one\nprivate/c.pem\n",
	})
	for words, want := range map[string]int{
		"crt one":                           1,
		"crt one\n bind :444 ssl crt one":   1,
		"crt certs/":                        2,
		"crt certs/b.crt crt certs":         2,
		"crt-list list":                     2,
		"crt private/c.pem":                 1,
		"crt one crt private/":              0,
		"crt one crt-list private/list.txt": 0,
	} {
		r := &Running{checkArgs: []string{"-C", dir}, content: "frontend www\n bind :443 ssl " + words + "\n"}
		if got := r.CountCertificates(); got != want {
			t.Errorf("%s: got %d, want %d", words, got, want)
		}
	}
}
