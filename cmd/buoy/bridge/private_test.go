package bridge

import (
	"errors"
	"io"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/test/testutil"
)

const (
	privateWeb = "http://" + lb1 + ":80/"
	// expectProxyOnLB1 is the line of docs/bridge.md, for a HAProxy on lb1.
	expectProxyOnLB1 = "tcp-request connection expect-proxy layer4 if { src " + lb2 + " } { dst " + lb1 + " }"
)

// newPrivateNetwork makes the hosts of a cloud that delivers clients to the members' own address, as AWS does.
func newPrivateNetwork(t *testing.T) *site {
	s := newNetwork(t)
	s.localAddr = lb1
	s.must(s.client.Route(netip.MustParsePrefix(lb1+"/32"), netip.MustParseAddr(anchor)))
	return s
}

// startAll starts both HAProxies, each with additional lines in its frontend, the daemon and the bridge.
func (s *site) startAll(onLB1, onLB2 string) {
	s.t.Helper()
	s.startHAProxy("lb1", onLB1)
	s.startHAProxy("lb2", onLB2)
	s.startDaemon()
	s.startBridge("")
	s.waitLog("bridge ready")
}

// sendWithHeader sends a request from the client to a port of lb1, after a PROXY header that names posedAs. It returns the
// whole answer, or the error as text.
func (s *site) sendWithHeader(port, posedAs string) string {
	conn, err := s.dial(s.client, lb1+":"+port)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(s.timeout))
	if _, err := io.WriteString(conn, "PROXY TCP4 "+posedAs+" "+floatingIPv4+" 4000 "+port+"\r\nGET / HTTP/1.0\r\n\r\n"); err != nil {
		return err.Error()
	}
	answer, _ := io.ReadAll(conn) // A reset may follow the answer.
	return string(answer)
}

// TestE2EPrivateAddressServes: clients that arrive at the members' address are relayed, and the bridge proves that to the
// daemon, also to a HAProxy that admits only the client and the other balancer.
func TestE2EPrivateAddressServes(t *testing.T) {
	testutil.Slow(t)
	s := newPrivateNetwork(t)
	s.startAll(expectProxyOnLB1, expectProxy+"\ntcp-request session reject unless { src "+lb1+" "+clientIPv4+" }")
	s.waitAnswer(privateWeb, "lb1 "+clientIPv4)
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer(privateWeb, "lb2 "+clientIPv4)
	s.waitAnswer("https://"+lb1+":443/", "lb2 "+clientIPv4)
	testutil.Eventually(s.t, "the report that the bridge serves", func() bool { return strings.Contains(s.reports.String(), `"serving":true`) })
	s.startHAProxy("lb1", expectProxyOnLB1)
	s.waitAnswer(privateWeb, "lb1 "+clientIPv4)
}

// TestE2EPrivateAddressRefusesMembers: while the bridge is on, another member finds HAProxy's port as it is. The leader's test
// of the ports, and the probes and relayed connections of other bridges, all count on the refusal.
func TestE2EPrivateAddressRefusesMembers(t *testing.T) {
	testutil.Slow(t)
	s := newPrivateNetwork(t)
	s.startAll(expectProxyOnLB1, expectProxy)
	connect := func() error { return s.lb2.Do(func() error { return network.Connect(t.Context(), lb1+":80") }) }
	s.must(connect())
	s.kill(s.haproxy["lb1"].process)
	s.waitAnswer(privateWeb, "lb2 "+clientIPv4)
	if err := connect(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("lb2 connects to lb1, whose HAProxy is down: %v, want a refusal", err)
	}
}

// TestE2EPrivateAddressTrustsNoStranger: a line for a whole network makes HAProxy expect the PROXY protocol from its own
// machine too. That does not mean that clients send it, as they do at a bind with accept-proxy.
func TestE2EPrivateAddressTrustsNoStranger(t *testing.T) {
	testutil.Slow(t)
	const posedAs = "198.51.100.7"
	const lines = "bind :81 accept-proxy\ntcp-request connection expect-proxy layer4 if { src 10.114.0.0/24 } { dst_port 80 443 }"
	s := newPrivateNetwork(t)
	s.ports = "80, 81" // The bridge examines the ports in this order.
	s.startAll(lines, lines)
	s.waitLog("the PROXY protocol from clients: port=81 expected=true")
	s.kill(s.haproxy["lb1"].process)
	testutil.Eventually(s.t, "lb2's answer at the port with accept-proxy", func() bool {
		return strings.HasSuffix(s.sendWithHeader("81", posedAs), "lb2 "+posedAs)
	})
	if got := s.sendWithHeader("80", posedAs); !strings.Contains(got, "400 Bad") {
		t.Fatalf("a client that sends a header of its own gets %q, want status 400", got)
	}
	s.waitAnswer(privateWeb, "lb2 "+clientIPv4)
}
