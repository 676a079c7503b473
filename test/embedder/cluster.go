package main

import (
	"context"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/assigner"
	"github.com/buoy-lb/buoy/cluster"
	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/membership"
	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// This file uses the names of package cluster.

var _ = hasType[func(cluster.Config) (*cluster.Node, error)](cluster.Open)

func _(config *cluster.Config) {
	hasType[*string](&config.Cluster)
	hasType[*fsm.Member](&config.Member)
	hasType[**datadir.Dir](&config.Dir)
	hasType[*cluster.Timing](&config.Timing)
	hasType[*func(raft.ServerAddressProvider) peernet.RaftTransport](&config.Transport)
	hasType[*cluster.Peers](&config.Peers)
	hasType[*func(string) bool](&config.Linked)
	hasType[*cluster.Claimer](&config.Claimer)
	hasType[*cluster.Guard](&config.Guard)
	hasType[*func() bool](&config.PollRenewal)
	hasType[*bool](&config.SelfTestProvesWrite)
	hasType[*bool](&config.MoveTakesPublicAddress)
	hasType[*[]netip.Addr](&config.FloatingIPs)
	hasType[*bool](&config.Local)
	hasType[*bool](&config.Spread)
	hasType[*int](&config.MaxPerInstance)
	hasType[*[]string](&config.Seeds)
	hasType[*int](&config.Expect)
	hasType[*[]uint16](&config.Ports)
	hasType[*func(context.Context, string) error](&config.Connect)
	hasType[**outside.Options](&config.Outside)
	hasType[*cluster.Comparer](&config.Compare)
	hasType[*func(context.Context, netip.Addr, []uint16)](&config.PrepareComparison)
	hasType[*time.Duration](&config.VerifyInterval)
	hasType[*func(fsm.Event)](&config.Notify)
	config.Faults, config.Warnings = nil, nil // Their types are not promised.
	hasType[*hclog.Logger](&config.Logger)
	hasType[*func() time.Duration](&config.Boottime)
}

func _(timing *cluster.Timing) {
	hasType[*time.Duration](&timing.Heartbeat)
	hasType[*time.Duration](&timing.Election)
	hasType[*time.Duration](&timing.Lease)
}

func _(policy *cluster.Policy) {
	hasType[*int](&policy.Priority)
	hasType[*bool](&policy.Preempt)
	hasType[*time.Duration](&policy.PreemptDelay)
	hasType[*time.Duration](&policy.RestartGrace)
	hasType[*time.Duration](&policy.MoveAfter)
	hasType[*bool](&policy.Pair)
	hasType[*bool](&policy.LacksAlerts)
	hasType[*[]uint16](&policy.Ports)
	hasType[*outside.Settings](&policy.Outside)
}

type clusterPeers interface {
	Confirm(context.Context, string, string, fsm.LostQuery) (fsm.LostAnswer, error)
	Do(context.Context, string, string, fsm.Request) (string, error)
	Forward(context.Context, string, string, fsm.Report) error
	Holder(context.Context, string, string, netip.Addr) (string, error)
	IsMember(context.Context, string, string) (fsm.Membership, error)
	Join(context.Context, string, string, fsm.Contact) error
	Probe(context.Context, string, string) (fsm.Contact, error)
}

var (
	_ = hasType[cluster.Peers](clusterPeers(nil))
	_ = hasType[clusterPeers](cluster.Peers(nil))
)

type clusterClaimer interface {
	Ensure(context.Context, assigner.Request) (assigner.Outcome, error)
	Hint(context.Context) ([]netip.Addr, error)
	Holder(context.Context, netip.Addr) (assigner.Holding, error)
	Release(context.Context, uint64, ...netip.Addr) error
	SelfTest(context.Context, ...netip.Addr) error
}

var (
	_ = hasType[cluster.Claimer](clusterClaimer(nil))
	_ = hasType[clusterClaimer](cluster.Claimer(nil))
	_ = hasType[cluster.Claimer](new(assigner.Claimer))
)

type clusterGuard interface {
	CanKeep(context.Context, ...netip.Addr) bool
	IsKept(netip.Addr) bool
	Keep(context.Context, uint64)
}

var (
	_ = hasType[cluster.Guard](clusterGuard(nil))
	_ = hasType[clusterGuard](cluster.Guard(nil))
)

var _ = hasType[func(context.Context, netip.Addr, netip.Addr, []uint16) placement.Round](cluster.Comparer(nil))

func _(node *cluster.Node) {
	hasType[**membership.Manager](&node.Members)
	hasType[func() bool](node.Alive)
	hasType[func(context.Context, fsm.LostQuery) fsm.LostAnswer](node.Confirm)
	hasType[func() fsm.Contact](node.Contact)
	hasType[func() fsm.Demand](node.Demand)
	hasType[func(context.Context, fsm.Request) (string, error)](node.Do)
	hasType[func(context.Context, string, time.Duration, bool) error](node.Drain)
	hasType[func(context.Context, netip.Addr) (string, error)](node.Holder)
	hasType[func() bool](node.IsStandby)
	hasType[func(netip.Addr, uint64)](node.NoteLapse)
	hasType[func(context.Context, string) error](node.Pause)
	hasType[func(string)](node.PeerGone)
	hasType[func() ([]uint16, netip.Addr)](node.Ports)
	hasType[func(context.Context, fsm.Report) error](node.Receive)
	hasType[func(context.Context) error](node.Resume)
	hasType[func(context.Context) error](node.Run)
	hasType[func(context.Context) error](node.SelfTest)
	hasType[func(*fsm.Bridge)](node.SetBridge)
	hasType[func(*fsm.ClientPorts)](node.SetClientPorts)
	hasType[func([]fsm.Check, bool, time.Duration)](node.SetHealth)
	hasType[func(cluster.Policy)](node.SetPolicy)
	_ = node.Status() // Another module cannot name the result's type.
	hasType[func(context.Context, string, netip.Addr) (string, error)](node.Transfer)
	hasType[func(context.Context, string) error](node.Undrain)
}

var (
	_ = hasType[error](cluster.ErrCannotCommit)
	_ = hasType[error](cluster.ErrLeft)
	_ = hasType[error](cluster.ErrRestart)
	_ = hasType[time.Duration](cluster.MinDrain)
	_ = hasType[time.Duration](cluster.MaxDrain)
	_ = hasType[time.Duration](cluster.MaxStopTime)
)
