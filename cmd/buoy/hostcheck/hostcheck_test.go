package hostcheck

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

func wantError(t *testing.T, err error, fact, todo string) {
	t.Helper()
	if err == nil {
		t.Errorf("no error, want %q", fact)
		return
	}
	if found, remedy := remedy.Split(err); found != fact || remedy != todo || strings.Contains(found, "; ") {
		t.Errorf("found %q, remedy %q\nwant  %q, remedy %q", found, remedy, fact, todo)
	}
}

func TestSpace(t *testing.T) {
	_, err := CheckDiskSpace("/proc") // has none
	wantError(t, err, "/proc: only 0 MiB are free, and buoy needs 64", `make room on that disk, but keep the files of the data directory. Then check: "df -h /proc"`)
}

func TestClock(t *testing.T) {
	var off time.Duration
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(off).UTC().Format(http.TimeFormat))
	}))
	defer api.Close()
	c := &config.Config{Provider: config.Provider{Cloud: &config.Cloud{APIURL: api.URL}}}
	checks := Checks(c)
	clock := checks[len(checks)-1]
	if clock.Code != view.Clock {
		t.Fatal(clock.Code)
	}
	if err := clock.Run(t.Context(), c); err != nil {
		t.Errorf("a clock that is right: %v", err)
	}
	off = -24 * time.Hour
	wantError(t, clock.Run(t.Context(), c), "the clock is 24h0m0s ahead of the API's", `synchronize it: "sudo timedatectl set-ntp true"`)
	api.Close()
	if err := clock.Run(t.Context(), c); err != nil {
		t.Errorf("without an answer: %v", err)
	}
}

func TestNames(t *testing.T) {
	defer func(former *net.Resolver) { net.DefaultResolver = former }(net.DefaultResolver)
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("no DNS in this test")
	}}
	wantError(t, checkDNS(t.Context(), "https://api.example.com/"), "DNS does not resolve api.example.com", `check /etc/resolv.conf, and test it: "getent hosts api.example.com"`)
	if err := checkDNS(t.Context(), "https://127.0.0.1/"); err != nil {
		t.Errorf("an address: %v", err)
	}
}

func TestFindingSaysWhetherACertificateHasExpired(t *testing.T) {
	now := time.Now()
	for left, want := range map[time.Duration]view.Cause{-time.Hour: view.CauseExpired, time.Hour: ""} {
		leaf := &x509.Certificate{NotBefore: now.AddDate(0, -3, 0), NotAfter: now.Add(left)}
		check := Check{view.Certificate, func(context.Context, *config.Config) error {
			return checkExpiry(leaf, "www.example.com", 443, now)
		}}
		if found := check.Findings(t.Context(), &config.Config{}); len(found) != 1 || found[0].Cause != want {
			t.Errorf("with %v left: %+v, want the cause %q", left, found, want)
		}
	}
}
