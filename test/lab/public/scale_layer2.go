package public

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/cmd/buoy/sandbox"
	"github.com/buoy-lb/buoy/test/lab"
)

const (
	layer2Samples = 3
	// maxPercentAtRest is the share of a core that the holder of many addresses may take.
	maxPercentAtRest = 10
	// restTime is how long a site rests after a move, so that the next fault finds it as on an ordinary day.
	restTime = 3 * time.Second
)

// layer2Sizes are the numbers of addresses that are measured, each with the goal for a failover or a drain.
var layer2Sizes = []struct {
	addresses int
	goal      time.Duration
}{
	{1, 100 * time.Millisecond},
	{10, 100 * time.Millisecond},
	{100, 300 * time.Millisecond},
	{256, 750 * time.Millisecond},
}

// layer2Figures are the results for one number of addresses. Each move lasts until the last address is announced.
type layer2Figures struct {
	killed, drained, lost time.Duration // medians
	percentAtRest         float64       // of a core, at the holder
}

// measureLayer2 prints how long buoy and keepalived take to move many addresses on an own network.
func (l *runner) measureLayer2(ctx context.Context) (missed error) {
	for _, size := range layer2Sizes {
		setup := Setup{Size: Size{OnSegment: size.addresses}, Witness: true}
		var buoy, keepalived layer2Figures
		if err := l.onSite(ctx, lab.Layer2, setup, buoy.measure); err != nil {
			return err
		}
		setup.Witness, setup.Size.Machines = false, 2
		if err := l.onSiteOf(ctx, lab.Layer2, setup, true, keepalived.measure); err != nil {
			return err
		}
		l.say("%d addresses: HAProxy is killed %v (keepalived %v), the machine is lost %v (%v), a drain %v; "+
			"at rest, the holder takes %.1f %% of a core", size.addresses, buoy.killed, keepalived.killed,
			buoy.lost, keepalived.lost, buoy.drained, buoy.percentAtRest)
		if max(buoy.killed, buoy.drained) > size.goal || buoy.percentAtRest > maxPercentAtRest {
			missed = errors.Join(missed, fmt.Errorf("%d addresses: a move may take %v, and the rest %d %% of a core",
				size.addresses, size.goal, maxPercentAtRest))
		}
	}
	return missed
}

// measure fills in the figures of a site.
func (f *layer2Figures) measure(s *site) error {
	s.awaitSegmentAtRest()
	if !s.keepalived {
		f.percentAtRest = percentOfCore(s.measureHolder())
		f.drained = s.measureMoves(
			func(holder *lab.Balancer) { s.buoy(holder, "drain") },
			func(former *lab.Balancer) { s.buoy(former, "undrain") })
	}
	f.killed = s.measureMoves((*lab.Balancer).KillHAProxy, func(former *lab.Balancer) { s.inTime(former.StartHAProxy) })
	f.lost = s.measureMoves(s.isolate, func(former *lab.Balancer) {
		s.check(errors.Join(former.Reconnect(lab.PrivateLink), former.Reconnect(lab.PublicLink)))
	})
	return nil
}

// awaitSegmentAtRest waits until the next fault may come. A warning about the earlier faults does not matter.
func (s *site) awaitSegmentAtRest() {
	s.pause(restTime)
	if s.keepalived {
		return
	}
	s.inTime(func(ctx context.Context) error {
		return sandbox.Poll(ctx, "the addresses to be settled, with a standby", func(ctx context.Context) error {
			status, err := s.lb(1).Status(ctx)
			if err == nil && (!status.IsSettled() || status.Next == nil) {
				err = errors.New(status.Summarize())
			}
			return err
		})
	})
}

// awaitSingleHolder returns the machine that has the first address, as soon as no other has it too.
func (s *site) awaitSingleHolder() (holder *lab.Balancer) {
	s.inTime(func(ctx context.Context) error {
		return sandbox.Poll(ctx, "a single holder", func(context.Context) error {
			if holder = s.Holder(); holder == nil {
				return errors.New("no machine has the first address, or several have")
			}
			return nil
		})
	})
	return holder
}

// measureMoves causes a fault at the holder and repairs it, several times. It returns the median of the times until
// another machine has announced all addresses.
func (s *site) measureMoves(fault, repair func(*lab.Balancer)) time.Duration {
	var samples []time.Duration
	for range layer2Samples {
		holder := s.awaitSingleHolder()
		if s.failure() != nil || holder == nil {
			return 0
		}
		took, err := s.measureMove(holder, fault)
		s.check(err)
		samples = append(samples, took.Round(time.Millisecond))
		s.pause(time.Second)
		repair(holder)
		if !s.keepalived { // An operator's transfer makes buoy forget the faults, which would damp the member.
			s.pause(restTime)
			s.buoy(holder, "transfer", holder.Name)
		}
		s.awaitSegmentAtRest()
	}
	slices.Sort(samples)
	return samples[layer2Samples/2]
}

// measureMove causes fault at holder, and returns when the router has heard another machine announce each address.
func (s *site) measureMove(holder *lab.Balancer, fault func(*lab.Balancer)) (took time.Duration, err error) {
	var former *net.Interface
	var frames *os.File
	err = errors.Join(
		holder.Host.Do(func() (err error) { former, err = net.InterfaceByName(string(lab.PublicLink)); return err }),
		s.Router.Do(func() (err error) { frames, err = listenForARP(); return err }))
	defer frames.Close()
	if err := errors.Join(err, frames.SetReadDeadline(time.Now().Add(3*startBound))); err != nil {
		return 0, err
	}
	missing := map[netip.Addr]bool{}
	for _, ip := range s.addresses() {
		missing[ip] = true
	}
	began := time.Now()
	faulted := make(chan struct{})
	go func() { // A drain returns long after the move.
		defer close(faulted)
		fault(holder)
	}()
	defer func() { <-faulted }()
	const senderMAC, senderIP = 22, 28 // where an ARP frame has them
	for frame := make([]byte, 64); len(missing) > 0; {
		if _, err := frames.Read(frame); err != nil {
			return 0, fmt.Errorf("%d addresses have not been announced: %w", len(missing), err)
		}
		if !bytes.Equal(frame[senderMAC:senderIP], former.HardwareAddr) {
			delete(missing, netip.AddrFrom4([4]byte(frame[senderIP:])))
		}
	}
	return time.Since(began), nil
}

// listenForARP returns a socket that receives all ARP frames of this network namespace.
func listenForARP() (*os.File, error) {
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, int(protocol))
	if err != nil {
		return nil, err
	}
	err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 16<<20)
	return os.NewFile(uintptr(fd), "packet socket"), err
}
