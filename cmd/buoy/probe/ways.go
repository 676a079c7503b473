package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
)

const (
	// triesPerMove is how often a way is tried after each move, wayTimeout how long each try waits, as in the daemon.
	triesPerMove = 5
	wayTimeout   = 500 * time.Millisecond
)

// Machine is the machine in the cloud on which the probe runs.
type Machine struct {
	ID int
	// Arrival is its address at which the packets for the floating IP arrive.
	Arrival netip.Addr
	// API is the address of the cloud's API; the zero one if requests go through a proxy.
	API netip.AddrPort
}

// Ways says whether the daemon's two probes of a floating IP work in this cloud.
type Ways struct {
	// ToNeighbour is from this machine to the floating IP, while another machine has it.
	ToNeighbour Tries `json:"to_floating_ip"`
	// ToAPI is from the floating IP to the cloud's API, while this machine has the address.
	ToAPI Tries `json:"api_from_floating_ip"`
}

// Tries counts connections.
type Tries struct {
	Tried    int `json:"tried"`
	Answered int `json:"answered"`
	// Untried says why none was tried.
	Untried string `json:"not_measured,omitempty"`
}

// String returns the result in words.
func (t Tries) String() string {
	if t.Tried == 0 {
		return "not measured: " + cmp.Or(t.Untried, "the address has not been there")
	}
	return fmt.Sprintf("%d of %d connections were answered", t.Answered, t.Tried)
}

// ways measures the Ways. Its zero value measures nothing.
type ways struct {
	here     Machine
	floating netip.AddrPort
}

// prepareWays finds out which of the Ways this machine can measure, and notes in the report why it cannot measure the others.
func (p *Probe) prepareWays(ctx context.Context) ways {
	result := &p.report.Ways
	skip := func(why string) ways {
		result.ToNeighbour.Untried, result.ToAPI.Untried = why, why
		return ways{}
	}
	floating := addressOfURL(ctx, p.o.URL)
	if floating.Addr() != p.o.IP || p.o.Locate == nil {
		return skip("--url must name the floating IP itself")
	}
	here, err := p.o.Locate(ctx)
	if err != nil {
		return skip("the probe must run on a " + p.api.machine)
	}
	if network.IsOwn(p.o.IP) {
		result.ToNeighbour.Untried = "this machine carries the address, and would answer itself"
	}
	switch {
	case here.ID != p.o.Between[0] && here.ID != p.o.Between[1]:
		result.ToAPI.Untried = "the probe must run on one of the two"
	case !here.API.IsValid():
		result.ToAPI.Untried = "the API has no address of this family, or is reached through a proxy"
	}
	return ways{here, floating}
}

// addressOfURL returns the address and the port in a URL; the zero one if its host is a name.
func addressOfURL(ctx context.Context, text string) netip.AddrPort {
	u, err := url.Parse(text)
	if err != nil {
		return netip.AddrPort{}
	}
	ip, _ := netip.ParseAddr(u.Hostname()) // A name gives the zero Addr.
	port, _ := net.DefaultResolver.LookupPort(ctx, "tcp", cmp.Or(u.Port(), u.Scheme))
	return netip.AddrPortFrom(ip, uint16(port))
}

// measure tries the way that exists while the machine holder has the address.
func (w ways) measure(ctx context.Context, holder int, result *Ways) {
	tries, connect := &result.ToNeighbour, func(ctx context.Context) error {
		return network.HalfOpen(ctx, []netip.AddrPort{w.floating})[0]
	}
	if holder == w.here.ID {
		tries, connect = &result.ToAPI, func(ctx context.Context) error { return network.ConnectFrom(ctx, w.here.Arrival, w.here.API) }
	}
	for try := 0; tries.Untried == "" && try < triesPerMove && clock.Sleep(ctx, wayTimeout/5) == nil; try++ {
		one, cancel := context.WithTimeout(ctx, wayTimeout)
		err := connect(one)
		cancel()
		tries.Tried++
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) { // A refusal has come from there too.
			tries.Answered++
		}
	}
}
