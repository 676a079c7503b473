package bridge

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/test/testutil"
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

// TestE2EProxied: behind a CDN that sends the PROXY protocol, relayed clients keep the address that it says. A HAProxy that
// expects no header gets no client.
func TestE2EProxied(t *testing.T) {
	testutil.Slow(t)
	const client, port, acceptProxy = "198.51.100.7", ":81", "bind :81 accept-proxy"
	s := newNetwork(t)
	s.ports = "81"
	s.startHAProxy("lb1", acceptProxy)
	s.startHAProxy("lb2", acceptProxy)
	s.startDaemon()
	s.startBridge("bridge: {client_address: lost}")
	s.waitLog("the PROXY protocol from clients: port=81 expected=true")
	get := func() string {
		conn, err := s.dial(s.client, anchor+port)
		if err != nil {
			return err.Error()
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(s.timeout))
		fmt.Fprintf(conn, "PROXY TCP4 %s 203.0.113.10 4000 81\r\nGET / HTTP/1.0\r\n\r\n", client)
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}
	if got := get(); got != "lb1 "+client {
		t.Errorf("%q, want lb1's answer", got)
	}
	s.kill(s.haproxy["lb1"].process)
	testutil.Eventually(s.t, "lb2's answer", func() bool { return get() == "lb2 "+client })
	s.kill(s.haproxy["lb2"].process)
	_ = get() // a refusal, after which the bridge soon tests the port again
	s.startHAProxy("lb2", "bind :81")
	s.waitLog("HAProxy there does not expect the PROXY protocol")
	s.waitLog("bridge impossible")
}
