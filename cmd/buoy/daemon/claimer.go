package daemon

import (
	"context"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/assigner/layer2"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/api"
)

// measuredClaimer is a Claimer that records the outcome and duration of each claim in the metrics.
type measuredClaimer struct {
	*assigner.Claimer
	metrics *api.Metrics
}

// newClaimer returns a Claimer for p that records metrics. It returns a nil interface if p is nil, as on a witness.
func newClaimer(p assigner.Provider, m *api.Metrics, log hclog.Logger) cluster.Claimer {
	if p == nil {
		return nil
	}
	return measuredClaimer{assigner.New(p, log), m}
}

// newGuard returns the Guard of p, which cfg has configured. It returns a nil interface without keep_without_majority.
func newGuard(p assigner.Provider, cfg config.Provider) cluster.Guard {
	if segment, isLayer2 := p.(*layer2.Provider); isLayer2 && cfg.Layer2.KeepWithoutMajority {
		return segment.Guard()
	}
	return nil
}

// describeInterfaces returns the interfaces of p, which cfg has configured, or nil without other_interfaces.
func describeInterfaces(p assigner.Provider, cfg config.Provider) *fsm.Interfaces {
	segment, isLayer2 := p.(*layer2.Provider)
	if !isLayer2 || cfg.Layer2.OtherInterfaces == nil {
		return nil
	}
	return &fsm.Interfaces{
		Main: cfg.Layer2.Interface, Others: cfg.Layer2.OtherInterfaces, OtherMACs: segment.ListOtherMACs(),
	}
}

// claimingNode is the daemon's wiring.Node. The provider gets it before the cluster node is opened.
type claimingNode struct{ parts *parts }

// NoteLapse needs the cluster node, but only a claim of that node can lapse.
func (c claimingNode) NoteLapse(ip netip.Addr, term uint64) { c.parts.node.NoteLapse(ip, term) }

// InstanceOf asks the cluster node. While the daemon starts, it knows no member.
func (c claimingNode) InstanceOf(mac string) string {
	if node := c.parts.node; node != nil {
		return node.InstanceOf(mac)
	}
	return mac
}

// IsMember asks the cluster node or, while the daemon starts, the data directory.
func (c claimingNode) IsMember() bool {
	if node := c.parts.node; node != nil {
		return len(node.LastStatus().Members) > 0
	}
	cfg := c.parts.cfg
	if !datadir.HasDatabase(cfg.Node.DataDir) {
		return false
	}
	dir, err := openDataDir(cfg)
	if err != nil {
		return true // The start fails with that error in a moment.
	}
	hasCluster := dir.HasCluster()
	_ = dir.Close() // After an error, the start cannot open the directory, and says so.
	return hasCluster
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
