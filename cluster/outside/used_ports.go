package outside

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/limits"
)

// This file chooses the ports that buoy watches if buoy.yaml lists none. Of the ports that setup would list
// (fsm.ClientPorts.Default), those count that clients use. Closing any other port must move nothing.

// UsedPorts are the ports that a balancer watches in addition to those of its configuration. The lists are sorted.
type UsedPorts struct {
	// Checked are the ports at which the health check expects the balancer to listen.
	Checked []uint16
	// Busy is the value for fsm.Report.BusyPorts.
	Busy []uint16
	// probed are the ports at which the other members probe the balancer.
	probed []uint16
}

// portUsage remembers when clients have last used each port. Its entries last for activityWindow.
type portUsage struct {
	// here has the ports at which this member, as a holder, has had clients, or has lost them through a fault.
	here map[uint16]time.Time
	// elsewhere has the ports that another holder has reported as busy.
	elsewhere map[uint16]time.Time
}

// listPorts returns the ports that have an entry.
func (u portUsage) listPorts() []uint16 {
	return sortedUnion(slices.Collect(maps.Keys(u.here)), slices.Collect(maps.Keys(u.elsewhere)))
}

// forget deletes the entries that match.
func (u portUsage) forget(match func(port uint16, usedAt time.Time) bool) {
	maps.DeleteFunc(u.here, match)
	maps.DeleteFunc(u.elsewhere, match)
}

// listProbedPorts returns the ports at which the other members probe this balancer.
func (w *Watcher) listProbedPorts() []uint16 { return AddPorts(w.cluster.Ports(), w.usedPorts.probed) }

// AddPorts returns the ports of the configuration, followed by as many of the used ports as the limit allows.
func AddPorts(configured, used []uint16) []uint16 {
	all := slices.Clip(configured)
	for _, port := range used {
		if len(all) < limits.MaxPorts && !slices.Contains(all, port) {
			all = append(all, port)
		}
	}
	return all
}

// listDefaultPorts returns the ports at which this balancer looks for clients, in order to watch them too.
func (w *Watcher) listDefaultPorts() []uint16 {
	if !w.settings.Load().FindsPorts {
		return nil
	}
	return cmp.Or(w.cluster.OwnReport().ClientPorts, &fsm.ClientPorts{}).Default
}

// updateUsedPorts chooses the ports that clients use, and reports them.
func (w *Watcher) updateUsedPorts(now time.Time) {
	own, used := w.cluster.OwnReport(), UsedPorts{}
	w.usage.forget(func(_ uint16, usedAt time.Time) bool { return now.Sub(usedAt) >= activityWindow })
	if w.settings.Load().FindsPorts {
		if own.ClientPorts != nil {
			w.noteUsage(&own, now)
			used = w.chooseUsedPorts(&own)
		}
		w.addAbandonedPorts(&used, &own, now)
	}
	w.usedPorts = used
	w.cluster.ReportPorts(used)
}

// noteUsage records which ports have clients, here and on the other holders. A fault that keeps the clients away from
// a port counts like a client, or the status would turn green after a minute of the outage.
func (w *Watcher) noteUsage(own *fsm.Report, now time.Time) {
	offered := own.ClientPorts.Default
	if !w.isHolder() {
		w.usage.forget(func(port uint16, _ time.Time) bool { return !slices.Contains(offered, port) })
	}
	known := w.usage.listPorts()
	for _, ip := range w.addresses {
		holder, _ := w.state.HolderOf(ip)
		if holder != w.cluster.Self {
			for _, port := range w.state.Reports[holder].BusyPorts {
				if slices.Contains(offered, port) {
					w.usage.elsewhere[port] = now
				}
			}
			continue
		}
		for _, port := range offered {
			// A scanner's single connection does not make a port count.
			activity := w.traffic.sumPorts(ip, []uint16{port}).activity
			counts := len(activity) >= minRegularEvents || slices.Contains(known, port)
			if at := activity.last(); counts && now.Sub(at) < activityWindow && at.After(w.usage.here[port]) {
				w.usage.here[port] = at
			}
		}
		for _, port := range w.usedPorts.Checked {
			if slices.Contains(known, port) && w.isPortFailing(own, ip, port) {
				w.usage.here[port] = now
			}
		}
	}
}

// isPortFailing reports whether this holder has closed the port, or whether its probes fail there and clients have not
// kept arriving. One client is not enough, because the port would be forgotten if that evidence were false.
func (w *Watcher) isPortFailing(own *fsm.Report, ip netip.Addr, port uint16) bool {
	if own.Service != nil {
		if backend, _ := own.Service.FindBackend(fsm.PortName(port)); backend.Failing {
			return true
		}
	}
	watch := w.clientWatches[ip]
	isLost := func(proof fsm.Proof) bool { return proof.IP == ip && proof.Port == port && proof.Lost }
	if watch == nil || !w.hasProof(isLost) {
		return false
	}
	arrivals := w.traffic.sumPorts(ip, []uint16{port}).arrivals
	return watch.result == fsm.VisitsNone || len(arrivals) < 2 || arrivals[len(arrivals)-2].Before(watch.startedAt)
}

// chooseUsedPorts returns the ports to watch, according to the recorded usage.
func (w *Watcher) chooseUsedPorts(own *fsm.Report) (used UsedPorts) {
	offered := own.ClientPorts.Default
	used.Checked = slices.DeleteFunc(w.usage.listPorts(), func(port uint16) bool {
		// A port that has left haproxy.cfg is retired once no other balancer has it either.
		return !slices.Contains(offered, port) && (own.ServesPort(port) || !w.cluster.IsServedElsewhere(port))
	})
	for _, port := range used.Checked {
		if _, isBusy := w.usage.here[port]; isBusy {
			used.Busy = append(used.Busy, port)
		}
	}
	// A standby's firewall may admit only the clients, and a standby has no clients to overrule the probes.
	if w.isHolder() {
		used.probed = used.Checked
	}
	return used
}

// addAbandonedPorts adds the ports that keep an address from returning to a member that it has left for a closed port.
// They do not depend on the clients, who may have gone meanwhile.
func (w *Watcher) addAbandonedPorts(used *UsedPorts, own *fsm.Report, now time.Time) {
	for _, addr := range placement.LoggedAddresses(w.state, w.addresses, false, now) {
		if _, wasCutOff := addr.CutOffAt[w.state.Members[w.cluster.Self].Name]; wasCutOff && !w.isHolder() {
			// A daemon that has just started does not know its ports yet.
			isOwn := func(port uint16) bool { return own.ClientPorts == nil || own.ServesPort(port) }
			for _, proof := range w.state.Proofs {
				if proof.Port != 0 && isOwn(proof.Port) {
					used.probed = sortedUnion(used.probed, []uint16{proof.Port})
				}
			}
		}
		for _, port := range w.listDefaultPorts() {
			if w.isStillClosed(addr.Trials[fsm.SymptomBackends], port) {
				used.Checked = sortedUnion(used.Checked, []uint16{port})
			}
		}
	}
}

// isStillClosed reports whether the loss of the port has caused the move, and the former holder still lacks the port
// at some floating IP.
func (w *Watcher) isStillClosed(move fsm.Transition, port uint16) bool {
	if !slices.Contains(move.Failure.Names(), fsm.PortName(port)) {
		return false
	}
	for id, member := range w.state.Members {
		if report := w.state.Reports[id]; member.Name == move.From {
			return !report.ServesPort(port) || w.state.Demand.Binds.IsLacking(report.Service, port)
		}
	}
	return false
}

// isHolder reports whether this member has one of the floating IPs, or is getting one.
func (w *Watcher) isHolder() bool {
	return slices.ContainsFunc(w.addresses, func(ip netip.Addr) bool {
		holder, _ := w.state.HolderOf(ip)
		return holder == w.cluster.Self
	})
}

func sortedUnion(a, b []uint16) []uint16 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
