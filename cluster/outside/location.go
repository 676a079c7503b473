package outside

import (
	"context"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/internal/clock"
)

const (
	// locateInterval is the time between two calls of Options.Locate; locateRetry while its answer is incomplete.
	locateInterval = time.Minute
	locateRetry    = 10 * time.Second
	locateTimeout  = 5 * time.Second
)

// Location is what only the metadata service, the configuration or DNS can say about a machine. Each part may be missing.
type Location struct {
	// Arrival has, for each floating IP, the address of this machine at which its packets arrive.
	Arrival map[netip.Addr]netip.Addr
}

// keepLocated keeps the Location up to date until ctx ends. It has a goroutine of its own, because the answers are slow
// just when the network fails.
func (w *Watcher) keepLocated(ctx context.Context) {
	for {
		if w.settings.Load().Enabled {
			w.updateLocation(ctx)
		}
		pause := locateInterval
		if len(w.location.Load().Arrival) == 0 {
			pause = locateRetry
		}
		if clock.Sleep(ctx, pause) != nil {
			return
		}
	}
}

// updateLocation asks for the Location. If a part is missing, the last answer stays in use.
func (w *Watcher) updateLocation(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	next, last := w.locate(ctx), w.location.Load()
	if len(next.Arrival) == 0 {
		next.Arrival = last.Arrival
	}
	w.location.Store(&next)
}
