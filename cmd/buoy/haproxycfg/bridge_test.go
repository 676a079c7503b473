package haproxycfg

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
)

const (
	wwwFrontend = "frontend www\n  mode http\n  bind :80\n"
	appBackend  = "  default_backend app\nbackend app\n  server a 10.114.0.9:80\n"
	expectIf    = "  tcp-request connection expect-proxy layer4 if "
)

// signedLine returns setup's line for connections from the machines with these last bytes to the machine to.
func signedLine(to int, from ...int) string {
	sources := ""
	for _, n := range from {
		sources += fmt.Sprintf("10.114.0.%d ", n)
	}
	return fmt.Sprintf("%s{ src %s} { dst 10.114.0.%d } %s\n", expectIf, sources, to, signature)
}

// privateAddresses returns the addresses with these last bytes.
func privateAddresses(last ...byte) (all []netip.Addr) {
	for _, n := range last {
		all = append(all, netip.AddrFrom4([4]byte{10, 114, 0, n}))
	}
	return all
}

// TestProposeBridge: the lines come before other tcp-request lines, and only those of setup are replaced. The state says what
// is wrong on this machine, 10.114.0.2.
func TestProposeBridge(t *testing.T) {
	t.Parallel()
	const (
		frontend, rest, expect = wwwFrontend, appBackend, expectIf

		reject  = "  tcp-request connection reject if { src 192.0.2.1 }\n"
		stats   = "listen stats\n  bind :8404\n"
		private = "  stats enable\nlisten metrics\n  bind 10.114.0.2:9101\n  stats enable\nlisten local\n  bind localhost:9102\n  stats enable\n"
		tls     = "frontend www\n  bind 10.17.0.5:443 ssl crt /etc/site.pem\n"
	)
	own := signedLine(2, 3, 4)
	ours := own + signedLine(3, 2, 4) + signedLine(4, 2, 3)
	four := signedLine(2, 3, 4, 5) + signedLine(3, 2, 4, 5) + signedLine(4, 2, 3, 5) + signedLine(5, 2, 3, 4)
	works, lacks := BridgeState{Begun: true}, BridgeState{Begun: true, LacksHeader: true}
	for name, test := range map[string]struct {
		old, want string
		state     BridgeState
	}{
		"first time":               {frontend + reject + rest, frontend + ours + reject + rest, BridgeState{LacksHeader: true}},
		"there already":            {frontend + ours + rest, "", works},
		"in another order":         {frontend + signedLine(4, 3, 2) + own + signedLine(3, 2, 4) + rest, "", works},
		"only this machine's":      {frontend + own + reject + rest, frontend + ours + reject + rest, works},
		"only another machine's":   {frontend + signedLine(4, 2, 3) + rest, frontend + signedLine(4, 2, 3) + own + signedLine(3, 2, 4) + rest, lacks},
		"a new balancer":           {frontend + reject + signedLine(2, 3) + signedLine(3, 2) + rest, frontend + reject + ours + rest, lacks},
		"a balancer that left":     {frontend + four + rest, frontend + ours + rest, BridgeState{Begun: true, Strangers: privateAddresses(5)}},
		"by hand":                  {frontend + expect + "{ src 10.114.0.2 10.114.0.3 10.114.0.4 } { dst 10.114.0.0/24 }\n" + rest, "", works},
		"by hand, a network":       {frontend + expect + "{ src 10.114.0.0/24 }\n" + rest, "", works},
		"by hand, an acl":          {frontend + "  acl lb src 10.114.0.3\n  acl lb src 10.114.0.4\n" + expect + "lb\n" + rest, "", works},
		"by hand, for one":         {frontend + expect + "{ src 10.114.0.3 }\n" + rest, frontend + ours + expect + "{ src 10.114.0.3 }\n" + rest, lacks},
		"by hand, for a neighbour": {frontend + expect + "{ src 10.114.0.0/24 } { dst 10.114.0.3 }\n" + rest, frontend + ours + expect + "{ src 10.114.0.0/24 } { dst 10.114.0.3 }\n" + rest, lacks},
		"by hand, in a file":       {frontend + expect + "{ src -f lbs }\n" + rest, frontend + ours + expect + "{ src -f lbs }\n" + rest, works},
		"an anchor address":        {tls + rest, tls + "  bind 10.114.0.2:443 ssl crt /etc/site.pem transparent\n" + ours + rest, BridgeState{LacksBind: true, LacksHeader: true}},
		"statistics":               {frontend + rest + stats + private, frontend + ours + rest + stats + ours + private, BridgeState{LacksHeader: true}},
	} {
		balancers := privateAddresses(4, 2, 3)
		p := configured(test.old).ProposeBridge(host, balancers)
		test.state.MisjudgesClients = strings.Contains(test.old, reject)
		if got, want := p.renderFile(), cmp.Or(test.want, test.old); got != want || p.ManualReason != "" || !reflect.DeepEqual(p.Bridge, test.state) {
			t.Errorf("%s: %+v, got\n%s\nwant\n%s\n%s", name, p.Bridge, got, want, p.ManualReason)
		}
		if again := configured(p.renderFile()).ProposeBridge(host, balancers); len(again.Added) > 0 {
			t.Errorf("%s: a second run changes it again:\n%v", name, again)
		}
	}
}

// TestBridgeLinesCanBeCopied: the file that setup writes on one balancer needs no change on the others.
func TestBridgeLinesCanBeCopied(t *testing.T) {
	t.Parallel()
	floating, balancers := netip.MustParseAddr("203.0.113.10"), privateAddresses(2, 3, 4)
	for _, address := range []string{":80", floating.String() + ":80"} {
		first := Host{Private: balancers[0], LocalAddrs: []netip.Addr{floating}}
		p := configured(strings.Replace(wwwFrontend, ":80", address, 1)+appBackend).ProposeBridge(first, balancers)
		for _, private := range balancers {
			there := configured(p.renderFile()).ProposeBridge(Host{Private: private, LocalAddrs: first.LocalAddrs}, balancers)
			if len(there.Added) > 0 || !reflect.DeepEqual(there.Bridge, BridgeState{Begun: true}) {
				t.Errorf("bind %s, on %s: %+v\n%s", address, private, there.Bridge, there)
			}
		}
	}
}

// TestLastBalancer: when the others have left, setup removes its lines, and shows that.
func TestLastBalancer(t *testing.T) {
	t.Parallel()
	p := configured(wwwFrontend+signedLine(2, 3)+signedLine(3, 2)+appBackend).ProposeBridge(host, privateAddresses(2))
	if p.renderFile() != wwwFrontend+appBackend || strings.Count(p.String(), "\n  -    tcp-request") != 2 {
		t.Errorf("%s\n%s", p.renderFile(), p)
	}
}
