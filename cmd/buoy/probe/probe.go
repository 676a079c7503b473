package probe

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/oneline"
)

const (
	restoreWait = 3 * time.Minute // the longest time for moving the address back
	// lateWait is how long the cloud may still carry out a POST to which the client got no answer.
	lateWait = 10 * time.Second
	// outdatedWait is how long after an assign the cloud may still show an earlier holder.
	outdatedWait = 30 * time.Second
)

// Options say what to measure. IP, Between, Token and APIURL are required.
type Options struct {
	Cloud       string // DigitalOcean or Hetzner
	IP          netip.Addr
	Between     [2]int // the IDs of two droplets or servers, both of which serve
	Rounds      int    // there and back; at least 1
	URL         string // of the service behind the address
	APIURL      string
	MetadataURL string
	Token       string
	UserAgent   string
	Poll        time.Duration // between two reads of the API: address and action in turn
	Patience    time.Duration // how long to wait for the effects of a move
	Version     string
	Progress    func(format string, args ...any)
	// Locate returns the machine on which the probe runs; an error if that is not in the cloud.
	Locate func(context.Context) (Machine, error)
}

// Probe is one run. Not safe for concurrent use.
type Probe struct {
	o        Options
	api      *api
	service  *service
	metadata *metadata
	report   *Report

	baseline map[int][]response // the service's answers while the address did not move, by droplet

	restoreWait, lateWait, silentAfter time.Duration
}

// New returns a Probe that has sent nothing yet. An error is about one of the options.
func New(o Options) (*Probe, error) {
	api, err := newAPI(o)
	if err != nil {
		return nil, err
	}
	var metadata *metadata // Hetzner's does not show floating IPs
	if o.Cloud != Hetzner {
		if metadata, err = newMetadata(o.MetadataURL, o.IP); err != nil {
			return nil, err
		}
	}
	return &Probe{
		o: o, api: api, service: newService(o.URL), metadata: metadata, baseline: map[int][]response{},
		restoreWait: restoreWait, lateWait: lateWait, silentAfter: silentAfter,
		report: &Report{Cloud: cmp.Or(o.Cloud, DigitalOcean), machine: api.machine, Version: o.Version, IP: o.IP, Between: o.Between, Rounds: o.Rounds, Poll: o.Poll.String(), URL: o.URL},
	}, nil
}

// Close closes idle connections.
func (p *Probe) Close() { p.api.client.CloseIdleConnections() }

// Check returns the machine that holds the address, and changes nothing. It fails unless that is one of the two and the
// address is not moving.
func (p *Probe) Check(ctx context.Context) (holder int, err error) {
	h := p.api.get(ctx)
	switch {
	case !h.ok():
		return 0, fmt.Errorf("look up %s: %s", p.o.IP, h.Answer)
	case h.locked:
		return 0, fmt.Errorf("%s is locked: an action is in progress", p.o.IP)
	case !slices.Contains(p.o.Between[:], h.holder):
		return 0, fmt.Errorf("%s is held by %s; want one of the two", p.o.IP, h.name())
	}
	p.report.Home = h.holder
	if p.metadata == nil {
		return h.holder, nil
	}
	if droplet, _, err := p.metadata.get(ctx); err == nil && slices.Contains(p.o.Between[:], droplet) {
		p.report.Here = droplet
	}
	return h.holder, nil
}

// named returns a machine in the cloud's words.
func (p *Probe) named(machine int) string { return fmt.Sprintf("%s %d", p.api.machine, machine) }

func (p *Probe) other(machine int) int {
	if machine == p.o.Between[0] {
		return p.o.Between[1]
	}
	return p.o.Between[0]
}

// Run measures, and moves the address back to where Check found it, even if ctx ends. The report holds what was
// measured, also when there is an error. Call Check first.
func (p *Probe) Run(ctx context.Context) (*Report, error) {
	p.report.Begun = time.Now().UTC()
	err := p.measure(ctx)
	restoreErr := p.restore(ctx)
	p.report.Restored = restoreErr == nil
	p.report.Limits = p.api.limits
	if d := p.difference(); d != nil {
		p.report.Difference = oneline.Of(d.trait)
	}
	p.report.summarise()
	switch {
	case restoreErr == nil:
		return p.report, err
	case err == nil || ctx.Err() != nil: // the interrupt itself matters less
		return p.report, restoreErr
	}
	return p.report, fmt.Errorf("%w; and %w", err, restoreErr)
}

func (p *Probe) measure(ctx context.Context) error {
	home := p.report.Home
	p.baseline[home] = p.service.sample(ctx)
	if err := p.assignToHolder(ctx); err != nil {
		return err
	}
	ways := p.prepareWays(ctx)
	for round := range p.o.Rounds {
		for _, to := range []int{p.other(home), home} {
			p.o.Progress("round %d of %d: moving %s to %s", round+1, p.o.Rounds, p.o.IP, p.named(to))
			if err := p.move(ctx, to); err != nil {
				return fmt.Errorf("round %d, to %s: %w", round+1, p.named(to), err)
			}
			ways.measure(ctx, to, &p.report.Ways)
		}
	}
	return nil
}

// assignToHolder records how the API answers an assign to the machine that already holds the address.
func (p *Probe) assignToHolder(ctx context.Context) error {
	p.o.Progress("assigning the address to the %s that already has it", p.api.machine)
	a, err := p.api.assign(ctx, p.report.Home)
	if err != nil {
		return err
	}
	p.report.SameHolder = &a.Answer
	if !a.ok() {
		return nil
	}
	return p.follow(ctx, &Move{To: p.report.Home, from: p.other(p.report.Home)}, a)
}

// pause waits between two reads of the address while nothing is measured.
func (p *Probe) pause(ctx context.Context) error {
	return clock.Sleep(ctx, max(p.o.Poll, 500*time.Millisecond))
}

// restore moves the address back to where it was, even if ctx has ended.
func (p *Probe) restore(ctx context.Context) error {
	home := p.report.Home
	if ctx.Err() != nil {
		p.o.Progress("interrupted: making sure that %s is at %s, where it was; a second interrupt leaves it where it is", p.o.IP, p.named(home))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.restoreWait)
	defer cancel()
	for {
		h := p.api.get(ctx)
		recent := time.Since(p.api.posted) < outdatedWait
		switch {
		case !h.ok() || h.locked || time.Since(p.api.unanswered) <= p.lateWait:
		case h.holder == home && (!recent || p.api.target == home || p.api.target == 0):
			p.o.Progress("%s is at %s, where it was", p.o.IP, p.named(home))
			return nil
		default: // or it has just left, and the cloud does not show that yet
			p.moveBack(ctx, h)
		}
		if p.pause(ctx) != nil {
			return fmt.Errorf("%s IS NOT BACK at %s within %v (last seen: %s); move it: %s",
				p.o.IP, p.named(home), p.restoreWait, h, p.api.byHand(home))
		}
	}
}

// moveBack asks for the address, of which h was last seen, and waits until it has arrived.
func (p *Probe) moveBack(ctx context.Context, h holding) {
	home := p.report.Home
	p.o.Progress("moving %s back to %s; last seen at %s", p.o.IP, p.named(home), h.name())
	a, err := p.api.assign(ctx, home)
	switch {
	case err != nil:
	case a.ok():
		_ = p.follow(ctx, &Move{To: home, from: p.other(home)}, a) // the caller checks again
	case h.holder == home:
		p.api.target = 0 // it has not left
	default:
		p.o.Progress("not accepted: %s", a.Answer)
	}
}
