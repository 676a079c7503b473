package daemon

import (
	"context"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/internal/api"
	"github.com/buoy-lb/buoy/internal/keep"
)

// measuredClaimer is a Claimer that records the outcome and duration of each claim in the metrics.
type measuredClaimer struct {
	*assigner.Claimer
	metrics *api.Metrics
}

// keepingClaimer is the Claimer of a node with keep_without_majority.
type keepingClaimer struct {
	measuredClaimer
	keep.Guard
}

// newClaimer returns a Claimer for p, which cfg has configured, that records metrics. It returns a nil interface if p is nil, as on a
// witness.
func newClaimer(p assigner.Provider, cfg config.Provider, m *api.Metrics, log hclog.Logger) cluster.Claimer {
	if p == nil {
		return nil
	}
	claimer := measuredClaimer{assigner.New(p, log), m}
	if segment, isLayer2 := p.(*layer2.Provider); isLayer2 && cfg.Layer2.KeepWithoutMajority {
		return keepingClaimer{claimer, segment.Guard()}
	}
	return claimer
}

// tokenRenewedFunc returns the function that reports whether p has got a new token, or nil if p has no such function.
func tokenRenewedFunc(p assigner.Provider) func() bool {
	if t, ok := p.(interface{ PollRenewal() bool }); ok {
		return t.PollRenewal
	}
	return nil
}

// Ensure makes r.IP point to r.Instance.
func (c measuredClaimer) Ensure(ctx context.Context, r assigner.Request) (assigner.Outcome, error) {
	begun := time.Now()
	out, err := c.Claimer.Ensure(ctx, r)
	c.metrics.CountClaim(classifyOutcome(out, err), time.Since(begun))
	return out, err
}

// classifyOutcome returns the result of Ensure as the metrics count it.
func classifyOutcome(out assigner.Outcome, err error) api.ClaimOutcome {
	switch {
	case err == nil && out.Moved:
		return api.ClaimMoved
	case err == nil:
		return api.ClaimHeld
	}
	switch assigner.ClassOf(err) {
	case assigner.Own:
		return api.ClaimOwnFault
	case assigner.Pending:
		return api.ClaimPending
	case assigner.NoRight:
		return api.ClaimCancelled
	default:
		return api.ClaimSharedFault
	}
}
