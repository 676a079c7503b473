package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
)

// acme is the provider of an invented cloud. Its API answers the number of the box that has an address.
type acme struct{ *cloudhttp.Cloud }

// acmeMain is buoy with that cloud and with zenith. What it does here is all that a new cloud needs besides its provider.
func acmeMain() {
	clouds.All = append(clouds.All, clouds.Cloud{
		Name: "acme", Title: "Acme", Noun: "box", IDKey: "box_id",
		APIURL: "https://api.acme.example/", ReadsPerSecond: 50, TokenFile: "acme-token", Rights: "for addresses",
		MetadataURL: "http://169.254.169.254/", IDPath: "box", MaxPerInstance: 1, Programs: []string{"acmectl"},
	})
	wiring.Clouds["acme"] = func(o cloudhttp.Options) (assigner.Provider, error) {
		c, err := cloudhttp.New(o, clouds.Of("acme"))
		if err != nil {
			return nil, err
		}
		c.Identify = func(ctx context.Context) (string, error) {
			_, id, err := c.Metadata.Get(ctx, c.Kind.IDPath)
			return string(id), err
		}
		return acme{c}, nil
	}
	addZenith()
	main()
}

func (p acme) Holder(ctx context.Context, ip netip.Addr) (assigner.Holding, error) {
	box, err := p.call(ctx, http.MethodGet, ip, "")
	return assigner.Holding{Instance: box}, err
}

func (p acme) Claim(ctx context.Context, ip netip.Addr, instance string, check func() error) (string, error) {
	return p.WriteClaim(ctx, ip, instance, check, func(ctx context.Context) (string, error) {
		_, err := p.call(ctx, http.MethodPost, ip, instance)
		return "", err
	})
}

func (acme) Pending(context.Context, netip.Addr, string) (bool, error) { return false, nil }

// LocalAddr makes packets arrive at the address of the test's service.
func (acme) LocalAddr(context.Context, netip.Addr) (local netip.Addr, anchor bool, err error) {
	return netip.MustParseAddr("127.0.0.1"), false, nil
}

func (p acme) call(ctx context.Context, method string, ip netip.Addr, body string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, p.API.JoinPath(ip.String()).String(), strings.NewReader(body))
	if err != nil {
		return "", err
	}
	resp, err := p.Client.Do(req)
	if err != nil {
		return "", cloudhttp.NewUnansweredError(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		refused, _ := cloudhttp.NewRefusalError(resp, ip.String(), "", "", "")
		return "", refused
	}
	box, err := io.ReadAll(resp.Body)
	return string(box), err
}

// cmdAcme starts the cloud with two boxes: acme. 102 has all addresses. $ACME is the URL of its API and of the metadata
// service of 101. The token is in the file acme-token.
func cmdAcme(ts *testscript.TestScript, _ bool, _ []string) {
	var holder atomic.Value
	holder.Store("102")
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.URL.Path == "/box":
			fmt.Fprint(w, 101)
		case r.Method != http.MethodHead && r.Header.Get("Authorization") != "Bearer acme-secret":
			w.WriteHeader(http.StatusUnauthorized)
		case r.Method == http.MethodPost:
			holder.Store(string(body))
		default:
			fmt.Fprint(w, holder.Load())
		}
	}))
	ts.Defer(s.Close)
	ts.Setenv("ACME", s.URL)
	ts.Check(os.WriteFile(ts.MkAbs("acme-token"), []byte("acme-secret\n"), 0o600))
}
