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
