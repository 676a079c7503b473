//go:build full

package hostcheck

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// TestCertificatesOfSites: each site may have a certificate of its own, and those of closed sites stay in their folder.
func TestCertificatesOfSites(t *testing.T) {
	const expired = "the certificate of shop.example.com on port PORT expired on YESTERDAY"
	for _, test := range []struct {
		name, words string
		files       map[string]int // days until the end of each certificate
		found       string         // after the file that names the site
		checked     string         // if only a health check names shop.example.com
	}{
		{"one of two sites", "crt DIR", map[string]int{"a.example.com": 60, "shop.example.com": -1}, expired, expired},
		{"a closed site", "crt DIR", map[string]int{"a.example.com": -300, "shop.example.com": 60}, "", ""},
		{"strict-sni", "strict-sni crt DIR/shop.example.com", map[string]int{"shop.example.com": -1}, expired, expired},
		{
			"the only one, long ago", "strict-sni crt DIR/shop.example.com",
			map[string]int{"shop.example.com": -300},
			strings.Replace(expired, "YESTERDAY", "LONG AGO", 1), strings.Replace(expired, "YESTERDAY", "LONG AGO", 1),
		},
		{
			"another name", "strict-sni crt DIR/a.example.com",
			map[string]int{"a.example.com": 60},
			"", "port PORT refuses clients of shop.example.com: it has no certificate with this name",
		},
		{
			"a wildcard", "strict-sni crt DIR",
			map[string]int{"a.example.com": 60, "*.example.com": -1},
			strings.Replace(expired, "shop", "*", 1), expired,
		},
		{"its name only in the subject", "crt DIR", map[string]int{"a.example.com": 60, "shop.example.com.pem": -1}, expired, expired},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "my certificates")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			for file, days := range test.files {
				write(t, filepath.Join(dir, file), days)
			}
			want := func(err error, fact string) {
				t.Helper()
				day := func(days int) string { return time.Now().UTC().AddDate(0, 0, days).Format(time.DateOnly) }
				fact = strings.NewReplacer("PORT", fmt.Sprint(httpsPort), "YESTERDAY", day(-1), "LONG AGO", day(-300)).Replace(fact)
				if (err == nil) != (fact == "") || (err != nil && !strings.Contains(err.Error(), fact+"; ")) {
					t.Errorf("found %v\nwant  %q", err, fact)
				}
			}
			c := serve(t, dir, "operator", "ssl "+test.words)
			want(InspectCertificates(t.Context(), c, none).Fault, test.found)
			c = serve(t, dir, "user", "ssl "+test.words)
			want(InspectCertificates(t.Context(), c, FindSiteNames(t.Context(), c, true)).Fault, test.found)
			want(InspectCertificates(t.Context(), c, nil).Fault, test.found)
			c.Checks = append(c.Checks, config.Check{HTTP: &config.HTTPCheck{Request: config.Request{ServerName: "shop.example.com"}}})
			want(InspectCertificates(t.Context(), c, none).Fault, test.checked)
		})
	}
}
