package bridge

import (
	"net/netip"
	"testing"

	"github.com/hashicorp/go-hclog"
)

// TestSetProxied: the relay adds no header at such a port, and a HAProxy that expects none is no target.
func TestSetProxied(t *testing.T) {
	lb2 := netip.MustParseAddrPort("10.0.0.2:80")
	targets := newTargets([]uint16{80}, prober{headerOptional: true}, hclog.NewNullLogger())
	targets.setPeers([]peer{{name: "lb2", address: lb2.Addr(), healthy: true}})
	targets.recordResult(lb2, dialect{}, nil)
	if at := targets.findForPorts(80); len(at) != 1 || !at[0].header || !targets.clientDialect(80).noHeader {
		t.Errorf("usual clients: %+v", at)
	}
	targets.setProxied(map[uint16]bool{80: true})
	targets.recordResult(lb2, dialect{}, nil)
	if at := targets.findForPorts(80); len(at) != 1 || at[0].header || targets.clientDialect(80).noHeader {
		t.Errorf("clients that send the header: %+v", at)
	}
	targets.recordResult(lb2, dialect{noHeader: true}, nil)
	if at := targets.findForPorts(80); len(at) != 0 {
		t.Errorf("without the header there: %+v", at)
	}
}
