package haproxycfg

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
)

// newPrivateHost returns a machine whose clients arrive at its private address, as at AWS.
func newPrivateHost(private netip.Addr) Host {
	h := host
	h.Private, h.LocalAddrs = private, []netip.Addr{private}
	return h
}

// TestClientsAtPrivateAddress: whichever address the site is bound to, setup's lines leave exactly one bind for the clients,
// and the lines for the bridge. Statistics at the private address get no lines.
func TestClientsAtPrivateAddress(t *testing.T) {
	t.Parallel()
	const stats = "listen stats\n  bind 10.114.0.2:8404\n  stats enable\n"
	h, balancers := newPrivateHost(host.Private), privateAddresses(2, 3)
	for _, address := range []string{":80", "10.114.0.2:80", "203.0.113.10:80", "203.0.113.10:80 transparent"} {
		first := configured(strings.Replace(wwwFrontend, ":80", address, 1) + appBackend + stats).Propose(h)
		second := configured(first.renderFile()).ProposeBridge(h, balancers)
		text := second.renderFile()
		if binds := parseFile(text, nil).findBinds(h.Private, 80); len(binds) != 1 || first.ManualReason+second.ManualReason != "" {
			t.Errorf("bind %s: %d binds for the clients; %s%s\n%s", address, len(binds), first.ManualReason, second.ManualReason, text)
		}
		if !strings.Contains(text, signedLine(2, 3)+signedLine(3, 2)) || !strings.HasSuffix(text, stats) {
			t.Errorf("bind %s: want the bridge's lines for the site only:\n%s", address, text)
		}
		again := configured(text).ProposeBridge(h, balancers)
		if len(again.Added)+len(configured(text).Propose(h).Added) > 0 || !reflect.DeepEqual(again.Bridge, BridgeState{Begun: true}) {
			t.Errorf("bind %s: a second run finds %+v in\n%s", address, again.Bridge, text)
		}
	}
}

// TestRulesForPrivateClients: a rule against a private network misses relayed clients only where such clients are relayed.
func TestRulesForPrivateClients(t *testing.T) {
	t.Parallel()
	r := configured(wwwFrontend + "  tcp-request connection reject if { src 10.9.0.0/16 }\n" + appBackend)
	if p := r.ProposeBridge(newPrivateHost(host.Private), others); len(p.Rules) != 1 {
		t.Errorf("clients at the private address: %q, want a correction", p.Corrections())
	}
	if p := r.ProposeBridge(host, others); len(p.Rules) != 0 {
		t.Errorf("clients at an anchor address: %q, want no correction", p.Corrections())
	}
}

// TestAcceptsProxyAt: only the bind that gets the connection counts, and no rule does.
func TestAcceptsProxyAt(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]bool{
		"bind :80 accept-proxy":                           true,
		"bind :80\nbind 10.114.0.2:80 accept-proxy":       true,
		"bind :80 accept-proxy\nbind 10.114.0.2:80":       false,
		"bind :81 accept-proxy":                           false,
		"bind :80\n" + expectIf + "{ src 10.114.0.0/24 }": false,
	} {
		if got := configured("frontend www\n" + lines + "\n").AcceptsProxyAt(netip.AddrPortFrom(host.Private, 80)); got != want {
			t.Errorf("%q: %v, want %v", lines, got, want)
		}
	}
}
