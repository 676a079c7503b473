package outside

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/network"
)

// compareTimeouts holds the time limits for one comparison, in which the standby of a two-node cluster sends the same request to
// its own balancer and to the holder. They are not constants, so that tests can change them.
type compareTimeouts struct {
	// round limits the total time for sending a request to each port of the local balancer and of the holder, and getting the
	// replies.
	round time.Duration
	// local limits a request to the balancer on this machine.
	local time.Duration
	// holderMargin is how much longer the holder may take to answer a request after the same request to the local balancer has
	// ended.
	holderMargin time.Duration
	// apiDelay is how long to wait for a connection to the holder before also connecting to the cloud's API, to test whether this
	// machine is online. It is shorter than holderMargin, so that the API has answered by the time the holder times out.
	apiDelay time.Duration
}

var defaultTimeouts = compareTimeouts{
	round:        3 * time.Second,
	local:        2 * time.Second,
	holderMargin: 500 * time.Millisecond,
	apiDelay:     150 * time.Millisecond,
}

// CompareOptions describe the balancer on which a Comparer runs.
type CompareOptions struct {
	// Private is the address at which the other members reach this member. Requests to the local balancer go there if this
	// machine does not have the address at which clients would arrive.
	Private netip.Addr
	// Loopback lists the addresses at which the local balancer may have binds for buoy's own requests, the best first.
	Loopback []netip.Addr
	// Locate looks up the addresses of this machine and of the cloud's API. If Locate is nil, the Comparer contacts only the
	// local balancer.
	Locate func(context.Context) Location
	// PublicReplaced is true in a cloud such as AWS, where a floating IP replaces the machine's own public address. Private
	// addresses of the cloud's API are then not used to test whether the machine is online.
	PublicReplaced bool
	// Enabled reports whether the configuration has `pair: true`, which lets a two-node cluster fail over. Only then does
	// Comparer.Run look up the addresses of this machine and of the cloud's API in the background.
	Enabled func() bool
	// Sites returns host names that the balancer may serve, for the Host header and TLS SNI of the requests that the Comparer
	// sends to the local balancer and the holder. isNamed is true if the operator has configured the first name, which is then
	// the only name used.
	Sites func() (names []string, isNamed bool)
	// Protocol returns the protocol that the local balancer's configuration specifies for an address and port. If known is false,
	// the Comparer detects the protocol by connecting. Protocol is called concurrently.
	Protocol func(endpoint netip.AddrPort) (proto Protocol, known bool)
}

// Comparer finds out whether clients would be better served by this balancer than by the holder, by sending both the same
// request. The standby of a two-node cluster uses it when the holder stops responding, because there is no third member to ask. A
// health check also uses it to send requests to the local balancer alone.
//
// A Comparer is safe for concurrent use. It shares no state with the Watcher, so it also works when `outside: false` turns the
// Watcher's probes off.
type Comparer struct {
	options  CompareOptions
	timeouts compareTimeouts
	// lookupRoute asks the kernel for a route. Tests replace it with simulated routes.
	lookupRoute func(from, to netip.Addr) (network.Route, error)
	detector    protocolDetector

	// chosenSite is the host name to send in requests (Host header and TLS SNI): the name for which the local balancer answered
	// best. It is nil until ChooseSite has selected a name.
	chosenSite atomic.Pointer[string]
	// locateMu serializes the calls of CompareOptions.Locate, which need not be safe for concurrent use.
	locateMu sync.Mutex
	location atomic.Pointer[Location]
	// configChanged wakes Run after a configuration reload, so that Run notices when two-node failover (`pair`) has been switched
	// on or off.
	configChanged chan struct{}
	// hadRoute is the set of floating IPs for which this machine has ever had a working route to the internet.
	hadRoute sync.Map
}

// NewComparer returns a Comparer. The caller should also start Run, which keeps the Comparer's knowledge of this machine's
// addresses up to date.
func NewComparer(options CompareOptions) *Comparer {
	comparer := &Comparer{options: options, timeouts: defaultTimeouts, lookupRoute: lookupRoute, configChanged: make(chan struct{}, 1)}
	comparer.detector.timeout = detectTimeout
	comparer.location.Store(&Location{})
	return comparer
}

// Compare sends the same request to the local balancer and to the holder of the floating IP ip, on all ports at once, and returns
// how well each side answered. It takes at most 3 s. public is the holder's own public address, or the zero Addr; it is used if
// this machine has the floating IP configured too. The result is marked Offline if this machine itself seems to have no internet
// access.
func (c *Comparer) Compare(ctx context.Context, ip, public netip.Addr, ports []uint16) placement.Round {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, c.timeouts.round)
	defer cancel()
	holder, probeKind := c.chooseHolderAddress(ip, public)
	round := placement.Round{Way: probeKind, Ports: make([]placement.PortGrades, len(ports))}

	// Test in parallel whether this machine can reach the cloud's API. The first connection to the holder cancels the test,
	// because that connection already proves that this machine is online.
	apiCtx, stopAPITest := context.WithCancel(ctx)
	defer stopAPITest()
	apiFails := make(chan bool, 1)
	wg.Go(func() { apiFails <- c.detectAPIFailure(apiCtx, ip) })

	routeWasMissing := c.detectMissingRoute(ip, holder)
	site := c.currentSite()
	var requests sync.WaitGroup
	for i, port := range ports {
		requests.Go(func() {
			local := c.chooseLocalEndpoint(ip, port)
			req := request{c.findProtocol(ctx, local, site), site, ip}
			round.Ports[i] = c.comparePort(ctx, req, local, holder, stopAPITest)
		})
	}
	requests.Wait()
	reachedHolder := slices.ContainsFunc(round.Ports, func(grades placement.PortGrades) bool {
		return grades.Holder > placement.GradeNoConnection
	})
	round.Offline = routeWasMissing || c.detectMissingRoute(ip, holder) || (!reachedHolder && <-apiFails)
	return round
}

// findProtocol returns the protocol that clients use at an address and port of the local balancer. It takes the protocol from the
// balancer's configuration if possible, and otherwise detects it by connecting.
func (c *Comparer) findProtocol(ctx context.Context, endpoint netip.AddrPort, site string) Protocol {
	if protocol, known := c.options.Protocol(endpoint); known {
		return protocol
	}
	return c.detector.findProtocol(ctx, endpoint, site)
}

// comparePort sends req to the local balancer and, at the same time, to the same port of the holder, and grades both replies. If
// holder is the zero Addr, only the local balancer is asked. onHolderConnect is called as soon as the holder accepts the
// connection.
func (c *Comparer) comparePort(
	ctx context.Context, req request, local netip.AddrPort, holder netip.Addr, onHolderConnect func(),
) placement.PortGrades {
	grades := placement.PortGrades{Port: local.Port(), HTTP: req.HTTP}
	holderCtx, stopHolder := context.WithCancel(ctx)
	defer stopHolder()
	var wg sync.WaitGroup
	if holder.IsValid() {
		wg.Go(func() {
			got := req.send(holderCtx, netip.AddrPortFrom(holder, local.Port()), onHolderConnect)
			grades.Holder, grades.HolderRefuses = got.grade, got.refused
		})
	}
	localCtx, cancel := context.WithTimeout(ctx, c.timeouts.local)
	defer cancel()
	got := req.send(localCtx, local, func() {})
	grades.Standby, grades.Redirects = got.grade, got.status/100 == 3
	defer time.AfterFunc(c.timeouts.holderMargin, stopHolder).Stop()
	wg.Wait()
	return grades
}

// chooseHolderAddress returns the address for requests to the holder, and which kind of address that is: the floating IP ip if
// possible, otherwise the holder's own public address. It returns zero values if neither can be used.
func (c *Comparer) chooseHolderAddress(ip, public netip.Addr) (netip.Addr, fsm.ProbeKind) {
	switch {
	case c.options.Locate == nil:
		return netip.Addr{}, ""
	case !c.isLocal(ip): // If this machine had the floating IP too, it would answer the request itself.
		return ip, fsm.ProbeFloatingIP
	case public.IsValid() && !c.isLocal(public):
		return public, fsm.ProbePublicAddress
	}
	return netip.Addr{}, ""
}
