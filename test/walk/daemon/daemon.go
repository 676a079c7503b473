// Package daemon runs a cluster.Node on a simulated machine of package walk. It is compiled against both this release and the
// previous one, so it may use only names that exist in both, and converts the values that it exchanges with package host.
package daemon

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/events"
	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/walk/host"
)

// daemon is a host.Daemon.
type daemon struct {
	node *cluster.Node
	ctx  context.Context
	stop context.CancelCauseFunc
}

// Start is a host.Start.
func Start(m host.Machine) (host.Daemon, error) {
	dir := datadir.Memory("web", m.Member.Name)
	store := slowStore{m.Disk.Store, m.AwaitWrite}
	dir.Logs, dir.Stable, dir.Snapshots, dir.TestWrite = store, store, m.Disk.Snapshots, store.testWrite
	cfg := cluster.Config{
		Cluster: "web", Member: convert[fsm.Member](m.Member), Dir: dir,
		Timing:    cluster.Timing{Heartbeat: m.Heartbeat, Election: m.Heartbeat, Lease: m.Heartbeat / 2},
		Transport: func(raft.ServerAddressProvider) peernet.RaftTransport { return newHeartbeatTransport(m.Transport) },
		Peers:     peers{m}, Linked: m.Linked, Connect: m.Connect, Ports: []uint16{80},
		FloatingIPs: m.FloatingIPs, Spread: m.Spread, VerifyInterval: 30 * time.Second,
		Local: m.Local, MaxPerInstance: m.MaxPerInstance, SelfTestProvesWrite: m.SelfTestProvesWrite,
		Outside: convertOutside(m), Boottime: m.Boottime, Logger: m.Log,
		Notify: func(e fsm.Event) { m.Notify(convert[host.Event](e)) },
	}
	cfg.Faults, _ = m.Faults.(*events.FaultRecord)
	if m.Provider != nil {
		cfg.Claimer = assigner.New(m.Provider, m.Log)
	}
	if m.Warnings != nil {
		cfg.Warnings = func() []view.Finding { return convert[[]view.Finding](m.Warnings()) }
	}
	cfg.Guard = m.Guard
	cfg.Manual, _ = m.Provider.(cluster.ManualAddresses)
	cfg.Interfaces, cfg.Outside.HasCarrier = convert[*fsm.Interfaces](m.Interfaces), m.Outside.HasCarrier
	cfg.Compare = func(ctx context.Context, ip, _ netip.Addr, _ []uint16) placement.Round {
		return convert[placement.Round](m.Compare(ctx, ip))
	}
	node, err := cluster.Open(cfg)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancelCause(context.Background())
	return daemon{node, ctx, stop}, nil
}

func convertOutside(m host.Machine) *outside.Options {
	o := &outside.Options{
		Network: publicNetwork{m.Outside.Network}, ReadPublicAddress: m.Outside.ReadPublicAddress, WatchLinks: m.Outside.WatchLinks,
		Carrying: outside.Carrying(m.Outside.Carrying), Settings: convert[outside.Settings](m.Outside.Settings),
	}
	if m.Outside.Locate != nil {
		o.Locate = func(ctx context.Context) outside.Location { return outside.Location(m.Outside.Locate(ctx)) }
	}
	return o
}

// publicNetwork is the host's network as an outside.Network.
type publicNetwork struct{ host.Network }

func (n publicNetwork) Sample(q outside.Query) (outside.Sample, error) {
	sample, err := n.Network.Sample(host.Query(q))
	return convert[outside.Sample](sample), err
}

func (d daemon) Run() (left bool, err error) {
	err = d.node.Run(d.ctx)
	d.stop(nil)
	if errors.Is(err, cluster.ErrLeft) {
		return true, nil
	}
	return false, err
}

func (d daemon) Stop(restart bool) {
	if restart {
		d.stop(cluster.ErrRestart)
	}
	d.stop(nil)
}

func (d daemon) Init(ctx context.Context) error { return d.node.Members.Init(ctx) }

func (d daemon) Join(ctx context.Context, address string) error {
	return d.node.Members.Join(ctx, address, false, func(string) {})
}

func (d daemon) Leave(ctx context.Context) error { return d.node.Members.Leave(ctx, func(string) {}) }

func (d daemon) Status() host.Status {
	own := d.node.Status()
	s := convert[host.Status](own)
	s.History = convert[host.Transitions](own.History)
	return s
}

func (d daemon) SetHealth(checks []host.Check, returning bool) {
	own := make([]fsm.Check, len(checks))
	for i, c := range checks {
		own[i] = convert[fsm.Check](c)
		own[i].Service = convert[*fsm.Service](c.Service) // It is not part of the JSON.
	}
	d.node.SetHealth(own, returning, time.Millisecond)
}

func (d daemon) SetBridge(b *host.Bridge) { d.node.SetBridge(convert[*fsm.Bridge](b)) }

func (d daemon) SetClientPorts(ports *host.ClientPorts) {
	d.node.SetClientPorts(convert[*fsm.ClientPorts](ports))
}

func (d daemon) PeerGone(id string) { d.node.PeerGone(id) }

func (d daemon) StopWatching() {
	m := d.node.Contact().Member
	d.node.SetPolicy(cluster.Policy{Priority: m.Priority, Preempt: m.Preempt, RestartGrace: m.RestartGrace, Ports: []uint16{80}})
}
