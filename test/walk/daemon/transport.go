package daemon

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// heartbeatTransport is a transport in memory that passes heartbeats to a separate handler, as raft's TCP transport does. So a
// member answers heartbeats even while raft's main loop waits for the disk.
type heartbeatTransport struct {
	*raft.InmemTransport
	handleHeartbeat atomic.Pointer[func(raft.RPC)]
	others          chan raft.RPC
	stop            context.CancelFunc
}

func newHeartbeatTransport(inner *raft.InmemTransport) *heartbeatTransport {
	ctx, stop := context.WithCancel(context.Background())
	t := &heartbeatTransport{InmemTransport: inner, others: make(chan raft.RPC, 64), stop: stop}
	go t.dispatch(ctx)
	return t
}

func (t *heartbeatTransport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.handleHeartbeat.Store(&handle)
}

func (t *heartbeatTransport) Consumer() <-chan raft.RPC { return t.others }

func (t *heartbeatTransport) Close() error {
	t.stop()
	return t.InmemTransport.Close()
}

// dispatch separates the heartbeats from the other requests until ctx ends.
func (t *heartbeatTransport) dispatch(ctx context.Context) {
	for {
		select {
		case rpc := <-t.InmemTransport.Consumer():
			if handle := t.handleHeartbeat.Load(); handle != nil && isHeartbeat(rpc) {
				go (*handle)(rpc) // It returns at the latest when the transport is closed.
				continue
			}
			select {
			case t.others <- rpc:
			case <-ctx.Done():
			}
		case <-ctx.Done():
			return
		}
	}
}

func isHeartbeat(rpc raft.RPC) bool {
	a, ok := rpc.Command.(*raft.AppendEntriesRequest)
	return ok && a.PrevLogEntry == 0 && a.PrevLogTerm == 0 && len(a.Entries) == 0 && a.LeaderCommitIndex == 0
}
