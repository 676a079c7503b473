package main

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/membership"
	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/cluster/peernet"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
)

// This file uses the names that cluster/doc.go lists from the packages below cluster.

var (
	_ = hasType[func(string, string, string) (*datadir.Dir, error)](datadir.Open)
	_ = hasType[func(string, string) *datadir.Dir](datadir.Memory)
)

func _(dir *datadir.Dir) {
	hasType[func() error](dir.Close)
	hasType[func() string](dir.ServerID)
}

var _ = hasType[func(
	context.Context, *datadir.Dir, string, datadir.Probe, func(fsm.State) error,
) (datadir.Recovery, error)](datadir.Recover)

var _ = hasType[func(context.Context, string, string) (fsm.Contact, error)](datadir.Probe(nil))

func _(recovery *datadir.Recovery) {
	hasType[*string](&recovery.Backup)
	hasType[*[]string](&recovery.Former)
	hasType[*time.Time](&recovery.LastEntry)
}

var (
	_ = hasType[func() (string, error)](peernet.GenerateSecret)
	_ = hasType[func([]byte) (peernet.Secrets, error)](peernet.ParseSecrets)
	_ = hasType[func(string) (peernet.Secrets, error)](peernet.LoadSecrets)
	_ = hasType[func(peernet.PKI) (peernet.Secrets, error)](peernet.LoadPKI)
)

func _(files *peernet.PKI) {
	hasType[*string](&files.CertFile)
	hasType[*string](&files.KeyFile)
	hasType[*string](&files.CAFile)
}

func _(secrets *peernet.Secrets) {
	hasType[func(peernet.Secrets) bool](secrets.Equal)
}

var _ = hasType[func(peernet.Secrets, string, string) (*peernet.Identity, error)](peernet.NewIdentity)

func _(identity *peernet.Identity) {
	hasType[func() (time.Time, bool)](identity.Expiring)
}

var _ = hasType[func(context.Context, peernet.Config) (*peernet.Port, error)](peernet.Listen)

func _(config *peernet.Config) {
	hasType[*string](&config.Listen)
	hasType[*string](&config.Advertise)
	hasType[**peernet.Identity](&config.Identity)
	hasType[*hclog.Logger](&config.Logger)
}

func _(port *peernet.Port) {
	hasType[func() net.Listener](port.API)
	hasType[func(func(string) bool)](port.AllowRaft)
	hasType[func() error](port.Close)
	hasType[func() []string](port.CodeNames)
	hasType[func(context.Context, string, string) (net.Conn, error)](port.DialAPI)
	hasType[func(string) bool](port.HasStreamFrom)
	type answerFunc = func(context.Context, peernet.InviteRequest) (peernet.InviteAnswer, error)
	hasType[func(answerFunc) (string, time.Time, error)](port.Invite)
	hasType[func() time.Time](port.LastReachedAt)
	hasType[func(func(string))](port.OnLastStreamClosed)
	hasType[func() raft.StreamLayer](port.Raft)
	hasType[func(func(context.Context) map[string]raft.ServerAddress)](port.RelayTo)
	hasType[func(peernet.Secrets) error](port.Replace)
	hasType[func()](port.StopListening)
}

type transportFunc = func(raft.ServerAddressProvider) peernet.RaftTransport

var (
	_ = hasType[func(raft.StreamLayer, hclog.Logger) transportFunc](peernet.Transport)
	_ = hasType[func(context.Context, net.Conn) context.Context](peernet.ConnContext)
	_ = hasType[func(context.Context) (string, bool)](peernet.PeerIDFromContext)
)

type membershipPeers interface {
	Do(context.Context, string, string, fsm.Request) (string, error)
	IsMember(context.Context, string, string) (fsm.Membership, error)
	Join(context.Context, string, string, fsm.Contact) error
	Probe(context.Context, string, string) (fsm.Contact, error)
}

var (
	_ = hasType[membership.Peers](membershipPeers(nil))
	_ = hasType[membershipPeers](membership.Peers(nil))
)

func _(manager *membership.Manager) {
	hasType[func(context.Context, fsm.Contact) error](manager.Admit)
	hasType[func(string) bool](manager.AllowsRaft)
	hasType[func(string) bool](manager.AllowsRequests)
	hasType[func(context.Context) error](manager.Init)
	hasType[func(context.Context, string) (fsm.Membership, error)](manager.IsMember)
	hasType[func(context.Context, string, bool, func(string)) error](manager.Join)
	hasType[func(context.Context, func(string)) error](manager.Leave)
	hasType[func(time.Duration)](manager.SetRemoveAfter)
}

func _(options *outside.Options) {
	hasType[*outside.Network](&options.Network)
	hasType[*func(context.Context) outside.Location](&options.Locate)
	hasType[*func(context.Context) (netip.Addr, error)](&options.ReadPublicAddress)
	hasType[*func(context.Context, func())](&options.WatchLinks)
	hasType[*outside.Carrying](&options.Carrying)
	hasType[*outside.Settings](&options.Settings)
}

func _(location *outside.Location) {
	hasType[*map[netip.Addr]netip.Addr](&location.LocalAddrs)
	hasType[*[]netip.Addr](&location.Public)
	hasType[*[]netip.AddrPort](&location.API)
}

var (
	_ = hasType[outside.Carrying](outside.CarriedAlways)
	_ = hasType[outside.Carrying](outside.CarriedByProgram)
	_ = hasType[outside.Carrying](outside.CarriedByBuoy)
)

func _(settings *outside.Settings) {
	hasType[*bool](&settings.Enabled)
	hasType[*bool](&settings.HookRuns)
}

var _ = hasType[func() (*outside.Linux, error)](outside.OpenLinux)

func _(linux *outside.Linux) {
	hasType[outside.Network](linux)
	hasType[func()](linux.Close)
}

var _ = hasType[func(outside.CompareOptions) *outside.Comparer](outside.NewComparer)

func _(compareOptions *outside.CompareOptions) {
	hasType[*netip.Addr](&compareOptions.Private)
	hasType[*func(context.Context) outside.Location](&compareOptions.Locate)
	hasType[*bool](&compareOptions.PublicReplaced)
	hasType[*func() bool](&compareOptions.Enabled)
	hasType[*func() ([]string, bool)](&compareOptions.Sites)
	hasType[*func(netip.AddrPort) (outside.Protocol, bool)](&compareOptions.Protocol)
}

func _(protocol *outside.Protocol) {
	hasType[*bool](&protocol.ProxyHeader)
	hasType[*bool](&protocol.TLS)
	hasType[*bool](&protocol.HTTP)
}

func _(comparer *outside.Comparer) {
	hasType[func(context.Context, netip.Addr, []uint16)](comparer.ChooseSite)
	hasType[func(context.Context, netip.Addr, netip.Addr, []uint16) placement.Round](comparer.Compare)
	hasType[func()](comparer.ConfigChanged)
	hasType[func(context.Context, netip.Addr, []uint16) int](comparer.CountUnanswered)
	hasType[func(context.Context)](comparer.Run)
}
