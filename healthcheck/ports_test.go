package healthcheck

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// portStep is one probe of port 3306, and what the balancer reports BrokenAfter later if nothing changes.
type portStep struct {
	state portState
	want  fsm.BackendState // "" if the port is not listed
}

func TestPortCountsOnlyWhereClientsArrive(t *testing.T) {
	const works, broken = fsm.BackendWorks, fsm.BackendBroken
	for name, test := range map[string]struct {
		isBehindNAT bool
		steps       []portStep
	}{
		"a socket elsewhere hides no lost bind": {steps: []portStep{{portOpen, works}, {portOpenElsewhere, broken}, {portOpen, works}}},
		"a stats page is listed only if closed": {steps: []portStep{{portOpenElsewhere, ""}, {portClosed, broken}, {portOpenElsewhere, ""}}},
		"a port that was never open":            {steps: []portStep{{portClosed, broken}, {portOpen, works}}},
		"a redirected port":                     {steps: []portStep{{portRefused, ""}, {portRedirected, works}, {portRefused, broken}}},
		"a probe without an answer":             {steps: []portStep{{portOpen, works}, {portInconclusive, works}}},
		"NAT may deliver the clients anywhere": {
			isBehindNAT: true, steps: []portStep{{portOpen, works}, {portOpenElsewhere, works}, {portClosed, broken}},
		},
	} {
		var history portHistory
		now := time.Now()
		for i, step := range test.steps {
			history = history.withProbes(map[uint16]portProbe{3306: {state: step.state}}, !test.isBehindNAT, now)
			now = now.Add(fsm.BrokenAfter)
			var got fsm.BackendState
			for _, port := range history.toBackends(now) {
				got = port.State
			}
			if got != step.want {
				t.Errorf("%s, step %d: %q, want %q", name, i+1, got, step.want)
			}
		}
	}
}

// TestBindsFollowTheSockets opens and closes one port at two floating IPs, beside a database at the member's own
// address.
func TestBindsFollowTheSockets(t *testing.T) {
	first, second, own := netip.MustParseAddr("127.0.6.1"), netip.MustParseAddr("127.0.6.2"), netip.MustParseAddr("127.0.6.9")
	var port uint16
	listen := func(ip netip.Addr) net.Listener {
		l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, port)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		port = l.Addr().(*net.TCPAddr).AddrPort().Port()
		return l
	}
	listen(own)
	site := Site{Ports: []uint16{port}, Host: own, Arrivals: Arrivals{LocalAddrs: []netip.Addr{first, second}}}
	var history portHistory
	now := time.Now()
	want := func(what string, want fsm.PortBinds) {
		t.Helper()
		history, want.Port = history.withProbes(probePorts(t.Context(), site, nil), site.isDirect(), now), port
		want.Bound = want.Open
		if got := history.toBinds(now); len(got) != 1 || got[0] != want {
			t.Errorf("%s: %+v, want %+v", what, got, want)
		}
	}
	atFirst := listen(first)
	want("at the start", fsm.PortBinds{Open: fsm.AddressSet{1}})
	atSecond := listen(second)
	want("a further bind", fsm.PortBinds{Open: fsm.AddressSet{3}})
	atFirst.Close()
	want("a lost bind", fsm.PortBinds{Open: fsm.AddressSet{2}, JustClosed: true})
	now = now.Add(fsm.BrokenAfter)
	want("some seconds later", fsm.PortBinds{Open: fsm.AddressSet{2}})
	atSecond.Close()
	want("only the database is left", fsm.PortBinds{JustClosed: true})
	if ports := history.toBackends(now.Add(fsm.BrokenAfter)); len(ports) != 1 || !ports[0].Failing {
		t.Errorf("the database hides the lost bind: %+v", ports)
	}
}

// TestRefusalAtTheOwnAddressProvesLittleBehindNAT closes a port at the member's own address, while buoy cannot tell
// which sockets are HAProxy's.
func TestRefusalAtTheOwnAddressProvesLittleBehindNAT(t *testing.T) {
	own, floating := netip.MustParseAddr("127.0.6.9"), netip.MustParseAddr("127.0.6.1")
	for name, test := range map[string]struct {
		other     string // where a socket keeps listening
		arrivals  []netip.Addr
		mayBeOpen bool
	}{
		"a socket may get the clients":  {other: "::", mayBeOpen: true},
		"only loopback is left":         {other: "127.0.6.2"},
		"clients arrive somewhere else": {other: "::", arrivals: []netip.Addr{floating}},
	} {
		t.Run(name, func(t *testing.T) {
			atOwn, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(own, 0)))
			if err != nil {
				t.Fatal(err)
			}
			port := atOwn.Addr().(*net.TCPAddr).AddrPort().Port()
			site := Site{Ports: []uint16{port}, Host: own, Arrivals: Arrivals{LocalAddrs: test.arrivals}}
			now := time.Now()
			history := portHistory{}.withProbes(probePorts(t.Context(), site, nil), site.isDirect(), now)
			atOwn.Close()
			at := netip.AddrPortFrom(netip.MustParseAddr(test.other), port)
			other, err := net.ListenTCP(map[bool]string{true: "tcp4", false: "tcp6"}[at.Addr().Is4()],
				net.TCPAddrFromAddrPort(at))
			if err != nil {
				t.Skip("cannot listen:", err)
			}
			defer other.Close()
			history = history.withProbes(probePorts(t.Context(), site, nil), site.isDirect(), now)
			ports := history.toBackends(now.Add(fsm.BrokenAfter))
			if len(ports) != 1 || !ports[0].Failing || ports[0].MayBeOpen != test.mayBeOpen {
				t.Errorf("%+v, want a failing port with MayBeOpen %v", ports, test.mayBeOpen)
			}
		})
	}
}
