package digitalocean

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/digitalocean/godo"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// stuckAfter is the age at which an action in progress counts as stuck, and is ignored. It is long because a slow action
// must be waited for: a claim in the meantime would be refused, and the refusal would count as this node's fault.
const stuckAfter = 5 * time.Minute

// actionErrored is the status of a failed action. godo has no constant for it.
const actionErrored = "errored"

// Holder reads the address. An answer without a holder is an error of class Own unless the token can see droplets.
//
// For an IPv6 address Holder first reads whether an action is pending, so that an action that completes between the two
// reads is seen with its result. A routine verification omits the first read: at worst, a claim that follows is refused.
func (p *Provider) Holder(ctx context.Context, ip netip.Addr) (h assigner.Holding, err error) {
	if canonicalIP(ip).Is6() && !assigner.IsRoutine(ctx) {
		h.Locked, err = p.readIPv6Lock(ctx)
		if err != nil {
			return assigner.Holding{}, err
		}
	}
	r, err := p.readReservation(ctx, ip)
	if err != nil {
		return assigner.Holding{}, err
	}
	h.Locked = h.Locked || r.locked
	if r.droplet == nil {
		return h, p.checkSeesDroplets(ctx)
	}
	h.Instance = strconv.Itoa(r.droplet.ID)
	return h, nil
}

// Locked reports whether an action is pending on the address or, for IPv6, on any IPv6 address.
func (p *Provider) Locked(ctx context.Context, ip netip.Addr) (bool, error) {
	if canonicalIP(ip).Is6() {
		return p.readIPv6Lock(ctx)
	}
	r, err := p.readReservation(ctx, ip)
	return err == nil && r.locked, err
}

// readIPv6Lock reads the account's actions, and reports whether an action is pending on any IPv6 address.
func (p *Provider) readIPv6Lock(ctx context.Context) (bool, error) {
	token := p.Token.Generation()
	actions, err := reservedIPv6{p.api}.listActions(ctx, "")
	if err != nil {
		return false, explainMissingScope("actions:read", classifyError("list of actions", err))
	}
	p.seesActions.Store(token)
	return slices.ContainsFunc(actions, isRunning), nil
}

// isRunning reports whether an action is in progress, and not stuck.
func isRunning(a godo.Action) bool {
	return !hasEnded(a) && (a.StartedAt == nil || time.Since(a.StartedAt.Time) < stuckAfter)
}

// hasEnded reports whether an action has a status that is known to be final. Any other status, such as "new", is not.
func hasEnded(a godo.Action) bool {
	return a.Status == godo.ActionCompleted || a.Status == actionErrored || a.Status == "done"
}

// readReservation reads the reserved IP from the API, and checks that the answer is about that address.
func (p *Provider) readReservation(ctx context.Context, ip netip.Addr) (*reservation, error) {
	ip = canonicalIP(ip)
	token := p.Token.Generation()
	r, err := p.selectFamilyAPI(ip).getAddress(ctx, ip.String())
	switch {
	case err != nil:
		err = classifyError("reserved IP "+ip.String(), err)
		if e, ok := errors.AsType[*cloudhttp.APIError](err); ok && e.Status == http.StatusNotFound {
			e.Reason = fmt.Errorf("%w: %w", e.Reason, assigner.ErrNoAddress)
		}
		return nil, err
	case r == nil:
		return nil, cloudhttp.NewInvalidAnswerError("the answer about reserved IP %s is empty", ip)
	case r.parseIP() != ip:
		return nil, cloudhttp.NewInvalidAnswerError("reserved IP %s was asked for, the answer is about %q", ip, oneline.Of(r.ip))
	case r.droplet == nil:
		return r, nil
	case r.droplet.ID < 1:
		return nil, cloudhttp.NewInvalidAnswerError("reserved IP %s is held by a droplet without an ID", ip)
	}
	p.seesDroplets.Store(token)
	return r, nil
}

// checkSeesDroplets returns an error unless the token can see droplets. Without the scope droplet:read every address
// seems to have no holder, and no claim would ever be confirmed.
func (p *Provider) checkSeesDroplets(ctx context.Context) error {
	if p.seesDroplets.Load() == p.Token.Generation() {
		return nil
	}
	self, err := p.SelfNumber(ctx)
	if err != nil {
		return err
	}
	if _, err := p.readRegion(ctx, self); err != nil {
		return fmt.Errorf("the address seems to have no holder, but this token may not be allowed to see it: %w", err)
	}
	return nil
}

// Prepare delays a repeated claim of ip until claimInterval has passed since the last claim for the same droplet.
// DigitalOcean has confused a droplet's addresses after quick changes (flipop, pull request 11).
func (p *Provider) Prepare(ctx context.Context, ip netip.Addr, instance string, repeated bool) error {
	last := p.LastClaim(canonicalIP(ip))
	wait := time.Until(last.At.Add(p.minClaimInterval))
	if !repeated || wait <= 0 || last.Instance != instance {
		return nil
	}
	return clock.Sleep(ctx, wait)
}

// Claim requests the address: POST .../{ip}/actions. It returns the ID of DigitalOcean's action.
func (p *Provider) Claim(ctx context.Context, ip netip.Addr, instance string, check func() error) (string, error) {
	ip = canonicalIP(ip)
	return p.WriteNumberedClaim(ctx, ip, instance, check, func(ctx context.Context, droplet int64) (int64, error) {
		action, err := p.selectFamilyAPI(ip).assignAddress(ctx, ip.String(), int(droplet))
		switch {
		case err != nil:
			return 0, classifyClaimError(ip, droplet, err)
		case action == nil:
			return 0, nil
		}
		return int64(action.ID), nil
	})
}

// Pending reads the action and reports whether it is in progress. If the API does not find the action, or returns an
// unknown status, the result is whether the address is locked.
func (p *Provider) Pending(ctx context.Context, ip netip.Addr, action string) (bool, error) {
	ip = canonicalIP(ip)
	return p.ActionRunning(ctx, ip, action, func(ctx context.Context, id int64) (*cloudhttp.Action, error) {
		a, err := p.selectFamilyAPI(ip).getAction(ctx, ip.String(), int(id))
		if err != nil {
			err = classifyError(fmt.Sprintf("action %d", id), err)
			if status, _, _ := Refusal(err); status == http.StatusNotFound {
				return nil, nil
			}
			return nil, err
		}
		switch {
		case a == nil || int64(a.ID) != id:
			return nil, cloudhttp.NewInvalidAnswerError("action %d was asked for, the answer is about another or none", id)
		case a.Status == godo.ActionInProgress:
			return &cloudhttp.Action{Running: true}, nil
		case hasEnded(*a):
			return &cloudhttp.Action{Failed: a.Status == actionErrored}, nil
		}
		return nil, nil
	}, p.Holder)
}
