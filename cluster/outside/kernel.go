package outside

import (
	"errors"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// recoveryTime is how long a fault is still reported after its end, as not lasting. If all machines have lost their
// network, the holder then has time to get it back too.
const recoveryTime = 3 * time.Second

// These addresses stand for any client in questions to the kernel. No packet goes there. They are those of a root server
// of the DNS, because hardened machines have no route to the addresses for documentation.
var (
	anyClientIPv4 = netip.MustParseAddr("198.41.0.4")
	anyClientIPv6 = netip.MustParseAddr("2001:503:ba3e::2:30")
)

func anyClientOf(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return anyClientIPv4
	}
	return anyClientIPv6
}

// kernelHistory is what the kernel has said about the way of one floating IP's clients.
type kernelHistory struct {
	// hadAddress and hadRoute say what has been there. Where its absence can be right, only its loss is a fault.
	hadAddress, hadRoute bool

	cause    string    // of the last fault
	since    time.Time // when the present fault was first seen; zero if there is none
	lastSeen time.Time // when a fault was last seen
}

// askKernel adds the faults of this machine to facts. It returns whether a fault is about to become lasting.
func (w *Watcher) askKernel(facts *fsm.Outside, now time.Time) (hurry bool) {
	for _, ip := range w.addresses {
		h := w.kernel[ip]
		if h == nil {
			h = &kernelHistory{}
			w.kernel[ip] = h
		}
		h.record(w.findFault(ip, h), now)
		if fault, found := h.fault(ip, now); found {
			facts.Faults = append(facts.Faults, fault)
			hurry = hurry || !fault.Lasting
		}
	}
	return hurry
}

// findFault returns what this machine lacks now to serve the clients of ip; "" if it lacks nothing, or if the kernel does
// not say. It notes in h what the machine has.
func (w *Watcher) findFault(ip netip.Addr, h *kernelHistory) string {
	programAdds := w.carrying == CarriedByProgram || w.settings.Load().HookRuns
	if programAdds && w.holderOf(ip) != w.cluster.Self {
		h.hadAddress, h.hadRoute = false, false // The program may remove what it has added.
	}
	arrival, known := w.location.Load().LocalAddrs[ip]
	var sender netip.Addr // of the answers to clients. It may select another routing table.
	if known && w.carrying != CarriedByBuoy {
		route, err := w.network.Route(netip.Addr{}, arrival)
		switch {
		case route.Local:
			sender, h.hadAddress = arrival, true
		case err != nil && !errors.Is(err, network.ErrNoRoute):
			return ""
		case h.hadAddress || !programAdds:
			return arrival.String() + " is on no interface"
		}
	}
	route, err := w.network.Route(sender, anyClientOf(ip))
	// The clients of a private address may all be on the machine's own segment.
	needsRoute := h.hadRoute || !programAdds && !ip.IsPrivate()
	switch {
	case errors.Is(err, network.ErrNoRoute) && needsRoute:
		return "it has no " + familyName(ip) + " route to the internet"
	case err != nil:
		return ""
	case !route.Carrier && (needsRoute || !ip.IsPrivate()):
		return route.Interface + " has no carrier"
	}
	h.hadRoute = h.hadRoute || route.Carrier
	return ""
}

func familyName(ip netip.Addr) string {
	if ip.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// record notes the present fault, or with "" that there is none.
func (h *kernelHistory) record(cause string, now time.Time) {
	if cause == "" {
		h.since = time.Time{}
		return
	}
	h.cause, h.since, h.lastSeen = cause, fsm.Earliest(h.since, now), now
}

// fault returns what to report. A fault becomes lasting as late as a restart of HAProxy counts: `netplan apply` must not
// cost a move.
func (h *kernelHistory) fault(ip netip.Addr, now time.Time) (f fsm.KernelFault, found bool) {
	lasting := !h.since.IsZero() && now.Sub(h.since) >= fsm.ReturnTime
	return fsm.KernelFault{IP: ip, Cause: h.cause, Lasting: lasting}, h.cause != "" && now.Sub(h.lastSeen) <= recoveryTime
}
