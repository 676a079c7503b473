package bridge

import (
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/fsm"
)

// TestFaults: the daemon learns of a port that has failed for a while, unless the bridge could never have used it.
func TestFaults(t *testing.T) {
	at := netip.MustParseAddrPort("10.114.0.3:80")
	for name, test := range map[string]struct {
		results []error
		want    fsm.RelayFaultKind
	}{
		"it works":              {[]error{nil}, ""},
		"it works again":        {[]error{ErrNoHeader, nil}, ""},
		"a copied file":         {[]error{nil, ErrNoHeader}, fsm.RelayNoHeader},
		"no bind line":          {[]error{syscall.ECONNREFUSED}, fsm.RelayRefused},
		"a firewall":            {[]error{syscall.EHOSTUNREACH}, fsm.RelayNoAnswer},
		"a new rule rejects":    {[]error{nil, ErrNotServed}, fsm.RelayNotServed},
		"a port for a database": {[]error{ErrNotServed}, ""},
	} {
		all := newTargets([]uint16{at.Port()}, prober{}, hclog.NewNullLogger())
		all.setPeers([]peer{{name: "lb2", address: at.Addr(), healthy: true}})
		began := time.Now()
		for _, err := range test.results {
			all.recordResult(at, dialect{}, err)
		}
		if early := all.findFaults(began); len(early) > 0 {
			t.Errorf("%s: at once: %+v", name, early)
		}
		if got := append(all.findFaults(time.Now().Add(faultDelay)), fsm.RelayFault{})[0]; got.Kind != test.want {
			t.Errorf("%s: %+v, want %q", name, got, test.want)
		}
	}
}

// TestPeerMayCloseAnUnlistedPort: that is no fault, and hides none at a later port.
func TestPeerMayCloseAnUnlistedPort(t *testing.T) {
	closed, blocked := netip.MustParseAddrPort("10.114.0.3:80"), netip.MustParseAddrPort("10.114.0.3:443")
	all := newTargets([]uint16{80, 443}, prober{}, hclog.NewNullLogger())
	all.setPeers([]peer{{name: "lb2", address: closed.Addr(), healthy: true}})
	all.recordResult(closed, dialect{}, syscall.ECONNREFUSED)
	all.recordResult(blocked, dialect{}, syscall.EHOSTUNREACH)
	if got := all.findFaults(time.Now().Add(faultDelay), 80, 443); len(got) != 1 || got[0].At != blocked {
		t.Errorf("%+v, want a fault at %v", got, blocked)
	}
}
