package daemon

import (
	"net/netip"
	"testing"
)

func TestUnreachableNamesTheFirewall(t *testing.T) {
	const fact = "the others cannot reach this machine on port 7400; "
	for openPort, want := range map[string]string{
		"open it in ufw": "open it in ufw",
		"":               "let them connect to 10.0.0.2:7400 in the firewalls of this machine and of its network",
	} {
		if got := refuseUnreachable(netip.MustParseAddrPort("10.0.0.2:7400"), openPort).Error(); got != fact+want {
			t.Errorf("%q, want %q", got, fact+want)
		}
	}
}
