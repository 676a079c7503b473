package peernet

import (
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

const (
	// TransportPool is how many idle streams to each member raft keeps.
	TransportPool    = 3
	transportTimeout = time.Second // for a raft RPC
	// snapshotBytesPerTimeout scales the timeout of a snapshot: the receiver gets one transportTimeout for this many bytes.
	// The number is small, because the receiver's disk may be busy.
	snapshotBytesPerTimeout = 512
	// pruneInterval is how often a node that sends requests looks for streams to former members.
	pruneInterval = time.Second
)

// RaftTransport is a raft transport with pre-vote. Without WithPreVote raft would only log a warning and disable it.
type RaftTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// Transport returns the constructor of a raft transport over layer. If logger is nil, the transport logs nothing.
func Transport(layer raft.StreamLayer, logger hclog.Logger) func(raft.ServerAddressProvider) RaftTransport {
	if logger == nil {
		logger = hclog.NewNullLogger()
	}
	logger = DropRepeats(logger.Named("transport"), hclog.Debug)
	return func(addresses raft.ServerAddressProvider) RaftTransport {
		config := raft.NetworkTransportConfig{
			ServerAddressProvider: addresses,
			Logger:                logger,
			Stream:                layer,
			MaxPool:               TransportPool,
			Timeout:               transportTimeout,
		}
		return &transport{NetworkTransport: newNetworkTransport(config), config: config, senders: map[raft.ServerID]*raft.NetworkTransport{}}
	}
}

func newNetworkTransport(config raft.NetworkTransportConfig) *raft.NetworkTransport {
	t := raft.NewNetworkTransportWithConfig(&config)
	t.TimeoutScale = snapshotBytesPerTimeout
	return t
}

// transport receives with one NetworkTransport, and sends with a separate NetworkTransport for each member. A NetworkTransport
// keeps its idle streams for ever, and can only close all of them, which the other members would take for a sign of death.
// With one for each member, the streams to a former member can be closed alone.
type transport struct {
	*raft.NetworkTransport
	config raft.NetworkTransportConfig

	mu       sync.Mutex
	senders  map[raft.ServerID]*raft.NetworkTransport
	prunedAt time.Time
}

// senderTo returns the NetworkTransport for requests to the member id.
func (t *transport) senderTo(id raft.ServerID) *raft.NetworkTransport {
	t.pruneSenders()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.IsShutdown() {
		return t.NetworkTransport
	}
	if t.senders[id] == nil {
		config := t.config
		config.Stream = newDialOnlyLayer(config.Stream)
		t.senders[id] = newNetworkTransport(config)
	}
	return t.senders[id]
}

// pruneSenders closes the senders to nodes that are no longer members, at most once in pruneInterval.
func (t *transport) pruneSenders() {
	t.mu.Lock()
	var ids []raft.ServerID
	if time.Since(t.prunedAt) >= pruneInterval && t.config.ServerAddressProvider != nil {
		t.prunedAt, ids = time.Now(), slices.Collect(maps.Keys(t.senders))
	}
	t.mu.Unlock()
	for _, id := range ids {
		if _, err := t.config.ServerAddressProvider.ServerAddr(id); err != nil {
			t.closeSender(id)
		}
	}
}

// closeSender closes the idle streams to id. A stream that is in use is closed after its request.
func (t *transport) closeSender(id raft.ServerID) {
	t.mu.Lock()
	sender := t.senders[id]
	delete(t.senders, id)
	t.mu.Unlock()
	if sender != nil {
		_ = sender.Close() // The error is always nil.
		sender.CloseStreams()
	}
}

// Close closes the layer, which ends all streams, and the senders.
func (t *transport) Close() error {
	err := t.NetworkTransport.Close()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, sender := range t.senders {
		_ = sender.Close() // The error is always nil.
	}
	return err
}

// AppendEntriesPipeline opens a pipeline with the sender to id.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	pipeline, err := t.senderTo(id).AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	return limitedPipeline{pipeline}, nil
}

// AppendEntries sends the request with the sender to id.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	limitEntries(req)
	return t.senderTo(id).AppendEntries(id, to, req, resp)
}

// RequestVote sends the request with the sender to id.
func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.senderTo(id).RequestVote(id, to, req, resp)
}

// RequestPreVote sends the request with the sender to id.
func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.senderTo(id).RequestPreVote(id, to, req, resp)
}

// InstallSnapshot sends the request with the sender to id.
func (t *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.senderTo(id).InstallSnapshot(id, to, req, resp, data)
}

// TimeoutNow sends the request with the sender to id.
func (t *transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return t.senderTo(id).TimeoutNow(id, to, req, resp)
}

// dialOnlyLayer dials through another layer, but neither accepts that layer's streams nor closes it.
type dialOnlyLayer struct {
	raft.StreamLayer
	closed chan struct{}
}

func newDialOnlyLayer(layer raft.StreamLayer) dialOnlyLayer {
	return dialOnlyLayer{StreamLayer: layer, closed: make(chan struct{})}
}

// Accept waits for Close.
func (l dialOnlyLayer) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

// Close ends Accept. A NetworkTransport calls it only once.
func (l dialOnlyLayer) Close() error {
	close(l.closed)
	return nil
}
