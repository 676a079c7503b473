package bridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cilium/ebpf/ringbuf"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
	"github.com/buoy-lb/buoy/internal/view"
)

// checkInterval is the shortest time between two checks while the bridge is at rest.
const checkInterval = time.Second

// stopTimeout is how long relayed connections may continue after Run was asked to end.
const stopTimeout = 10 * time.Second

// Status is the state of the bridge.
type Status struct {
	Mode          Mode      // what happens to new connections
	Since         time.Time // of the mode
	Target        string    // the balancer that gets the next connection; "": none
	Active, Total int64     // relayed connections: now, since the start
	Ready         bool      // every service port has reached another balancer within the last 30 s
}

// Bridge is the bridge of this machine.
type Bridge struct {
	cfg       *config.Config
	log       hclog.Logger
	listeners []*net.TCPListener
	program   *program
	detector  *detector
	targets   *targets
	relay     *relay

	switched  chan struct{}                    // has room for one: the mode has changed
	arrived   chan struct{}                    // has room for one: a client has come, and the last look had found none
	decision  atomic.Pointer[decision]         // of the goroutine that runs decide
	ports     atomic.Pointer[[]uint16]         // on which HAProxy serves clients
	local     atomic.Pointer[[]netip.Addr]     // of the floating IPs on this machine, as far as they are known
	updating  sync.Mutex                       // held while clients changes
	clients   atomic.Pointer[[]netip.AddrPort] // where clients of this machine connect: local with ports
	elsewhere atomic.Bool                      // other machines have all addresses
	condemned atomic.Bool                      // the daemon's checks say that this node cannot serve
}

// New prepares the kernel and gives up all capabilities of this process. It does not use the network. The error is a
// *SetupError.
func New(cfg *config.Config, log hclog.Logger) (*Bridge, error) {
	b := &Bridge{cfg: cfg, log: log, switched: make(chan struct{}, 1), arrived: make(chan struct{}, 1)}
	b.decision.Store(&decision{mode: Off, since: time.Now()})
	b.local.Store(new([]netip.Addr))
	b.clients.Store(new([]netip.AddrPort))
	if err := b.open(); err != nil {
		return nil, errors.Join(&SetupError{err}, b.close())
	}
	path, checks := haproxyChecks(cfg.Checks)
	specs := wiring.Checks(nil, cfg.Checks, nil)
	for i := range specs { // what harms clients, the detector finds sooner
		specs[i].Interval = max(specs[i].Interval, checkInterval)
	}
	b.detector.monitor, b.detector.haproxy = healthcheck.NewMonitor(specs, nil), checks
	b.targets = newTargets(nil, prover{path: path, lost: cfg.Bridge.ClientAddress == config.ClientAddressLost}, log)
	b.setPorts(slices.Clone(cfg.Ports))
	b.relay = &relay{targets: b.targets, log: log, serves: func(a netip.AddrPort) bool { return slices.Contains(*b.clients.Load(), a) }}
	return b, nil
}

// open does all that needs the kernel. The order counts: the program needs the listeners, and the capabilities.
func (b *Bridge) open() error {
	if err := Check(b.cfg); err != nil {
		return err
	}
	for _, loopback := range []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()} {
		if !slices.ContainsFunc(b.cfg.FloatingIPs, func(ip netip.Addr) bool { return ip.Is6() == loopback.Is6() }) {
			continue // this machine may have only one family
		}
		l, err := listen(netip.AddrPortFrom(loopback, 0).String())
		if err != nil {
			return err
		}
		b.listeners = append(b.listeners, l)
	}
	var err error
	if b.program, err = attach(b.cfg.FloatingIPs, b.listeners); err != nil {
		return err
	}
	if err := dropCapabilities(); err != nil {
		return err
	}
	b.detector = &detector{open: map[netip.AddrPort]time.Time{}}
	b.detector.sockets, err = network.OpenSockets()
	return err
}

// listen returns a listener for the program. The kernel gives no TCP connection to a socket for MPTCP, Go's default.
func listen(address string) (*net.TCPListener, error) {
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	return l.(*net.TCPListener), nil
}

// Run relays connections until ctx ends, and returns when those that exist have ended, or after 10 s.
func (b *Bridge) Run(ctx context.Context) error {
	relaying, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	g, ctx := errgroup.WithContext(ctx)
	for _, l := range b.listeners {
		g.Go(func() error { return b.relay.accept(relaying, l) })
	}
	g.Go(func() error { return b.detector.monitor.Run(ctx) })
	g.Go(func() error { return b.targets.run(ctx) })
	g.Go(func() error { return b.findProxied(ctx) })
	g.Go(func() error { return b.follow(ctx) })
	g.Go(func() error { return b.report(ctx) })
	g.Go(func() error { return b.findAddresses(ctx) })
	g.Go(func() error { return b.findPorts(ctx) })
	g.Go(func() error { return b.checkNamespace(ctx) })
	g.Go(b.noteClients)
	g.Go(func() error {
		b.decide(ctx)
		return b.close() // from here on HAProxy gets new connections
	})
	err := g.Wait()
	b.relay.wait(stopTimeout)
	return err
}

// close removes the program and closes the listeners.
func (b *Bridge) close() error {
	var errs []error
	if b.program != nil {
		errs = append(errs, b.program.link.Close(), b.program.arrivals.Close())
	}
	for _, l := range b.listeners {
		errs = append(errs, l.Close())
	}
	return errors.Join(errs...)
}

// decide switches the program whenever HAProxy here or the targets change, until ctx ends.
func (b *Bridge) decide(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var arrival time.Time // when a look last found that a client had come
	for {
		processors := 1 // Go's scheduler then wakes fewer threads
		if b.decision.Load().mode == On || b.relay.active.Load() > 0 {
			processors = runtime.NumCPU()
		}
		runtime.GOMAXPROCS(processors)
		select {
		case <-ctx.Done():
			return
		case <-b.detector.monitor.Changes():
		case <-b.arrived:
		case <-timer.C:
		}
		old := *b.decision.Load()
		var watched []netip.AddrPort
		if !b.elsewhere.Load() || old.mode != Off {
			watched = *b.clients.Load()
		}
		reason := b.detector.down(ctx, watched, old.mode != Off, b.condemned.Load())
		next := old.next(reason != "", len(b.targets.at(*b.ports.Load()...)) > 0, time.Now())
		if ctx.Err() != nil {
			return
		}
		b.decision.Store(&next)
		if next.mode != old.mode {
			b.program.set(next.mode == On)
			select {
			case b.switched <- struct{}{}:
			default:
			}
			b.logSwitch(old, reason)
		}
		if b.program.clientCame() || next.mode != Off {
			arrival = time.Now()
		} else {
			b.program.awaitClient()
		}
		timer.Reset(b.detector.pause(time.Since(arrival)))
	}
}

// noteClients signals each client that the program reports, until the program is closed.
func (b *Bridge) noteClients() error {
	for {
		if _, err := b.program.arrivals.Read(); errors.Is(err, ringbuf.ErrClosed) {
			return nil
		} else if err != nil {
			return fmt.Errorf("wait for clients: %w", err)
		}
		select {
		case b.arrived <- struct{}{}:
		default:
		}
	}
}

// logSwitch logs that the mode has changed, and why HAProxy here is down.
func (b *Bridge) logSwitch(old decision, reason string) {
	s := b.Status()
	counts := []any{"active", s.Active, "relayed", s.Total, "failed", b.relay.failed.Load()}
	switch s.Mode {
	case On:
		b.log.Warn("bridge on: new connections go to "+s.Target, append(counts, "reason", reason)...)
	case Off:
		b.log.Info("bridge off: HAProxy here serves", append(counts, "after", s.Since.Sub(old.since).Round(time.Millisecond))...)
	case Impossible:
		b.log.Warn("bridge impossible: HAProxy here is down, and no other balancer can serve", append(counts, "reason", reason)...)
	}
}

// Status returns the present state.
func (b *Bridge) Status() Status {
	d := b.decision.Load()
	s := Status{Mode: d.mode, Since: d.since, Active: b.relay.active.Load(), Total: b.relay.total.Load(), Ready: b.targets.ready()}
	if found := b.targets.at(*b.ports.Load()...); len(found) > 0 {
		s.Target = found[0].name
	}
	return s
}

// follow reads from the local daemon who the other balancers are. Without the daemon, the last answer counts.
func (b *Bridge) follow(ctx context.Context) error {
	daemon := api.NewLocal(b.cfg.Socket)
	var peers []peer
	for {
		if s, err := daemon.Status(ctx); err == nil {
			peers = peersIn(s, peers)
			b.targets.set(peers)
			self, _ := s.Member(s.Self)
			b.condemned.Store(self.State == view.StateFault)
			b.elsewhere.Store(!slices.ContainsFunc(s.Addresses, func(ip view.Address) bool {
				return ip.Holder == s.Self || ip.Holder == ""
			}))
		}
		if clock.Sleep(ctx, clock.UntilNext(statusInterval)) != nil {
			return nil
		}
	}
}
