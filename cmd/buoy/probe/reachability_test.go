package probe

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestWaysAreMeasured(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	open := netip.MustParseAddrPort(l.Addr().String())
	w := reachabilityProber{here: Machine{ID: 101, LocalAddr: open.Addr(), API: open}, floating: open}
	var got Reachability
	w.probeAfterMove(t.Context(), 102, &got)
	if want := (Reachability{ToNeighbour: Tries{Tried: 5, Answered: 5}}); got != want {
		t.Errorf("while the other machine has the address: %+v", got)
	}
	w.here.LocalAddr = netip.MustParseAddr("192.0.2.1") // not an address of this machine, so nothing is sent
	w.probeAfterMove(t.Context(), 101, &got)
	if got.ToAPI != (Tries{Tried: 5}) {
		t.Errorf("from an address that this machine lacks: %+v", got)
	}
}

func TestWaysThatCannotBeMeasured(t *testing.T) {
	api := netip.MustParseAddrPort("127.0.0.1:1")
	for _, c := range []struct {
		ip, url            string
		here               Machine
		toNeighbour, toAPI string
	}{
		{"203.0.113.10", "http://203.0.113.10/", Machine{ID: 101, API: api}, "", ""},
		{"203.0.113.10", "http://www.example.com/", Machine{ID: 101, API: api}, "--url", "--url"},
		{"203.0.113.10", "http://203.0.113.10/", Machine{}, "must run on a droplet", "must run on a droplet"},
		{"203.0.113.10", "http://203.0.113.10/", Machine{ID: 103, API: api}, "", "one of the two"},
		{"127.0.0.1", "http://127.0.0.1:8080/", Machine{ID: 101}, "would answer itself", "proxy"},
	} {
		p, err := New(Options{
			IP: netip.MustParseAddr(c.ip), URL: c.url, Between: [2]int{101, 102}, APIURL: "http://127.0.0.1:1/", MetadataURL: "http://127.0.0.1:1/",
			Locate: func(context.Context) (Machine, error) {
				if c.here.ID == 0 {
					return Machine{}, errors.New("no metadata")
				}
				return c.here, nil
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		p.newReachabilityProber(t.Context())
		matches := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if got := p.report.Reachability; !matches(got.ToNeighbour.Untried, c.toNeighbour) || !matches(got.ToAPI.Untried, c.toAPI) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
