package public

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/lab"
)

// startBound only ends a start that hangs.
const startBound = time.Minute

// keepalived is well tuned and watches the public interface. For a pair it has the usual set-up for two droplets.
var (
	tunedKeepalived = lab.Keepalived{ID: "tuned", Version: 3, Advert: "0.1", Check: lab.BySignal, Multicast: true, TracksPublicLink: true}
	usualKeepalived = lab.Keepalived{ID: "usual", Version: 2, Advert: "1", Check: lab.ByPidof, Authenticated: true}
)

// site is the world of one play, with the visitors and the servers that the play needs.
type site struct {
	*lab.World
	Setup
	keepalived bool

	servers           map[netip.Addr]*server // by the private address of the balancer that they serve
	agents            map[*lab.Balancer]*agent
	stopOldConnection context.CancelFunc
	syns              synLog
	apiLog            apiLog
	// isWorstForgotten tells the watch of the status that only what follows counts, and that it must be green.
	isWorstForgotten atomic.Bool
	restarts         atomic.Int32 // counts the restarts of daemons

	ctx    context.Context // ends when the site is closed
	cancel context.CancelFunc
	wg     sync.WaitGroup
	// err is the first error of a step. The steps of a play go on after it.
	mu  sync.Mutex
	err error
}

// newSite makes a site for buoy or keepalived. Nothing runs on its machines yet. The caller closes it.
func (l *runner) newSite(ctx context.Context, network lab.Network, setup Setup, keepalived bool) (s *site, err error) {
	s = &site{Setup: setup, keepalived: keepalived, servers: map[netip.Addr]*server{}, agents: map[*lab.Balancer]*agent{}}
	o := setup.options(network)
	o.Binary, o.Next, o.Self, o.AssignIP = l.binary, l.older, l.Self, l.AssignIP
	o.EditHAProxy, o.Backend, o.WrapAPI = setup.editHAProxy, http.HandlerFunc(s.serveSite), s.apiLog.record
	var system lab.System = lab.Buoy{}
	switch {
	case keepalived && setup.Pair:
		system = usualKeepalived
	case keepalived && setup.Size.OnSegment > 0:
		system, o.Priorities = lab.Tuned, nil
	case keepalived:
		system, o.Priorities = tunedKeepalived, []int{150, 130, 140} // buoy's order among equals
	case setup.Bridge:
		system = lab.Bridged{}
	}
	if s.World, err = lab.NewWorld(ctx, o, system); err != nil {
		return nil, err
	}
	s.ctx, s.cancel = context.WithCancel(ctx)
	s.Client.Target, s.Client.Timeout = netip.AddrPortFrom(o.FloatingIPs[len(o.FloatingIPs)-1], clientPort), requestTimeout
	if setup.Size.OnSegment > 1 {
		s.check(s.Shell(s.Router, "ip route add %s dev pub", benchmarkNetwork))
		s.check(s.Shell(s.Internet, "ip route add %s via 198.51.100.1", benchmarkNetwork))
	}
	s.onAll(func(b *lab.Balancer) { s.servers[b.Private] = &server{} })
	if setup.Older != 0 {
		s.lb(setup.Older).SwitchBuild()
	}
	return s, nil
}

// startDaemons starts HAProxy and buoy or keepalived on all machines, so that lb1 has the address.
func (s *site) startDaemons() error {
	ctx, cancel := context.WithTimeout(s.ctx, startBound*time.Duration(len(s.Balancers))/2)
	defer cancel()
	if s.Agent {
		s.onAll(s.startAgent)
	}
	if !s.keepalived {
		return errors.Join(s.StartCluster(ctx), s.failure())
	}
	s.onAll(func(b *lab.Balancer) { s.check(b.StartHAProxy(ctx)) })
	// Each keepalived starts so early that lb1 is master before another can be.
	for _, b := range s.Balancers {
		if err := errors.Join(s.failure(), b.StartDaemon(ctx)); err != nil {
			return err
		}
		switch {
		case !s.Pair:
			s.pause(time.Second)
		case b == s.lb(1):
			s.pause(2*time.Second + rand.N(pidofInterval))
		}
	}
	return nil
}

func (s *site) close() {
	s.cancel()
	s.Close()
	s.wg.Wait()
}

// check notes err if it is the first error of a step.
func (s *site) check(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && s.ctx.Err() == nil {
		s.err = err
	}
}

func (s *site) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return errors.Join(s.err, s.DeliveryError())
}

func (s *site) pause(d time.Duration) { _ = clock.Sleep(s.ctx, d) } // The end of the site is noticed later.

// lb returns the machine with this number. lb1 has the address, and lb3 is the next.
func (s *site) lb(number int) *lab.Balancer { return s.Balancers[number-1] }

// onAll calls do for each machine that is no witness.
func (s *site) onAll(do func(*lab.Balancer)) {
	for _, b := range s.Balancers {
		if !b.Witness {
			do(b)
		}
	}
}

// logs returns the end of each daemon's log, and of the log of each HAProxy that has ended.
func (s *site) logs() (text string) {
	for _, b := range s.Balancers {
		lines := b.Tail("daemon.log", 6)
		if !b.Witness && !b.HAProxy.Running() {
			lines += "\n" + b.Tail("haproxy.log", 6)
		}
		text += "\n      " + b.Name + ":\n        " + strings.ReplaceAll(lines, "\n", "\n        ")
	}
	return text
}
