package outside

import (
	"errors"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// recoveryTime is how long a fault that has ended is still reported, as a fault that is not lasting. If all machines have
// lost their network, the holder then has time to get its network back too.
const recoveryTime = 3 * time.Second

// These addresses stand for any client in route lookups. No packet is sent to them. They belong to a DNS root server,
// because hardened machines have no route to the addresses that are reserved for documentation.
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

// kernelHistory is what the kernel has said about the address and the route that the clients of one floating IP need.
type kernelHistory struct {
	// hadAddress and hadRoute say that the machine has had the local address and a working route. In some setups they may
	// rightly be missing, and only their loss is a fault.
	hadAddress, hadRoute bool
	route                routeHistory

	cause      string    // the cause of the last fault
	wrongRoute string    // the last cause that detectWrongRoute has returned
	since      time.Time // when the present fault was first seen; zero if there is none
	lastSeen   time.Time // when a fault was last seen
}

// addKernelFaults adds the faults that the kernel shows to facts. It returns true if a fault is not lasting, so that the
// next round should follow quickly.
func (w *Watcher) addKernelFaults(facts *fsm.Outside, now time.Time) (hurry bool) {
	for _, ip := range w.addresses {
		h := w.kernel[ip]
		if h == nil {
			h = &kernelHistory{}
			w.kernel[ip] = h
		}
		h.recordFault(w.detectFault(ip, h, now), now)
		if fault, found := h.faultToReport(ip, now); found {
			facts.Faults = append(facts.Faults, fault)
			hurry = hurry || !fault.Lasting
		}
	}
	return hurry
}

// detectFault returns what this machine lacks now to serve the clients of ip. It returns "" if nothing is missing, or if the
// kernel cannot be queried. It notes in h what the machine has.
func (w *Watcher) detectFault(ip netip.Addr, h *kernelHistory, now time.Time) string {
	programAdds := w.mayProgramAdd()
	if programAdds && w.healthyHolderOf(ip) != w.cluster.Self {
		h.hadAddress, h.hadRoute = false, false // The program may remove what it has added.
	}
	localAddr, known := w.location.Load().LocalAddrs[ip]
	var sender netip.Addr // The source address of answers to clients may select another routing table.
	if known && w.carrying != CarriedByBuoy {
		route, err := w.network.Route(netip.Addr{}, localAddr)
		switch {
		case route.Local:
			sender, h.hadAddress = localAddr, true
		case err != nil && !errors.Is(err, network.ErrNoRoute):
			return ""
		case h.hadAddress || !programAdds:
			return localAddr.String() + " is on no interface"
		}
	}
	if known && w.carrying == CarriedByBuoy && w.healthyHolderOf(ip) == w.cluster.Self && w.isLocal(localAddr) {
		sender = localAddr
	}
	route, err := w.network.Route(sender, anyClientOf(ip))
	// The clients of a private address may all be on the machine's own segment.
	needsRoute := h.hadRoute || (!programAdds && !ip.IsPrivate())
	switch {
	case errors.Is(err, network.ErrNoRoute) && needsRoute:
		return "no " + familyName(ip) + " route to the internet"
	case err != nil:
		return ""
	case !route.Carrier && (needsRoute || !ip.IsPrivate()):
		return route.Interface + " has no carrier"
	}
	h.hadRoute = h.hadRoute || route.Carrier
	cause := w.detectWrongRoute(ip, &h.route, sender, route.Interface, now)
	if cause != "" {
		h.wrongRoute, h.since = cause, h.route.unusualSince // The time in which traffic has decided counts as lasting.
	}
	return cause
}

// mayProgramAdd reports whether the operator's program or hook may add an address or a route to a holder.
func (w *Watcher) mayProgramAdd() bool {
	return w.carrying == CarriedByProgram || w.settings.Load().HookRuns
}

func familyName(ip netip.Addr) string {
	if ip.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// recordFault notes the cause of the present fault. An empty cause means that there is no fault.
func (h *kernelHistory) recordFault(cause string, now time.Time) {
	if cause == "" {
		h.since = time.Time{}
		return
	}
	h.cause = cause
	h.since = fsm.Earliest(h.since, now)
	h.lastSeen = now
}

// faultToReport returns the present or recent fault, if there is any. A fault becomes lasting only after fsm.ReturnTime, the
// time that HAProxy gets for a restart, because `netplan apply` must not cause a move.
func (h *kernelHistory) faultToReport(ip netip.Addr, now time.Time) (f fsm.KernelFault, found bool) {
	lasting := !h.since.IsZero() && now.Sub(h.since) >= fsm.ReturnTime
	f = fsm.KernelFault{IP: ip, Cause: h.cause, Lasting: lasting, ByTraffic: h.cause == h.wrongRoute}
	return f, h.cause != "" && now.Sub(h.lastSeen) <= recoveryTime
}

// findFaultDeadline returns when a fault that has just begun becomes lasting, or the zero time if there is no such fault.
func (w *Watcher) findFaultDeadline() (deadline time.Time) {
	for _, ip := range w.addresses {
		if h := w.kernel[ip]; h != nil && !h.since.IsZero() && h.lastSeen.Sub(h.since) < fsm.ReturnTime {
			deadline = fsm.Earliest(deadline, h.since.Add(fsm.ReturnTime))
		}
	}
	return deadline
}
