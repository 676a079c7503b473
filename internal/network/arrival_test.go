package network

import (
	"net"
	"net/netip"
	"slices"
	"testing"
)

// listenAt opens a socket at ip, and returns its port. Port 0 stands for any free one.
func listenAt(t *testing.T, ip netip.Addr, port uint16) uint16 {
	t.Helper()
	l, err := net.ListenTCP("tcp4", net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, port)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().(*net.TCPAddr).AddrPort().Port()
}

// TestFindListeners asks about few addresses and about many, for which the kernel is asked in different ways.
func TestFindListeners(t *testing.T) {
	s, other := openSockets(t), listenAt(t, netip.IPv4Unspecified(), 0)
	for _, count := range []byte{1, 2, 2 * maxLookups} {
		var ips, wildcards []netip.Addr
		for i := range count {
			ips, wildcards = append(ips, netip.AddrFrom4([4]byte{127, 0, 7, i + 1})), append(wildcards, netip.IPv4Unspecified())
		}
		want := func(what string, ips []netip.Addr, port uint16, want []netip.Addr) {
			t.Helper()
			if got, err := s.FindListeners(ips, []uint16{other, port}); err != nil || !slices.Equal(got[port], want) {
				t.Errorf("%d addresses, %s: %v, %v; want %v", count, what, got, err, want)
			}
		}
		wildcard := listenAt(t, netip.IPv4Unspecified(), 0)
		want("a wildcard bind", ips, wildcard, wildcards)
		want("the other family", append(slices.Clone(ips), netip.MustParseAddr("2001:db8::7")), wildcard, append(wildcards, netip.Addr{}))

		port := listenAt(t, netip.MustParseAddr("127.0.8.1"), 0)
		bound := make([]netip.Addr, count)
		want("a bind at another address", ips, port, bound)
		for i, ip := range slices.Backward(ips) {
			listenAt(t, ip, port)
			bound[i] = ip
			want("binds at single addresses", ips, port, bound)
		}
	}
}
