package hostcheck

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/testutil"
)

// TestCertificatesWithoutAnAnswer: an inspection that has run out of time has not found that there is no certificate.
func TestCertificatesWithoutAnAnswer(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "www.example.com"), -1)
	c := serve(t, dir, "operator", "ssl crt DIR")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := InspectCertificates(ctx, c, nil); got.State != fsm.CertificateUnchecked {
		t.Errorf("%+v", got)
	}
}

// TestCertificatesWithoutAHandshake: if buoy cannot connect as a client does, HAProxy's list decides, provided that clients use the port.
func TestCertificatesWithoutAHandshake(t *testing.T) {
	for days, want := range map[int]fsm.CertificateState{-1: fsm.CertificateExpired, 1: fsm.CertificateValid} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "www.example.com"), days)
		c := serve(t, dir, "operator", "accept-proxy ssl crt DIR")
		if got := InspectCertificates(t.Context(), c, nil); got.State == fsm.CertificateExpired {
			t.Errorf("%d days, and clients use only port 80: %+v", days, got)
		}
		c.Ports = []uint16{httpsPort}
		if got := InspectCertificates(t.Context(), c, nil); got.State != want || (got.Fault != nil) != (days < 0) {
			t.Errorf("%d days: %+v", days, got)
		}
	}
}

// TestCertificatesWithoutMetadata: if the metadata service does not say where clients arrive, the private address is asked.
func TestCertificatesWithoutMetadata(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "www.example.com"), -1)
	c := serve(t, dir, "operator", "ssl crt DIR")
	cloud := httptest.NewServer(http.NotFoundHandler())
	defer cloud.Close()
	c.Provider = config.Provider{Kind: "digitalocean", Cloud: &config.Cloud{APIURL: cloud.URL, MetadataURL: cloud.URL}}
	c.Node.Advertise = netip.AddrPortFrom(c.FloatingIPs[0], config.DefaultPort)
	if got := InspectCertificates(t.Context(), c, nil); got.State != fsm.CertificateExpired {
		t.Errorf("%+v", got)
	}
}

// TestListOfExpiredAndValidCertificates: a valid certificate next to an expired one counts only if a connection shows that clients
// get it. Otherwise each standby would seem better than a holder with the same files, and the address would keep moving.
func TestListOfExpiredAndValidCertificates(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "expired.example.com"), -1)
	write(t, filepath.Join(dir, "valid.example.com"), 60)
	for words, want := range map[string]fsm.CertificateState{
		"accept-proxy ssl crt DIR/expired.example.com\nfrontend stats\n bind OTHER ssl crt DIR/valid.example.com": fsm.CertificateDoubtful,
		"ssl crt DIR/valid.example.com\nfrontend stats\n bind OTHER ssl crt DIR/expired.example.com":              fsm.CertificateValid,
	} {
		c := serve(t, dir, "operator", strings.Replace(words, "OTHER", testutil.FreePort(t).String(), 1))
		c.Ports = []uint16{httpsPort}
		if got := InspectCertificates(t.Context(), c, nil); got.State != want || (got.Fault == nil) != (want == fsm.CertificateValid) {
			t.Errorf("%s: %+v, want the state %q", words, got, want)
		}
	}
}

// TestStateOfCertificates: the certificates count as expired only if buoy has seen all that clients can get.
func TestStateOfCertificates(t *testing.T) {
	testutil.Slow(t)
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

// TestSlowListOfCertificates: the names in the files take the place of the list, until the next lap.
func TestSlowListOfCertificates(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "a.example.com"), 60)
	write(t, filepath.Join(dir, "b.example.com"), -1)
	c := serve(t, dir, "operator", "ssl crt DIR")
	defer func(former time.Duration) { listTimeout = former }(listTimeout)
	var scan CertificateScan

	listTimeout = 0
	scan.Inspect(t.Context(), c, nil, 0) // This begins a lap, without time for a handshake.
	listTimeout = time.Hour
	got := scan.Inspect(t.Context(), c, nil, time.Hour)
	if !scan.isListSlow || got.IsUnfinished || got.State != fsm.CertificateValid || got.Expired != 1 {
		t.Errorf("without the list: %+v", got)
	}
	if got := scan.Inspect(t.Context(), c, nil, time.Hour); scan.isListSlow || got.Expired != 1 {
		t.Errorf("in the next lap: %+v", got)
	}
}

// TestSlowListIsNoHang: the time for the list may end in any part of a query.
func TestSlowListIsNoHang(t *testing.T) {
	dir := t.TempDir()
	for i := range 200 {
		write(t, filepath.Join(dir, fmt.Sprintf("s%d.example.com", i)), 60)
	}
	c := serve(t, dir, "operator", "ssl crt DIR")
	defer func(former time.Duration) { listTimeout = former }(listTimeout)
	for i := range 100 {
		listTimeout = time.Millisecond + time.Duration(i)*23*time.Microsecond
		plan := &scanPlan{config: c}
		if plan.queryHAProxies(t.Context()); !plan.isComplete {
			t.Fatalf("with %v for the list, HAProxy seems to hang", listTimeout)
		}
	}
}
