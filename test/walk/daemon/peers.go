package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/test/walk/host"
)

// convert returns value as a T. If the two are types of different releases, it goes through JSON, and so loses what the network
// would lose.
func convert[T any](value any) (result T) {
	if same, ok := value.(T); ok {
		return same
	}
	encoded, err := json.Marshal(value)
	if err == nil {
		err = json.Unmarshal(encoded, &result)
	}
	if err != nil {
		panic(err)
	}
	return result
}

// convertError returns err as a To if it is a From, and otherwise unchanged.
func convertError[From, To error](err error) error {
	if from, ok := errors.AsType[From](err); ok {
		return convert[To](from)
	}
	return err
}

func errorForHost(err error) error {
	return convertError[*fsm.RefusedError, *host.RefusedError](convertError[*fsm.NotLeaderError, *host.NotLeaderError](err))
}

func errorFromHost(err error) error {
	return convertError[*host.RefusedError, *fsm.RefusedError](convertError[*host.NotLeaderError, *fsm.NotLeaderError](err))
}

// The following methods answer the other members.

func (d daemon) Contact() host.Contact { return convert[host.Contact](d.node.Contact()) }

func (d daemon) Confirm(ctx context.Context, q host.LostQuery) host.LostAnswer {
	return convert[host.LostAnswer](d.node.Confirm(ctx, convert[fsm.LostQuery](q)))
}

func (d daemon) Receive(ctx context.Context, r host.Report) error {
	return errorForHost(d.node.Receive(ctx, convert[fsm.Report](r)))
}

func (d daemon) Admit(ctx context.Context, c host.Contact) error {
	return errorForHost(d.node.Members.Admit(ctx, convert[fsm.Contact](c)))
}

func (d daemon) IsMember(ctx context.Context, id string) (host.Membership, error) {
	m, err := d.node.Members.IsMember(ctx, id)
	return convert[host.Membership](m), errorForHost(err)
}

func (d daemon) Do(ctx context.Context, r host.Request) (string, error) {
	own := convert[fsm.Request](r)
	own.Kind = fsm.RequestKind(r.Kind) // It is not part of the JSON.
	to, err := d.node.Do(ctx, own)
	return to, errorForHost(err)
}

func (d daemon) Holder(ctx context.Context, ip netip.Addr) (string, error) {
	return d.node.Holder(ctx, ip)
}

// peers is cluster.Peers: it asks the other members.
type peers struct{ machine host.Machine }

// ask connects to a member, and returns its answer to the request.
func ask[T any](ctx context.Context, p peers, id, address string, request func(host.Peer) (any, error)) (answer T, err error) {
	peer, err := p.machine.Dial(ctx, id, address)
	if err != nil {
		return answer, err
	}
	value, err := request(peer)
	return convert[T](value), errorFromHost(err)
}

func (p peers) Probe(ctx context.Context, id, address string) (fsm.Contact, error) {
	return ask[fsm.Contact](ctx, p, id, address, func(to host.Peer) (any, error) { return to.Contact(), nil })
}

func (p peers) Confirm(ctx context.Context, id, address string, q fsm.LostQuery) (fsm.LostAnswer, error) {
	return ask[fsm.LostAnswer](ctx, p, id, address, func(to host.Peer) (any, error) { return to.Confirm(ctx, convert[host.LostQuery](q)), nil })
}

func (p peers) Forward(ctx context.Context, id, address string, r fsm.Report) error {
	if p.machine.LosesReports() {
		return context.DeadlineExceeded
	}
	_, err := ask[bool](ctx, p, id, address, func(to host.Peer) (any, error) { return true, to.Receive(ctx, convert[host.Report](r)) })
	return err
}

func (p peers) Join(ctx context.Context, id, address string, c fsm.Contact) error {
	_, err := ask[bool](ctx, p, id, address, func(to host.Peer) (any, error) { return true, to.Admit(ctx, convert[host.Contact](c)) })
	return err
}

func (p peers) IsMember(ctx context.Context, id, address string) (fsm.Membership, error) {
	return ask[fsm.Membership](ctx, p, id, address, func(to host.Peer) (any, error) { return to.IsMember(ctx, p.machine.Member.ID) })
}

func (p peers) Do(ctx context.Context, id, address string, r fsm.Request) (string, error) {
	sent := convert[host.Request](r)
	sent.Kind = host.RequestKind(r.Kind)
	return ask[string](ctx, p, id, address, func(to host.Peer) (any, error) { return to.Do(ctx, sent) })
}

func (p peers) Holder(ctx context.Context, id, address string, ip netip.Addr) (string, error) {
	return ask[string](ctx, p, id, address, func(to host.Peer) (any, error) { return to.Holder(ctx, ip) })
}
