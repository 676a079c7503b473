package outside

import (
	"errors"
	"net/netip"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/network"
)

// faultLingerTime is how long a member keeps reporting the loss of a link, route or interface address after it is back. Such a
// report causes no failover, but keeps the member from looking healthy. After an outage of all machines, the holder thus does not
// lose the floating IP to a standby that recovered a moment earlier.
const faultLingerTime = 3 * time.Second

// internetAddrFor returns an address on the internet in the same family as ip, for looking up the route that replies to clients
// take.
func internetAddrFor(ip netip.Addr) netip.Addr {
	if ip.Is4() {
		return network.InternetIPv4
	}
	return network.InternetIPv6
}

// kernelHistory remembers what this machine's kernel has shown about three things that the clients of one floating IP need: a
// link with a carrier, the interface address at which their packets arrive, and a route for the replies. It also records when one
// of these was last missing.
type kernelHistory struct {
	// hadAddress is true once the address at which the floating IP's packets arrive has been seen on an interface, and hadRoute
	// once a route to the internet has been seen. Some setups work without them, so there a missing address or route is a fault
	// only if it existed before.
	hadAddress, hadRoute bool
	route                routeHistory

	// cause describes the current or most recent fault for the operator, such as "eth0 has no carrier".
	cause string
	// lostInterface is fsm.KernelFault.Interface of that fault.
	lostInterface string
	// wrongRouteCause is the latest fault description that said that replies to clients get lost on a changed route. It is kept
	// to recognize that kind of fault, which is reported as less certain, because it is inferred from traffic rather than read
	// from the kernel.
	wrongRouteCause string
	// faultSince is when the current problem with this machine's link, interface address or route began, or zero if there is
	// none.
	faultSince time.Time
	// lastSeen is when a check last found a problem with this machine's link, interface address or route.
	lastSeen time.Time
}

// addKernelFaults checks, for each floating IP, that this machine has a working link, the interface address at which the clients
// arrive, and a route for the replies. It adds any faults to the report for the leader. It returns true if the Watcher should
// check again within half a second, because a fault has only just begun or just ended.
func (w *Watcher) addKernelFaults(report *fsm.Outside, now time.Time) (needsQuickRound bool) {
	for _, ip := range w.addresses {
		history := w.kernelHistories[ip]
		if history == nil {
			history = &kernelHistory{}
			w.kernelHistories[ip] = history
		}
		lostInterface, cause := w.detectLostCarrier(ip)
		if cause == "" && !w.interfaces.IsOnOther(ip) {
			cause = w.detectFault(ip, history, now)
		}
		history.recordFault(cause, lostInterface, now)
		if fault, found := history.faultToReport(ip, now); found {
			report.Faults = append(report.Faults, fault)
			needsQuickRound = needsQuickRound || !fault.Lasting
		}
	}
	return needsQuickRound
}

// detectFault asks the kernel whether this machine has the interface address at which the clients of the floating IP arrive, and
// a route and link for the replies. It returns a description of what is wrong, or "" if nothing is wrong or the kernel cannot be
// queried. It records in history what it found present, so that a later call can detect the loss.
func (w *Watcher) detectFault(ip netip.Addr, history *kernelHistory, now time.Time) string {
	programConfigures := w.mayProgramConfigureNetwork()
	if programConfigures && w.healthyHolderOf(ip) != w.cluster.Self {
		// The operator's provider script or hook may remove the floating IP and its route from a member that is not the holder.
		// Forget that they existed, so that their removal is not taken for a fault.
		history.hadAddress, history.hadRoute = false, false
	}
	localAddr, known := w.location.Load().LocalAddrs[ip]
	// Look up the route with the source address that replies to clients have, because policy routing may depend on it.
	var sender netip.Addr
	if known && w.carrying != CarriedByBuoy {
		route, err := w.network.Route(netip.Addr{}, localAddr)
		switch {
		case route.Local:
			sender, history.hadAddress = localAddr, true
		case err != nil && !errors.Is(err, network.ErrNoRoute):
			return ""
		case history.hadAddress || !programConfigures:
			return localAddr.String() + " is on no interface"
		}
	}
	if known && w.carrying == CarriedByBuoy && w.healthyHolderOf(ip) == w.cluster.Self && w.isLocal(localAddr) {
		sender = localAddr
	}
	route, err := w.network.Route(sender, internetAddrFor(ip))
	// A missing route to the internet is a fault, with two exceptions if the route has never existed: the operator's provider
	// script or hook may still add it, or the floating IP is private, so that all its clients may be on the local segment.
	needsRoute := history.hadRoute || (!programConfigures && !ip.IsPrivate())
	switch {
	case errors.Is(err, network.ErrNoRoute) && needsRoute:
		return "no " + familyName(ip) + " route to the internet"
	case err != nil:
		return ""
	case !route.Carrier && (needsRoute || !ip.IsPrivate()):
		return route.Interface + " has no carrier"
	}
	history.hadRoute = history.hadRoute || route.Carrier
	cause := w.detectWrongRoute(ip, &history.route, sender, route.Interface, now)
	if cause != "" {
		history.wrongRouteCause = cause
		// A fault must last 2 s before it can cause a failover. Count that time from the route change, rather than from the later
		// moment at which the new route turned out to be broken.
		history.faultSince = history.route.unverifiedSince
	}
	return cause
}

// mayProgramConfigureNetwork reports whether the operator has configured a script (the command provider or a hook) that may add
// addresses or routes to a machine when it becomes the holder. A missing address or route is then not a fault in itself.
func (w *Watcher) mayProgramConfigureNetwork() bool {
	return w.carrying == CarriedByProgram || w.settings.Load().HookRuns
}

func familyName(ip netip.Addr) string {
	if ip.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

// recordFault records the result of one check of the link, address and route. cause describes the fault that was found; an empty
// cause ends the current fault.
func (h *kernelHistory) recordFault(cause, lostInterface string, now time.Time) {
	if cause == "" {
		h.faultSince = time.Time{}
		return
	}
	h.cause, h.lostInterface = cause, lostInterface
	h.faultSince = fsm.Earliest(h.faultSince, now)
	h.lastSeen = now
}

// faultToReport returns the current problem with this machine's link, interface address or route, or a problem that ended within
// the last 3 s. It is marked Lasting, which allows a failover, only once it has persisted for fsm.ReturnTime (2 s), so that a
// brief interruption such as `netplan apply` causes none.
func (h *kernelHistory) faultToReport(ip netip.Addr, now time.Time) (fault fsm.KernelFault, found bool) {
	lasting := !h.faultSince.IsZero() && now.Sub(h.faultSince) >= fsm.ReturnTime
	fault = fsm.KernelFault{
		IP: ip, Cause: h.cause, Lasting: lasting, ByTraffic: h.cause == h.wrongRouteCause, Interface: h.lostInterface,
	}
	return fault, h.cause != "" && now.Sub(h.lastSeen) <= faultLingerTime
}

// findFaultDeadline returns the earliest time at which a newly lost link, interface address or route will have been missing for
// long enough (2 s) to cause a failover. It returns the zero Time if no such loss is in that waiting period.
func (w *Watcher) findFaultDeadline() (deadline time.Time) {
	for _, ip := range w.addresses {
		history := w.kernelHistories[ip]
		if history == nil || history.faultSince.IsZero() {
			continue
		}
		if history.lastSeen.Sub(history.faultSince) < fsm.ReturnTime {
			deadline = fsm.Earliest(deadline, history.faultSince.Add(fsm.ReturnTime))
		}
	}
	return deadline
}
