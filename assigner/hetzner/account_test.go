package hetzner

import (
	"errors"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
)

func TestDescribe(t *testing.T) {
	first, second := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("192.168.0.2")
	for _, private := range [][]netip.Addr{nil, {first}, {first, second}} {
		project := newProject(t)
		project.AddServer(lb1, private...)
		project.PlaceServer(lb1, "web-1", "ash")
		got, err := project.provider(t, func(o *Options) { o.TokenFile, o.Token = "", "none" }).Describe(t.Context())
		want := assigner.Place{Instance: "101", Name: "web-1", Region: "us-east"}
		if len(private) > 0 {
			want.Private = first
		}
		if err != nil || got != want {
			t.Errorf("%v: %+v, %v; want %+v", private, got, err, want)
		}
	}
}

// TestDescribeKnowsItsService: other clouds answer at the same address.
func TestDescribeKnowsItsService(t *testing.T) {
	for _, body := range []string{"", "latest\n", "<html>\n", "i-0123abcd", "0"} {
		_, url := recording(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		p := newProject(t).provider(t, func(o *Options) { o.MetadataURL = url })
		if got, err := p.Describe(t.Context()); err == nil || !strings.Contains(err.Error(), "is not a server's ID") {
			t.Errorf("%q: %+v, %v; want an error that says that this is not a server's ID", body, got, err)
		}
	}
}

// TestPrivateNetworksInYAML: the keys may come in any order, and the values in quotes.
func TestPrivateNetworksInYAML(t *testing.T) {
	for text, want := range map[string]string{
		"- ip: 10.0.0.2\n  alias_ips: [10.0.0.3]\n- ip: 10.1.0.2\n":        "10.0.0.2",
		"- alias_ips: []\r\n  gateway: 10.0.0.1\r\n  ip: \"10.0.0.2\"\r\n": "10.0.0.2",
		"- network: 10.0.0.0/8\n":                                          "invalid IP", "[]\n": "invalid IP", "": "invalid IP", "- ip: soon": "invalid IP",
	} {
		if got := findFirstPrivateIP(text).String(); got != want {
			t.Errorf("%q: %s; want %s", text, got, want)
		}
	}
}

func TestAddresses(t *testing.T) {
	project := newProject(t)
	far, blocked := netip.MustParseAddr("198.51.100.7"), netip.MustParseAddr("203.0.113.9")
	project.AddFloatingIP(netip.PrefixFrom(far, 32), lb2)
	project.PlaceFloatingIP(far, "hil")
	project.PlaceServer(lb1, "lb1", "hel1") // another location, but the same zone
	project.Block(blocked, true)
	if err := project.Steal(ip6, lb1); err != nil {
		t.Fatal(err)
	}
	got, err := project.provider(t).Addresses(t.Context())
	const zone = "eu-central"
	want := []assigner.Address{
		{IP: far, Holder: "102", Region: "us-west"},
		{IP: blocked, Region: zone, Here: true, Blocked: true},
		{IP: ip, Region: zone, Here: true},
		{IP: netip.MustParseAddr("2001:db8:0:1::1"), Holder: "101", Region: zone, Here: true},
		{IP: netip.MustParseAddr("2001:db8:0:2::1"), Region: zone, Here: true},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if n := len(project.Writes()); n != 0 {
		t.Errorf("the list made %d changes", n)
	}
}

func TestAddressesOnSeveralPages(t *testing.T) {
	project := newProject(t)
	before := 4
	for i := range 2 * pageSize {
		project.AddFloatingIP(netip.PrefixFrom(netip.AddrFrom4([4]byte{198, 51, 100, byte(i)}), 32), 0)
	}
	got, err := project.provider(t).Addresses(t.Context())
	if err != nil || len(got) != before+2*pageSize || !slices.Equal(slices.Compact(slices.Clone(got)), got) {
		t.Errorf("%d addresses, %v; want %d", len(got), err, before+2*pageSize)
	}
}

// TestAddressesNeedAToken: a refused token, one of another project, and no answer are three faults.
func TestAddressesNeedAToken(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*project, *Options)
		status int
	}{
		"deleted":         {func(p *project, _ *Options) { p.DeleteToken("secret-of-lb1") }, http.StatusUnauthorized},
		"another project": {func(_ *project, o *Options) { o.Instance = "999" }, http.StatusNotFound},
		"no answer":       {func(_ *project, o *Options) { o.APIURL = "http://127.0.0.1:1" }, 0},
	} {
		project := newProject(t)
		_, err := project.provider(t, func(o *Options) { c.change(project, o) }).Addresses(t.Context())
		var refused *cloudhttp.APIError
		var connect *cloudhttp.ConnectError
		switch {
		case c.status == 0 && !errors.As(err, &connect):
			t.Errorf("%s: %v", name, err)
		case c.status != 0 && (!errors.As(err, &refused) || refused.Status != c.status):
			t.Errorf("%s: %v; want status %d", name, err, c.status)
		}
	}
}
