package network

import (
	"context"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/buoy-lb/buoy/internal/clock"
)

// resubscribeDelay is the time until WatchLinks tries again. The kernel ends a subscription if its messages come too quickly.
const resubscribeDelay = 10 * time.Second

// WatchLinks calls changed whenever a link of this machine changes, until ctx ends. It may miss changes, so the caller must poll too.
func WatchLinks(ctx context.Context, changed func()) {
	for {
		subscription, cancel := context.WithCancel(ctx)
		updates := make(chan netlink.LinkUpdate)
		if netlink.LinkSubscribe(updates, subscription.Done()) == nil {
			for range updates {
				changed()
			}
		}
		cancel()
		if clock.Sleep(ctx, resubscribeDelay) != nil {
			return
		}
	}
}
