package network

import (
	"context"
	"sync/atomic"
)

type renewalKey struct{}

// WithNewConnection returns a context whose requests to a cloud's API use no connection that was opened earlier.
func WithNewConnection(ctx context.Context) context.Context {
	return context.WithValue(ctx, renewalKey{}, new(atomic.Bool))
}

// FindRenewal returns nil unless ctx is from WithNewConnection. The sender of the requests sets the result once a new connection
// has replaced the kept ones, so that the further requests can share it.
func FindRenewal(ctx context.Context) (isDone *atomic.Bool) {
	isDone, _ = ctx.Value(renewalKey{}).(*atomic.Bool)
	return isDone
}
