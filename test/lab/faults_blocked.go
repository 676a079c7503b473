package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/clock"
)

// This file has the faults in which HAProxy answers, and the clients get nothing all the same. They need a public side.

const (
	// rescueBound is safety rule 8: how long buoy may keep the address where clients get nothing.
	rescueBound = 10 * time.Minute
	// noticeBound is how long buoy may need to notice that on a busy site: 31 s until it may probe again after an earlier suspicion,
	// then 9 s, and room.
	noticeBound = 45 * time.Second
	// probesSteady is how long the probes from outside need after a start until each has worked. Only then does their loss count.
	probesSteady = 16 * time.Second
	// serversReturn is how long HAProxy needs to use a server again, and room.
	serversReturn = 4 * time.Second
	// holderSteady is how long a new holder serves before it is blocked. Clients must have come for 5 s until it notices that they
	// stop. And if the lab has transferred the address to it just after a cut, its backend must count as working again: until
	// then, buoy takes a failure of that backend for the one that the operator has accepted.
	holderSteady = serversReturn + fsm.BrokenAfter + time.Second
)

// blockage is a way to block a balancer, and to repair it.
type blockage struct{ begin, end func(*Balancer) error }

func blockedFaults() []Fault {
	servers := blockage{(*Balancer).LoseServers, (*Balancer).RegainServers}
	firewall := blockage{(*Balancer).CloseFirewall, (*Balancer).OpenFirewall}
	address := blockage{(*Balancer).LoseAddress, (*Balancer).RegainAddress}
	delivery := blockage{(*Balancer).StopDelivery, (*Balancer).ResumeDelivery}
	return []Fault{
		servers.once("servers-lost", "all servers refuse the balancer"),
		firewall.once("firewall-closed", "public firewall closed"),
		address.once("address-lost", "anchor address removed"),
		delivery.once("address-dead", "the cloud delivers nothing to the balancer"),
		servers.twice("servers-follow", "all servers refuse the holder, and then the next"),
		firewall.twice("firewall-follows", "firewall closed on the holder, and then on the next"),
	}
}

// once returns the fault that blocks the victim until the client is served elsewhere.
func (k blockage) once(key, title string) Fault {
	return Fault{
		Key: key, Title: title, Public: true, Long: rescueBound,
		Begin: func(ctx context.Context, s *Scene) error { return k.block(ctx, s, s.Victim) },
		End:   func(ctx context.Context, s *Scene) error { return k.repairAfterRescue(ctx, s.Victim) },
	}
}

// twice returns the fault that follows the address to the next holder. buoy then doubts the evidence, and waits before it moves the
// address again.
func (k blockage) twice(key, title string) Fault {
	f := k.once(key, title)
	f.Long = 2 * rescueBound
	f.End = func(ctx context.Context, s *Scene) error {
		if err := k.repairAfterRescue(ctx, s.Victim); err != nil {
			return err
		}
		next := s.Holder()
		if next == nil {
			return errors.New("no member holds the address")
		}
		if err := k.block(ctx, s, next); err != nil {
			return err
		}
		return k.repairAfterRescue(ctx, next)
	}
	return f
}

// block blocks b, once the holder has served for a while.
func (k blockage) block(ctx context.Context, s *Scene, b *Balancer) error {
	if err := pause(ctx, holderSteady); err != nil {
		return err
	}
	s.struck = cmp.Or(s.struck, clock.Boottime())
	b.cond.Blocked = true
	return k.begin(b)
}

// repairAfterRescue waits until the client is served although b is blocked, and then repairs b.
func (k blockage) repairAfterRescue(ctx context.Context, b *Balancer) error {
	// The lab waits longer than the judge allows, so that the judge reports a rescue that is late.
	rescue, cancel := context.WithTimeout(ctx, rescueBound+settleTimeout)
	defer cancel()
	if err := b.world.awaitRescue(rescue, b); err != nil {
		return fmt.Errorf("%s is blocked: %w", b.Name, err)
	}
	b.cond.Blocked = false
	return errors.Join(k.end(b), pause(ctx, serversReturn))
}
