package walk

import (
	"context"
	"fmt"
	"net/netip"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/test/walk/host"
)

// This file has the private network, over which the members talk.

var errRefused = fmt.Errorf("connect: %w", syscall.ECONNREFUSED)

// canReach reports whether this machine gets answers from other on the private network. The caller must hold the lock.
func (m *machine) canReach(other *machine) bool {
	return m == other || (!m.off && !other.off && !m.isolated && !other.isolated && !m.cuts[[2]*machine{m, other}])
}

// setCut cuts or restores the link between two machines. The caller has the lock.
func (m *machine) setCut(other *machine, cut bool) {
	m.cuts[[2]*machine{m, other}], m.cuts[[2]*machine{other, m}] = cut, cut
}

func (m *machine) cutFrom(other *machine) { m.changeAndPropagate(func() { m.setCut(other, true) }) }

// cutOneWay lets no request of this machine reach other. The requests of other are still answered.
func (m *machine) cutOneWay(other *machine) {
	m.changeAndPropagate(func() { m.cuts[[2]*machine{m, other}] = true })
}

// connectRaft connects the transports of the daemons that hear each other. As the members' port does, it refuses the streams of
// another cluster. The caller has the lock.
func (s *site) connectRaft() {
	for _, from := range s.machines {
		for _, to := range s.machines {
			address := raft.ServerAddress(to.member.Address)
			switch {
			case from.transport == nil || from == to:
			case from.daemon != nil && to.daemon != nil && from.canReach(to) && !to.storesNothing && from.recoveries == to.recoveries:
				from.transport.Connect(address, to.transport)
			default:
				from.transport.Disconnect(address)
			}
		}
	}
}

// reach returns the machine at address, or waits until ctx or a timeout ends if that machine does not answer.
func (p process) reach(ctx context.Context, address string) (*machine, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	to := p.lb(int(at.Addr().As4()[3]))
	if p.checkLocked(func() bool { return !p.isKilled() && p.canReach(to) }) {
		return to, nil
	}
	if p.checkLocked(func() bool { return to.rejects }) {
		return nil, errRefused
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	<-ctx.Done()
	return nil, ctx.Err()
}

// dial is host.Machine.Dial.
func (p process) dial(ctx context.Context, id, address string) (peer host.Peer, err error) {
	to, err := p.reach(ctx, address)
	if err != nil {
		return nil, err
	}
	var delay time.Duration
	p.locked(func() { delay = to.answerDelay })
	if delay > 0 && clock.Sleep(ctx, delay) != nil {
		return nil, ctx.Err()
	}
	p.locked(func() {
		switch {
		case to.daemon == nil:
			err = errRefused
		case id != "" && id != to.member.ID:
			err = fmt.Errorf("%s answers at %s, not %s", to.member.ID, address, id)
		default:
			peer = to.daemon
		}
	})
	return peer, err
}

// connectPrivately is host.Machine.Connect: it tests the port of a daemon or of a balancer.
func (p process) connectPrivately(ctx context.Context, address string) error {
	to, err := p.reach(ctx, address)
	if err != nil {
		return err
	}
	if p.checkLocked(func() bool {
		if address == to.member.Address {
			return to.daemon != nil
		}
		return to.acceptsConnections()
	}) {
		return nil
	}
	return errRefused
}

// isLinked is host.Machine.Linked. The streams of a member stay open while its daemon runs, and if its machine was lost.
func (p process) isLinked(id string) (linked bool) {
	p.locked(func() {
		for _, m := range p.machines {
			linked = linked || (m.member.ID == id && !m.rejects && (m.daemon != nil || m.off))
		}
	})
	return linked
}

// forceElection makes the daemon start an election, as Raft does when the leader's heartbeats are late.
func (m *machine) forceElection() {
	if m.daemon == nil {
		return
	}
	address := raft.ServerAddress(m.member.Address)
	_, sender := raft.NewInmemTransport("")
	sender.Connect(address, m.transport)
	request := &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(m.daemon.Contact().LeaderID)}
	_ = sender.TimeoutNow("", address, request, &raft.TimeoutNowResponse{}) // The daemon may ignore it.
}

// grantVote makes the daemon vote for candidate in a new term. The candidate never learns of it, so the election does not end.
func (m *machine) grantVote(candidate *machine) {
	address := raft.ServerAddress(m.member.Address)
	_, sender := raft.NewInmemTransport("")
	sender.Connect(address, m.transport)
	own := m.daemon.Contact()
	request := &raft.RequestVoteRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(candidate.member.ID), Addr: []byte(candidate.member.Address),
		Term: own.Term + 1, LastLogTerm: own.Term, LastLogIndex: own.LastIndex,
	}
	var answer raft.RequestVoteResponse
	if err := sender.RequestVote("", address, request, &answer); err != nil || !answer.Granted {
		m.failf("%v has not voted: %v", m, err)
	}
}
