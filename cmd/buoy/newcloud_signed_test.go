package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/assigner/clouds"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
)

// zenith is the provider of a second invented cloud, which has IDs that are text, and no tokens. Each request is a POST that is
// signed with a key from the metadata service.
type zenith struct{ *cloudhttp.Cloud }

// addZenith does all that this cloud needs besides its provider.
func addZenith() {
	clouds.All = append(clouds.All, clouds.Cloud{
		Name: "zenith", Title: "Zenith", Noun: "unit", IDKey: "unit_id", IDPattern: regexp.MustCompile(`^unit-[a-z]+$`),
		APIURL: "https://api.zenith.example/", ReadsPerSecond: 50,
		MetadataURL: "http://169.254.169.254/", IDPath: "unit", Programs: []string{"zenithctl"},
		Advice: clouds.Advice{AttachPolicy: "paste it into the unit's badge", ReachAPI: "open a tunnel"},
	})
	wiring.Clouds["zenith"] = func(o cloudhttp.Options) (assigner.Provider, error) {
		c, err := cloudhttp.New(o, clouds.Of("zenith"))
		if err != nil {
			return nil, err
		}
		c.Identify = func(ctx context.Context) (string, error) {
			_, id, err := c.Metadata.Get(ctx, c.Kind.IDPath)
			return string(id), err
		}
		return zenith{c}, nil
	}
}

func (p zenith) Holder(ctx context.Context, _ netip.Addr) (assigner.Holding, error) {
	unit, err := p.call(cloudhttp.MarkAsRead(ctx), "show")
	return assigner.Holding{Instance: unit}, err
}

func (p zenith) Claim(ctx context.Context, ip netip.Addr, instance string, check func() error) (string, error) {
	return p.WriteClaim(ctx, ip, instance, check, func(ctx context.Context) (string, error) {
		_, err := p.call(ctx, "move "+instance)
		return "", err
	})
}

func (zenith) Pending(context.Context, netip.Addr, string) (bool, error) { return false, nil }

func (p zenith) SelfTest(ctx context.Context, _ netip.Addr) error {
	_, err := p.call(cloudhttp.MarkAsRead(ctx), "try")
	return err
}

func (zenith) Policy(_ context.Context, ips []netip.Addr) string {
	return fmt.Sprint("allow move ", ips)
}

func (p zenith) call(ctx context.Context, order string) (string, error) {
	_, key, err := p.Metadata.Get(ctx, "key")
	if err != nil {
		return "", err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, p.API.String(), strings.NewReader(order))
	if err != nil {
		return "", err
	}
	req.Header.Set("Authorization", signOrder(string(key), order))
	resp, err := p.Client.Do(req)
	if err != nil {
		return "", cloudhttp.NewUnansweredError(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", assigner.Errorf(assigner.Own, "the badge forbids it%.0w", assigner.ErrNoRights)
	}
	unit, err := io.ReadAll(resp.Body)
	return string(unit), err
}

func signOrder(key, order string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(key+order))) }

// cmdZenith starts the cloud with two units: zenith. unit-b has all addresses. $ZENITH is the URL of its API and of the metadata
// service of unit-a, which may only read until the file badge exists.
func cmdZenith(ts *testscript.TestScript, _ bool, _ []string) {
	const key = "zenith-key"
	badge := ts.MkAbs("badge")
	var holder atomic.Value
	holder.Store("unit-b")
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		order, _ := io.ReadAll(r.Body)
		_, noBadge := os.Stat(badge)
		switch target, isMove := strings.CutPrefix(string(order), "move "); {
		case r.URL.Path == "/unit":
			fmt.Fprint(w, "unit-a")
		case r.URL.Path == "/key":
			fmt.Fprint(w, key)
		case r.Header.Get("Authorization") != signOrder(key, string(order)), string(order) != "show" && noBadge != nil:
			w.WriteHeader(http.StatusForbidden)
		case isMove:
			holder.Store(target)
		default:
			fmt.Fprint(w, holder.Load())
		}
	}))
	ts.Defer(s.Close)
	ts.Setenv("ZENITH", s.URL)
}
