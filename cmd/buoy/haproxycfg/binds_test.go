package haproxycfg

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// TestNoPlanRestsOnAGuess has a site whose buoy.yaml lists port 80, and a further bind that may be private.
func TestNoPlanRestsOnAGuess(t *testing.T) {
	t.Parallel()
	member := host
	member.Ports = []uint16{80}
	for _, bind := range []string{"localhost:3306", "db.internal:3306", ":3306 interface eth1", "fd@9", "ip@:3306", "mptcp@:3306", `"${UNSET}"`} {
		r := configured(common + "frontend www\n  bind :80\n  default_backend app\nfrontend db\n  bind " + bind + "\n  default_backend app\n")
		plans := []Plan{r.Propose(member)}
		if !strings.Contains(bind, "interface") { // The bridge relays the port of every wildcard socket, so such a bind needs its lines.
			plans = append(plans, r.ProposeBridge(member, []netip.Addr{netip.MustParseAddr("10.114.0.3")}))
		}
		for _, p := range plans {
			if !slices.Equal(p.Ports, member.Ports) || strings.Contains(p.String(), "frontend db") || p.ManualReason != "" {
				t.Errorf("bind %s: ports %v, left to the operator because of %q, and\n%s", bind, p.Ports, p.ManualReason, p)
			}
		}
	}
}

func TestUnknownBindMayHaveAnyPort(t *testing.T) {
	t.Parallel()
	for bind, isUnknown := range map[string]bool{
		"fd@9": true, "ip@:443": true, "mptcp@:443": true, "sockpair@4": true,
		":80": false, "/run/site.sock": false, "unix@site": false, "abns@site": false, "quic4@:443": false,
	} {
		r := configured(common + "frontend www\n  bind " + bind + "\n  default_backend app\n")
		_, unbound := r.ComparePorts(host, []uint16{443})
		if _, known := r.ListClientPorts(host); known == isUnknown || (len(unbound) == 0) != isUnknown {
			t.Errorf("bind %s: the ports are known: %v; unbound are %v", bind, known, unbound)
		}
	}
}

func TestListedPortDecidesAboutAName(t *testing.T) {
	t.Parallel()
	member := host
	member.Ports = []uint16{443}
	r := configured(common + "frontend www\n  bind www.example.com:443\n  default_backend app\n")
	if ranges, known := r.ListClientPorts(member); !known || len(ranges) != 1 || !slices.Equal(r.Propose(member).Ports, member.Ports) {
		t.Errorf("ports %v, known %v; proposed %v", ranges, known, r.Propose(member).Ports)
	}
}

func TestPrivateBindDoesNotReplaceAnUnknownOne(t *testing.T) {
	t.Parallel()
	member := host
	member.Ports = []uint16{80}
	for bind, h := range map[string]Host{"fd@9": host, "mptcp@:443": host, "www.example.com:443": member} {
		r := configured(common + "frontend www\n  bind " + bind + "\n  default_backend app\nfrontend db\n  bind 10.114.0.2:3306\n  default_backend app\n")
		if p := r.Propose(h); len(p.Ports) > 0 || len(p.Added) > 0 {
			t.Errorf("bind %s: ports %v, and\n%s", bind, p.Ports, p)
		}
	}
}

// TestFirstSetupLeavesOutThePrivateInterface has the private address on lo, which every machine has.
func TestFirstSetupLeavesOutThePrivateInterface(t *testing.T) {
	t.Parallel()
	first := host
	first.Private = netip.MustParseAddr("127.0.0.5")
	for binds, want := range map[string][]uint16{":80\n  bind :3306 interface lo": {80}, ":80 interface lo": {80}} {
		r := configured(common + "frontend www\n  bind " + binds + "\n  default_backend app\n")
		if p := r.Propose(first); !slices.Equal(p.Ports, want) || strings.Contains(p.String(), ":3306 transparent") {
			t.Errorf("bind %s: ports %v, and\n%s", binds, p.Ports, p)
		}
	}
}
