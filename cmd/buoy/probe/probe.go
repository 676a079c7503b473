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
	"github.com/buoy-lb/buoy/internal/redact"
)

const (
	// restoreTimeout is the longest time for moving the address back.
	restoreTimeout = 3 * time.Minute
	// lateAssignWindow is how long the cloud may still carry out a POST to which the client got no answer.
	lateAssignWindow = 10 * time.Second
	// staleHolderWindow is how long after an assign the cloud may still show an earlier holder.
	staleHolderWindow = 30 * time.Second
)

// Options say what to measure. IP, Between, Token and APIURL are required.
type Options struct {
	Cloud       string // DigitalOcean or Hetzner
	IP          netip.Addr
	Between     [2]int // the IDs of two droplets or servers, both of which serve
	Rounds      int    // how often the address moves there and back; at least 1
	URL         string // the URL of the service behind the address
	APIURL      string
	MetadataURL string
	Token       string
	UserAgent   string
	// the interval between two reads of the API, which read the address and the action in turn
	Poll          time.Duration
	EffectTimeout time.Duration // how long to wait for the effects of a move
	Version       string
	Progress      func(format string, args ...any)
	// Locate returns the machine on which the probe runs; an error if that is not in the cloud.
	Locate func(context.Context) (Machine, error)
}

// Probe is one run. Not safe for concurrent use.
type Probe struct {
	options  Options
	api      *api
	service  *service
	metadata *metadataClient
	report   *Report

	baseline map[int][]response // the service's answers while the address did not move, by droplet

	restoreTimeout, lateAssignWindow, silenceTimeout time.Duration
}

// New returns a Probe that has sent nothing yet. An error is about one of the options.
func New(o Options) (*Probe, error) {
	api, err := newAPI(o)
	if err != nil {
		return nil, err
	}
	var metadata *metadataClient // It stays nil at Hetzner, whose metadata does not show floating IPs.
	if o.Cloud != Hetzner {
		metadata, err = newMetadataClient(o.MetadataURL, o.IP)
		if err != nil {
			return nil, err
		}
	}
	return &Probe{
		options: o, api: api, service: newService(o.URL), metadata: metadata, baseline: map[int][]response{},
		restoreTimeout: restoreTimeout, lateAssignWindow: lateAssignWindow, silenceTimeout: silenceTimeout,
		report: &Report{
			Cloud: cmp.Or(o.Cloud, DigitalOcean), machineNoun: api.machineNoun, Version: o.Version,
			IP: o.IP, Between: o.Between, Rounds: o.Rounds, Poll: o.Poll.String(), URL: redact.URL(o.URL),
		},
	}, nil
}

// Close closes idle connections.
func (p *Probe) Close() { p.api.client.CloseIdleConnections() }

// Check returns the machine that holds the address, and moves nothing. It fails unless the holder is one of the two machines
// and the address is not moving.
func (p *Probe) Check(ctx context.Context) (holder int, err error) {
	h := p.api.fetchAddressState(ctx)
	switch {
	case !h.isSuccess():
		return 0, fmt.Errorf("look up %s: %s", p.options.IP, h.Answer)
	case h.locked:
		return 0, fmt.Errorf("%s is locked: an action is in progress", p.options.IP)
	case !slices.Contains(p.options.Between[:], h.holder):
		return 0, fmt.Errorf("%s is held by %s; want one of the two", p.options.IP, h.describeHolder())
	}
	p.report.Home = h.holder
	if p.metadata == nil {
		return h.holder, nil
	}
	if droplet, _, err := p.metadata.fetchSelf(ctx); err == nil && slices.Contains(p.options.Between[:], droplet) {
		p.report.Here = droplet
	}
	return h.holder, nil
}

// describeMachine returns a machine in the cloud's words, such as "droplet 42".
func (p *Probe) describeMachine(machine int) string {
	return fmt.Sprintf("%s %d", p.api.machineNoun, machine)
}

func (p *Probe) otherMachine(machine int) int {
	if machine == p.options.Between[0] {
		return p.options.Between[1]
	}
	return p.options.Between[0]
}

// Run measures, and moves the address back to where Check found it, even if ctx ends. The report holds what was
// measured, also when there is an error. Call Check first.
func (p *Probe) Run(ctx context.Context) (*Report, error) {
	p.report.Begun = time.Now().UTC()
	err := p.measureRounds(ctx)
	restoreErr := p.restoreAddress(ctx)
	p.report.Restored = restoreErr == nil
	p.report.Limits = p.api.limits
	if d := p.compareBaselines(); d != nil {
		p.report.Difference = oneline.Of(d.trait)
	}
	p.report.summariseTimes()
	switch {
	case restoreErr == nil:
		return p.report, err
	case err == nil || ctx.Err() != nil:
		// After an interrupt, it matters more that the address is not back.
		return p.report, restoreErr
	}
	return p.report, fmt.Errorf("%w; and %w", err, restoreErr)
}

// measureRounds samples the service, and then moves the address there and back in each round.
func (p *Probe) measureRounds(ctx context.Context) error {
	home := p.report.Home
	p.baseline[home] = p.service.takeSample(ctx)
	if err := p.assignToHolder(ctx); err != nil {
		return err
	}
	ways := p.newReachabilityProber(ctx)
	for round := range p.options.Rounds {
		for _, to := range []int{p.otherMachine(home), home} {
			p.options.Progress("round %d of %d: moving %s to %s", round+1, p.options.Rounds, p.options.IP, p.describeMachine(to))
			if err := p.measureMove(ctx, to); err != nil {
				return fmt.Errorf("round %d, to %s: %w", round+1, p.describeMachine(to), err)
			}
			ways.probeAfterMove(ctx, to, &p.report.Reachability)
		}
	}
	return nil
}

// assignToHolder records how the API answers an assign to the machine that already holds the address.
func (p *Probe) assignToHolder(ctx context.Context) error {
	p.options.Progress("assigning the address to the %s that already has it", p.api.machineNoun)
	a, err := p.api.assignAddress(ctx, p.report.Home)
	if err != nil {
		return err
	}
	p.report.SameHolder = &a.Answer
	if !a.isSuccess() {
		return nil
	}
	return p.followMove(ctx, &Move{To: p.report.Home, from: p.otherMachine(p.report.Home)}, a)
}

// waitBetweenReads waits between two reads of the address while nothing is measured.
func (p *Probe) waitBetweenReads(ctx context.Context) error {
	return clock.Sleep(ctx, max(p.options.Poll, 500*time.Millisecond))
}

// restoreAddress moves the address back to where it was, even if ctx has ended.
func (p *Probe) restoreAddress(ctx context.Context) error {
	home := p.report.Home
	if ctx.Err() != nil {
		p.options.Progress("interrupted: making sure that %s is at %s, where it was; a second interrupt leaves it where it is", p.options.IP, p.describeMachine(home))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.restoreTimeout)
	defer cancel()
	for {
		h := p.api.fetchAddressState(ctx)
		recent := time.Since(p.api.lastPostAt) < staleHolderWindow
		switch {
		case !h.isSuccess() || h.locked || time.Since(p.api.lastUnansweredAt) <= p.lateAssignWindow:
			// The holder is unknown or may still change, so the address is read again.
		case h.holder == home && (!recent || p.api.target == home || p.api.target == 0):
			p.options.Progress("%s is at %s, where it was", p.options.IP, p.describeMachine(home))
			return nil
		default:
			// The address is elsewhere, or it has just left and the cloud does not show that yet.
			p.moveBack(ctx, h)
		}
		if p.waitBetweenReads(ctx) != nil {
			return fmt.Errorf("%s IS NOT BACK at %s within %v (last seen: %s); move it: %s",
				p.options.IP, p.describeMachine(home), p.restoreTimeout, h, p.api.manualCommand(home))
		}
	}
}

// moveBack assigns the address to the machine where it was, and waits until it has arrived. h is the last state that was
// read.
func (p *Probe) moveBack(ctx context.Context, h addressState) {
	home := p.report.Home
	p.options.Progress("moving %s back to %s; last seen at %s", p.options.IP, p.describeMachine(home), h.describeHolder())
	a, err := p.api.assignAddress(ctx, home)
	switch {
	case err != nil:
	// ctx has ended, which the caller notices.
	case a.isSuccess():
		_ = p.followMove(ctx, &Move{To: home, from: p.otherMachine(home)}, a) // The caller reads the address again.
	case h.holder == home:
		p.api.target = 0 // The address has not left.
	default:
		p.options.Progress("not accepted: %s", a.Answer)
	}
}
