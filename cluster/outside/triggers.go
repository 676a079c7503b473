package outside

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file contains the events that trigger probes ahead of schedule: a holder's client traffic stops, or another member reports
// a changed probe result. A holder announces stopped traffic to the other members as an fsm.Suspicion.

// minTrafficStopInterval is the minimum time between two reports by a holder that its client traffic has stopped. That is long
// enough for the probes triggered by the first report to confirm a fault.
const minTrafficStopInterval = 3 * time.Second

// detectTrafficStop checks whether a steady flow of client traffic at this holder has newly stopped. If so, it updates the report
// of stopped traffic (fsm.Suspicion), which makes the other members probe the holder, and has the holder probe the other
// balancers and the cloud's API. If several ports are affected, the report names the port that was active most often. Floating
// IPs whose probes are already failing are skipped.
func (w *Watcher) detectTrafficStop(now time.Time) {
	if now.Sub(w.trafficStopAt) < minTrafficStopInterval {
		return
	}
	hasNewlyStopped := func(events eventTimes) bool { return events.findStopTime(w.traffic.sampledAt).After(w.trafficStopAt) }
	var busiest netip.AddrPort
	mostEvents := 0
	for endpoint, clients := range w.traffic.byPort {
		if w.clientWatches[endpoint.Addr()] != nil {
			continue
		}
		hasStopped := hasNewlyStopped(clients.arrivals) || hasNewlyStopped(clients.activity)
		if hasStopped && len(clients.activity) > mostEvents {
			busiest, mostEvents = endpoint, len(clients.activity)
		}
	}
	if mostEvents > 0 {
		w.trafficStopAt, w.trafficStop = now, fsm.Suspicion{Count: w.trafficStop.Count + 1, At: busiest}
		w.requestOwnProbes(busiest, now)
	}
}

// requestOwnProbes makes this holder probe each other balancer and the cloud's API ahead of schedule, because clients may be
// unable to reach the holder at endpoint. The results show whether the fault affects only the holder, or the standbys too.
func (w *Watcher) requestOwnProbes(endpoint netip.AddrPort, now time.Time) {
	for _, peer := range w.peers {
		target := peer.findTarget(endpoint.Addr(), endpoint.Port())
		if target.history != nil && target.history.failures == 0 && !w.wasProbedSinceTrafficStop(peer, now) {
			target.history.requestProbe(now)
		}
	}
	w.requestAPIProbe(endpoint.Addr(), now)
}

// wasProbedSinceTrafficStop reports whether this holder's client traffic stopped within the last 6 s, and the holder has probed
// peer since then. That probe already shows whether peer is affected too, and another would use up one of the few SYNs that may
// be sent to peer in 30 s.
func (w *Watcher) wasProbedSinceTrafficStop(peer *peerBalancer, now time.Time) bool {
	return peer.sentAt.After(w.trafficStopAt) && now.Sub(w.trafficStopAt) < 2*minTrafficStopInterval
}

// requestAPIProbe requests an immediate probe from the floating IP to the cloud's API. It does nothing unless this member holds
// the address and that probe has worked before.
func (w *Watcher) requestAPIProbe(ip netip.Addr, now time.Time) {
	for _, target := range w.targets {
		if target.kind == fsm.ProbeAPIFromFloatingIP && target.ip == ip && target.hasEverWorked() {
			target.history.requestProbe(now)
		}
	}
}

// reactToOtherReports compares the other members' reports with those seen at the previous call, and requests immediate probes
// where a change points to a fault or a recovery.
func (w *Watcher) reactToOtherReports(now time.Time) {
	before := w.otherReports
	w.otherReports = map[string]*fsm.Outside{}
	for memberID, report := range w.state.Reports {
		if memberID == w.cluster.Self || report.Outside == nil {
			continue
		}
		w.otherReports[memberID] = report.Outside
		if old := before[memberID]; old != nil && old != report.Outside {
			w.reactToHolderTrouble(memberID, old, report.Outside, now)
			w.reactToChangedResults(old, report.Outside, now)
		}
	}
}

// reactToHolderTrouble requests an immediate probe of the holder memberID if its report newly shows that its client traffic has
// stopped, or that it cannot reach the cloud's API from a floating IP. before and after are the holder's previous and current
// reports.
func (w *Watcher) reactToHolderTrouble(memberID string, before, after *fsm.Outside, now time.Time) {
	holder := w.peers[memberID]
	if holder == nil {
		return
	}
	var endpoints []netip.AddrPort
	if after.Suspicion != before.Suspicion {
		holder.trafficStop = after.Suspicion
		endpoints = append(endpoints, after.Suspicion.At)
	}
	for _, probe := range listDownProbes(after) {
		if probe.Kind == fsm.ProbeAPIFromFloatingIP && !slices.Contains(before.Probes, probe) && len(after.Ports) > 0 {
			endpoints = append(endpoints, netip.AddrPortFrom(probe.IP, after.Ports[0]))
		}
	}
	for _, endpoint := range endpoints {
		if target := holder.findTarget(endpoint.Addr(), endpoint.Port()); target.history != nil {
			target.history.requestProbe(now)
		}
	}
}

// reactToChangedResults requests an immediate probe of each address and port that another member has just marked up or down, if
// this member's own probe result disagrees. before and after are the other member's previous and current reports. A member whose
// probes all fail is ignored, because it may be a vote-only member (a witness) without a route to the balancers.
func (w *Watcher) reactToChangedResults(before, after *fsm.Outside, now time.Time) {
	if len(listDownProbes(after)) == len(after.Probes) {
		return
	}
	for _, probe := range after.Probes {
		key, isDown := probeKey{probe.Kind, probe.IP, probe.Port}, probe.Result == fsm.ProbeSilent
		wasDown := slices.ContainsFunc(before.Probes, func(old fsm.Probe) bool {
			return old.Result == fsm.ProbeSilent && old.Member == probe.Member && key == probeKey{old.Kind, old.IP, old.Port}
		})
		if probe.Port == 0 || isDown == wasDown {
			continue
		}
		for _, target := range w.targets {
			isSameTarget := target.probeKey == key && target.daemon.member == probe.Member
			disagrees := target.history.down != isDown && !target.history.isFailingButNotDown()
			if isSameTarget && target.hasEverWorked() && disagrees {
				target.history.requestProbe(now)
			}
		}
	}
}

// wasReachableAfterTrafficStop reports whether a member whose probes of this holder now fail still got an answer after the holder
// last reported that its client traffic had stopped. In that case the clients left while the holder was still reachable, so their
// absence does not confirm the failing probes.
func (w *Watcher) wasReachableAfterTrafficStop() bool {
	for _, report := range w.otherReports {
		if slices.ContainsFunc(report.Probes, func(probe fsm.Probe) bool {
			return probe.Member == w.cluster.Self && probe.Cleared >= max(w.trafficStop.Count, 1)
		}) {
			return true
		}
	}
	return false
}

// ConcernsOthers reports whether a change in a member's report affects what the other members probe, or how they interpret the
// answers. The leader should pass such a change on to the followers at once. before is the previous report and may be nil.
func ConcernsOthers(before, after *fsm.Outside) bool {
	if before == nil {
		before = &fsm.Outside{}
	}
	if after.PublicReplaced && !slices.Equal(before.Public, after.Public) {
		return true
	}
	return before.Suspicion != after.Suspicion || !slices.Equal(before.Closed, after.Closed) ||
		!slices.Equal(before.Ports, after.Ports) || !slices.Equal(listDownProbes(before), listDownProbes(after))
}

// listDownProbes returns the probes that a member's report lists as getting no answer. report may be nil.
func listDownProbes(report *fsm.Outside) []fsm.Probe {
	if report == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(report.Probes), func(probe fsm.Probe) bool { return probe.Result != fsm.ProbeSilent })
}
