package peernet

import (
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
)

// RaftTransport is a raft transport with pre-vote. Without WithPreVote raft would only log a warning and disable it.
type RaftTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// Transport returns the constructor of a raft transport over layer.
func Transport(layer raft.StreamLayer, logger hclog.Logger) func(raft.ServerAddressProvider) RaftTransport {
	return func(addresses raft.ServerAddressProvider) RaftTransport {
		t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			ServerAddressProvider: addresses,
			Logger:                DropRepeats(logger.Named("transport"), hclog.Debug),
			Stream:                layer,
			MaxPool:               TransportPool,
			Timeout:               transportTimeout,
		})
		t.TimeoutScale = snapshotBytesPerTimeout
		return t
	}
}
