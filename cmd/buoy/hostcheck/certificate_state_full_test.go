//go:build full

package hostcheck

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestStateOfCertificates: the certificates count as expired only if buoy has seen all that clients can get.
func TestStateOfCertificates(t *testing.T) {
	const valid, expired, doubtful = fsm.CertificateValid, fsm.CertificateExpired, fsm.CertificateDoubtful
	for _, test := range []struct {
		name, words string
		files       map[string]int // days until the end of each certificate
		// The states with a stats socket at level operator, at level user, and at level user if the files do not name their sites.
		listed, named, unnamed fsm.CertificateState
	}{
		{"plain HTTP", "", nil, "", "", ""},
		{"valid", "ssl crt DIR", map[string]int{"www.example.com": 60}, valid, valid, valid},
		{"due for renewal", "ssl crt DIR", map[string]int{"www.example.com": 1}, valid, valid, valid},
		{"expired", "ssl crt DIR/www.example.com", map[string]int{"www.example.com": -1}, expired, expired, expired},
		{"expired long ago", "ssl crt DIR", map[string]int{"www.example.com": -300}, expired, expired, expired},
		{"both expired", "ssl crt DIR", map[string]int{"a.example.com": -300, "www.example.com": -1}, expired, expired, doubtful},
		{"a retired default", "ssl crt DIR", map[string]int{"a.example.com": -1, "www.example.com": 60}, valid, valid, doubtful},
		{"a retired site", "ssl crt DIR", map[string]int{"www.example.com": 60, "z.example.com": -1}, valid, valid, valid},
		{
			"a valid one only on another port", "ssl crt DIR/www.example.com\nfrontend stats\n bind OTHER ssl crt DIR/stats.example.com",
			map[string]int{"www.example.com": -1, "stats.example.com": 60},
			expired, doubtful, doubtful,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			for file, days := range test.files {
				write(t, filepath.Join(dir, file), days)
			}
			start := func(level string) *config.Config {
				return serve(t, dir, level, strings.ReplaceAll(test.words, "OTHER", testutil.FreePort(t).String()))
			}
			want := func(what string, got Certificates, state fsm.CertificateState) {
				t.Helper()
				if got.State != state || got.ValidUntil.After(time.Now()) != (state == valid) || (state == expired && got.Fault == nil) {
					t.Errorf("%s: %+v, want the state %q", what, got, state)
				}
			}
			want("listed", InspectCertificates(t.Context(), start("operator"), nil), test.listed)
			c := start("user")
			want("named", InspectCertificates(t.Context(), c, nil), test.named)
			want("unnamed", InspectCertificates(t.Context(), c, none), test.unnamed)
		})
	}
}
