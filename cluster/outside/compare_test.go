package outside

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/network"
)

// compareOnePort makes the standby test a single port at itself and at the holder once, and returns the outcome.
func compareOnePort(t *testing.T, comparer *Comparer, port uint16) placement.Round {
	return comparer.Compare(t.Context(), holderAddr, netip.Addr{}, []uint16{port})
}

func TestCompareDetectsTheProtocolAndGrades(t *testing.T) {
	secure := &tls.Config{}
	ok, okSecure := serveStatus(nil, 200), serveStatus(secure, 200)
	mutual := serveStatus(&tls.Config{ClientAuth: tls.RequireAnyClientCert}, 200)
	mutual12 := serveStatus(&tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}, 200)
	mail := serveGreeting("220 mail\r\n", func() {})
	tests := []struct {
		name            string
		standby, holder portServer
		want            placement.PortGrades
	}{
		{"both serve", ok, ok, placement.PortGrades{HTTP: true, Standby: 2, Holder: 2}},
		{"a 4xx is an answer", serveStatus(nil, 403), serveStatus(nil, 400), placement.PortGrades{HTTP: true, Standby: 2, Holder: 2}},
		{"the holder has no server", ok, serveStatus(nil, 503), placement.PortGrades{HTTP: true, Standby: 2, Holder: 1}},
		{"an early hint is no answer", serveStatus(nil, 103, 500), serveStatus(nil, 103, 200), placement.PortGrades{HTTP: true, Standby: 1, Holder: 2}},
		{"the holder refuses", ok, nil, placement.PortGrades{HTTP: true, Standby: 2, HolderRefuses: true}},
		{"the standby refuses", nil, ok, placement.PortGrades{Holder: 1}},
		{"TLS", okSecure, serveStatus(secure, 502), placement.PortGrades{HTTP: true, Standby: 2, Holder: 1}},
		{"a client certificate", mutual, mutual, placement.PortGrades{Standby: 2, Holder: 2}},
		{"a client certificate in TLS 1.2", mutual12, mutual12, placement.PortGrades{Standby: 2, Holder: 2}},
		{"accept-proxy", requireProxyHeader(ok), requireProxyHeader(ok), placement.PortGrades{HTTP: true, Standby: 2, Holder: 2}},
		{"accept-proxy and TLS", requireProxyHeader(okSecure), requireProxyHeader(okSecure), placement.PortGrades{HTTP: true, Standby: 2, Holder: 2}},
		{"another protocol", mail, mail, placement.PortGrades{Standby: 1, Holder: 1}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			tt.want.Port = startPort(t, tt.standby, tt.holder)
			got := compareOnePort(t, newTestComparer(), tt.want.Port)
			if got.Ports[0] != tt.want || got.Way != fsm.ProbeFloatingIP || got.Offline {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestCompareTakesADemandForACertificateAsAnAnswer(t *testing.T) {
	mutual := serveStatus(&tls.Config{ClientAuth: tls.RequireAnyClientCert}, 200)
	comparer := newTestComparer()
	setProtocol(comparer, Protocol{TLS: true, HTTP: true})
	if grades := compareOnePort(t, comparer, startPort(t, mutual, mutual)).Ports[0]; grades.Standby != placement.GradeAnswer || grades.Holder != placement.GradeAnswer {
		t.Errorf("got %+v, want two answers", grades)
	}
}

func TestCompareSendsBothTheSameRequest(t *testing.T) {
	for site, want := range map[string]string{"www.example.com": "HEAD / www.example.com www.example.com", "": "HEAD / 127.0.51.2 "} {
		seen := make(chan string, 2)
		serve := serveHandler(&tls.Config{}, func(_ http.ResponseWriter, r *http.Request) {
			seen <- fmt.Sprint(r.Method, " ", r.URL, " ", r.Host, " ", r.TLS.ServerName)
		})
		comparer := newTestComparer()
		comparer.options.Sites = func() ([]string, bool) { return []string{site}, true }
		compareOnePort(t, comparer, startPort(t, serve, serve))
		if len(seen) != 2 {
			t.Fatalf("%d requests have arrived, want 2", len(seen))
		}
		if a, b := <-seen, <-seen; a != want || b != want {
			t.Errorf("got %q and %q, want %q", a, b, want)
		}
	}
	if got := (request{ip: netip.MustParseAddr("2001:db8::1")}).formatHost(); got != "[2001:db8::1]" {
		t.Errorf("the host of an IPv6 address is %s", got)
	}
}

// TestChooseSiteFindsTheNameThatAServerAnswers uses a balancer that denies requests for the bare IP address, redirects the first
// host name, serves the second and fails on the third. ChooseSite must pick the second name.
func TestChooseSiteFindsTheNameThatAServerAnswers(t *testing.T) {
	statuses := map[string]int{"a.example.com": http.StatusFound, "b.example.com": http.StatusOK, "c.example.com": http.StatusBadGateway}
	serve := serveHandler(nil, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(cmp.Or(statuses[r.Host], http.StatusForbidden))
	})
	comparer, ports := newTestComparer(), []uint16{startPort(t, serve, serve)}
	comparer.options.Sites = func() ([]string, bool) { return slices.Sorted(maps.Keys(statuses)), false }
	comparer.ChooseSite(t.Context(), holderAddr, ports)
	if site, unanswered := comparer.currentSite(), comparer.CountUnanswered(t.Context(), holderAddr, ports); site != "b.example.com" || unanswered != 1 {
		t.Errorf("the site is %q, and %d requests are unanswered", site, unanswered)
	}
}

func TestCompareEndsRequestsWithoutAnAnswer(t *testing.T) {
	for name, lower := range map[string]func(*compareTimeouts){
		"holder":  func(timeouts *compareTimeouts) { timeouts.holderMargin = 20 * time.Millisecond },
		"standby": func(timeouts *compareTimeouts) { timeouts.local = 20 * time.Millisecond },
	} {
		comparer := newTestComparer()
		setProtocol(comparer, Protocol{HTTP: true})
		lower(&comparer.timeouts)
		servers := map[string]portServer{"holder": serveStatus(nil, 200), "standby": serveStatus(nil, 200)}
		servers[name] = serveNothing
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		grades := comparer.Compare(ctx, holderAddr, netip.Addr{}, []uint16{startPort(t, servers["standby"], servers["holder"])}).Ports[0]
		if ctx.Err() != nil || (grades.Holder == placement.GradeAnswer) != (name == "standby") || (grades.Standby == placement.GradeAnswer) != (name == "holder") {
			t.Errorf("the %s hangs: got %+v, and the context has the error %v", name, grades, ctx.Err())
		}
		cancel()
	}
}

func TestDetectorRemembersAPortWithoutHTTP(t *testing.T) {
	var accepted atomic.Int32
	endpoint := netip.AddrPortFrom(standbyAddr, startPort(t, serveGreeting("J\x00\x00\x00\n8.0", func() { accepted.Add(1) }), nil))
	detector := protocolDetector{timeout: time.Minute}
	detector.findProtocol(t.Context(), endpoint, "")
	stored, _ := detector.results.Load(endpoint)
	old := stored.(detectedProtocol)
	old.detectedAt = old.detectedAt.Add(-time.Hour)
	detector.results.Store(endpoint, old)
	if proto := detector.findProtocol(t.Context(), endpoint, ""); proto != (Protocol{}) || accepted.Load() != 1 {
		t.Errorf("a server that speaks first: got %+v after %d connections, want no protocol after 1", proto, accepted.Load())
	}

	silent := netip.AddrPortFrom(standbyAddr, startPort(t, serveNothing, nil))
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	// Double the timeout until a result is cached, because a busy machine may not even connect within a short timeout.
	for detector.timeout = 20 * time.Millisecond; ctx.Err() == nil; detector.timeout *= 2 {
		detector.findProtocol(ctx, silent, "")
		if _, known := detector.results.Load(silent); known {
			break
		}
	}
	detector.timeout = time.Minute
	if proto := detector.findProtocol(ctx, silent, ""); proto != (Protocol{}) || ctx.Err() != nil {
		t.Errorf("a silent server: got %+v, and the context has the error %v", proto, ctx.Err())
	}
}

func TestCompareChoosesTheAddresses(t *testing.T) {
	ok, failing := serveStatus(nil, 200), serveStatus(nil, 503)
	port := startPort(t, ok, failing)
	tests := []struct {
		name       string
		ip, public netip.Addr
		anchor     netip.Addr
		loopback   bool
		way        fsm.ProbeKind
		holder     placement.Grade
	}{
		{name: "an anchor address", ip: holderAddr, anchor: standbyAddr, way: fsm.ProbeFloatingIP, holder: 1},
		{name: "the floating IP on lo", ip: standbyAddr, public: holderAddr, way: fsm.ProbePublicAddress, holder: 1},
		{name: "the same without a public address", ip: standbyAddr},
		{name: "members on loopback", ip: holderAddr, public: holderAddr, loopback: true},
	}
	for _, tt := range tests {
		comparer := newTestComparer()
		if tt.anchor.IsValid() {
			comparer.location.Store(&Location{LocalAddrs: map[netip.Addr]netip.Addr{tt.ip: tt.anchor}})
		}
		if tt.loopback {
			comparer.options.Locate = nil
		} else {
			comparer.options.Private = netip.MustParseAddr("127.0.51.3") // Nothing listens there.
		}
		got := comparer.Compare(t.Context(), tt.ip, tt.public, []uint16{port})
		if got.Way != tt.way || got.Ports[0].Holder != tt.holder || got.Ports[0].Standby != placement.GradeAnswer {
			t.Errorf("%s: got %+v", tt.name, got)
		}
	}
}

func TestCompareNoticesThatItIsOffline(t *testing.T) {
	ok := serveStatus(nil, 200)
	dead, alive := startPort(t, ok, nil), startPort(t, ok, ok)
	apiUp, apiDown := netip.AddrPortFrom(holderAddr, alive), netip.AddrPortFrom(holderAddr, dead)
	client := internetAddrFor(holderAddr)
	tests := []struct {
		name     string
		port     uint16
		api      []netip.AddrPort
		replaced bool
		hadRoute bool
		// broken is the destination whose route lookup returns err or, if err is nil, an interface without a carrier.
		broken netip.Addr
		err    error
		want   bool
	}{
		{name: "a dead holder", port: dead, api: []netip.AddrPort{apiDown, apiUp}},
		{name: "neither holder nor API", port: dead, api: []netip.AddrPort{apiDown}, want: true},
		{name: "only the API is down", port: alive, api: []netip.AddrPort{apiDown}},
		{name: "a proxy", port: dead},
		{name: "a VPC endpoint", port: dead, api: []netip.AddrPort{apiDown}, replaced: true},
		{name: "no carrier", port: dead, broken: client, want: true},
		{name: "no route to the holder", port: dead, broken: holderAddr, err: network.ErrNoRoute, want: true},
		{name: "the default route is lost", port: alive, hadRoute: true, broken: client, err: network.ErrNoRoute, want: true},
		{name: "never a default route", port: dead, broken: client, err: network.ErrNoRoute},
		{name: "the kernel does not say", port: dead, hadRoute: true, broken: client, err: errors.ErrUnsupported},
	}
	for _, tt := range tests {
		comparer := newTestComparer()
		comparer.options.PublicReplaced = tt.replaced
		comparer.location.Store(&Location{API: tt.api})
		if tt.hadRoute {
			compareOnePort(t, comparer, alive)
		}
		working := comparer.lookupRoute
		comparer.lookupRoute = func(from, to netip.Addr) (network.Route, error) {
			if to == tt.broken {
				return network.Route{}, tt.err
			}
			return working(from, to)
		}
		if got := compareOnePort(t, comparer, tt.port); got.Offline != tt.want {
			t.Errorf("%s: got %+v", tt.name, got)
		}
	}
}

func TestComparerLocatesOnlyWithTheKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var enabled atomic.Bool
		var calls atomic.Int32
		comparer := newTestComparer()
		comparer.options.Enabled = enabled.Load
		comparer.options.Locate = func(context.Context) Location {
			if calls.Add(1) > 1 {
				return Location{} // Every lookup after the first fails, as in a DNS outage.
			}
			return Location{API: []netip.AddrPort{netip.AddrPortFrom(holderAddr, 443)}}
		}
		go comparer.Run(t.Context())
		time.Sleep(time.Hour)
		if calls.Load() != 0 {
			t.Fatal("the machine was located without the key")
		}
		enabled.Store(true)
		comparer.ConfigChanged()
		time.Sleep(locateInterval)
		if calls.Load() < 2 || len(comparer.location.Load().API) != 1 {
			t.Errorf("after %d calls, the location is %+v", calls.Load(), comparer.location.Load())
		}
	})
}

// TestOwnRequestsGoWhereThePortIsOpen has a site at the second floating IP, with a further bind on loopback.
func TestOwnRequestsGoWhereThePortIsOpen(t *testing.T) {
	first, second, loopback := netip.MustParseAddr("127.0.4.1"), netip.MustParseAddr("127.0.4.2"), netip.MustParseAddr("127.0.4.3")
	var port uint16
	for _, ip := range []netip.Addr{second, loopback} {
		l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, port)))
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		port = netip.MustParseAddrPort(l.Addr().String()).Port()
	}
	for isHolder, want := range map[bool]netip.Addr{true: second, false: loopback} {
		comparer := NewComparer(CompareOptions{
			Private: netip.MustParseAddr("127.0.4.9"), Loopback: []netip.Addr{loopback},
			Locate: func(context.Context) Location {
				return Location{LocalAddrs: map[netip.Addr]netip.Addr{first: first, second: second}}
			},
			Protocol: func(netip.AddrPort) (Protocol, bool) { return Protocol{}, false },
		})
		comparer.lookupRoute = func(_, _ netip.Addr) (network.Route, error) { return network.Route{Local: isHolder}, nil }
		comparer.updateLocation(t.Context())
		if got := comparer.chooseLocalEndpoint(first, port); got.Addr() != want {
			t.Errorf("holder %v: the requests go to %v, want %v", isHolder, got, want)
		}
	}
}
