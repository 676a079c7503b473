package aws

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/assignertest"
	"github.com/buoy-lb/buoy/assigner/awstest"
	"github.com/buoy-lb/buoy/assigner/cloudhttp"
)

func TestConforms(t *testing.T) {
	faults := map[assignertest.Fault]awstest.Fault{
		assignertest.None:        {},
		assignertest.RateLimited: {Effect: awstest.Refuse, Code: "RequestLimitExceeded"},
		assignertest.Unavailable: {Effect: awstest.HTML},
		assignertest.Refused:     {Effect: awstest.Refuse, Code: "AuthFailure"},
		assignertest.Foreign:     {Effect: awstest.Empty},
		assignertest.LostReply:   {Action: awstest.Associate, Effect: awstest.Drop, Accepted: true},
		assignertest.Hang:        {Action: awstest.Associate, Effect: awstest.Hang},
	}
	assignertest.Run(t, func(t *testing.T) *assignertest.Cloud {
		r := newRegion(t)
		return &assignertest.Cloud{
			Provider: r.newProvider(lb1), IP: ip, Self: lb1, Other: lb2,
			SetHolder: func(instance string) { r.Steal(ip, instance) },
			Holder:    func() string { return r.Holder(ip) },
			Writes:    func() int { return len(r.Writes()) },
			Fail: func(f assignertest.Fault) bool {
				r.ClearFaults()
				fault, possible := faults[f]
				r.Inject(fault)
				return possible
			},
		}
	})
}

// TestTicketIsCheckedInsideTheWrite lets the ticket expire while the provider connects. A check before the request would
// not notice that.
func TestTicketIsCheckedInsideTheWrite(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region, _ *Provider) {
		var expiry error
		expired, expiresAtDial := errors.New("the ticket has expired"), false
		p := r.newProvider(lb1, onDial(func() {
			if expiresAtDial {
				expiry = expired
			}
		}))
		mustRead(t, p)
		p.Close()
		expiresAtDial = true
		before := r.apiBytes.Load()
		_, err := p.Claim(t.Context(), ip, lb1, func() error { return expiry })
		if sent := r.apiBytes.Load() - before; assigner.ClassOf(err) != assigner.NoRight || !errors.Is(err, expired) || sent != 0 {
			t.Errorf("Claim = %v after %d bytes; want the check's error and no byte", err, sent)
		}
	})
}

func TestWriteWithoutATicketIsNotSent(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region, p *Provider) {
		mustRead(t, p)
		err := p.sendForm(t.Context(), urgentMargin, p.newAssociation(ip, lb1), &struct{}{})
		if !errors.Is(err, cloudhttp.ErrNoPermit) || len(r.Writes()) != 0 {
			t.Errorf("%v, writes %+v; want it refused here", err, r.Writes())
		}
	})
}

// TestClaimIsNeverRepeated closes a kept connection instead of answering. net/http repeats a read then.
func TestClaimIsNeverRepeated(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region, p *Provider) {
		mustRead(t, p)
		r.Inject(awstest.Fault{Action: awstest.Describe, Effect: awstest.Drop, Count: 1})
		mustRead(t, p)
		r.Inject(awstest.Fault{Action: awstest.Associate, Effect: awstest.Drop, Count: 1})
		if _, err := p.Claim(t.Context(), ip, lb1, allow); assigner.ClassOf(err) != assigner.Shared || len(r.Writes()) != 1 {
			t.Errorf("Claim = %v, writes %+v; want a shared fault after one write", err, r.Writes())
		}
	})
}

// TestPreparedClaimIsOneRequest wants none of the ticket's time spent on the metadata service or on reads.
func TestPreparedClaimIsOneRequest(t *testing.T) {
	inRegion(t, func(t *testing.T, r *region, p *Provider) {
		if err := p.Prepare(t.Context(), ip, lb2, false); err != nil {
			t.Fatal(err)
		}
		before := r.Requests(awstest.Describe) + r.Requests(awstest.MetadataService)
		if _, err := p.Claim(assigner.WithEpoch(t.Context(), 12), ip, lb2, allow); err != nil {
			t.Fatal(err)
		}
		if more := r.Requests(awstest.Describe) + r.Requests(awstest.MetadataService) - before; more != 0 {
			t.Errorf("%d requests besides the claim", more)
		}
		if w := r.Writes(); len(w) != 1 || w[0].From != lb1 || w[0].IP != ip || w[0].Instance != lb2 || w[0].Node != "lb1" || w[0].Epoch != 12 {
			t.Errorf("writes %+v", w)
		}
	})
}

// onDial returns an option that calls hook before each new connection.
func onDial(hook func()) func(*cloudhttp.Options) {
	return func(o *cloudhttp.Options) {
		dial := o.Dial
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			hook()
			return dial(ctx, network, address)
		}
	}
}
