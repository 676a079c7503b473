package network

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/buoy-lb/buoy/internal/clock"
)

// resubscribeDelay is the time until WatchLinks tries again. The kernel ends a subscription if its messages come too quickly.
const resubscribeDelay = 10 * time.Second

// FindRouteInterface returns the interface of this machine's route to the IPv4 internet, or "" if it has none.
func FindRouteInterface() string {
	routes, err := OpenRoutes()
	if err != nil {
		return ""
	}
	defer routes.Close()
	route, _ := routes.Lookup(netip.Addr{}, InternetIPv4) // After an error, the route has no interface.
	return route.Interface
}

// HasCarrier reports whether the interface exists, is up and has a carrier. It also reports true if the kernel cannot
// be asked.
func HasCarrier(name string) bool {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return false // No interface has such a name.
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return true
	}
	defer func() { _ = unix.Close(fd) }()
	if err := unix.IoctlIfreq(fd, unix.SIOCGIFFLAGS, request); err != nil {
		return !errors.Is(err, unix.ENODEV)
	}
	return request.Uint16()&unix.IFF_RUNNING != 0
}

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
