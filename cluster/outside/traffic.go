package outside

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// sampleSize is the most TCP connections that a holder reads from the kernel each second to watch its client traffic, as long as
// no probe of the holder is failing. The kernel lists connections in the order of its hash table, so the first 500 are an
// unbiased subset, and largely the same subset each time.
const sampleSize = 500

// listIntervalPerConnection limits the cost of looking for new clients while a holder is unreachable for a long time. After
// listing all its TCP connections, the holder pauses this long for each connection in the list. That is about a hundred times the
// cost of listing a connection, which keeps the listings at about 1% of a CPU.
const listIntervalPerConnection = 250 * time.Microsecond

// trafficHistory holds what this member has learned about the clients of the floating IPs that it holds, by sampling its TCP
// connections.
type trafficHistory struct {
	// byPort holds the recent traffic for each combination of floating IP and port.
	byPort map[netip.AddrPort]*portTraffic
	// sampledAt is when the connections were last listed successfully.
	sampledAt time.Time
	// known is the set of connection IDs in the latest sample, from which the next sample tells which connections are new. It is
	// nil before the first sample.
	known map[uint64]bool
	// isComplete is true if the latest sample contained all connections, and was not truncated.
	isComplete bool
	// wasComplete is true if the sample before the latest one contained all connections.
	wasComplete bool
	// hidden is true if the latest attempt to list the connections failed, as when the balancer runs in a container that buoy
	// cannot inspect.
	hidden bool
}

// portTraffic records the recent client traffic at one port of a floating IP.
type portTraffic struct {
	// sampledSince is when this member began to sample the port, for example after becoming the holder.
	sampledSince time.Time
	// arrivals lists the recent times at which the periodic listing of TCP connections found a new client connection.
	arrivals eventTimes
	// activity lists the recent times at which the periodic listing of TCP connections found a new client connection, or new data
	// on an existing connection.
	activity eventTimes
	// open counts the connections in the latest sample that were used within the last minute.
	open int
	// usedAt is when a client last sent or acknowledged data on one of those connections.
	usedAt time.Time
}

// sampleTraffic lists the connections to the floating IPs that this member holds, if a listing is due, and records whether
// clients have connected or sent data since the previous listing. It normally reads at most sampleSize connections. While probes
// of this holder are failing it may read them all, because a single new client proves that the holder is reachable after all.
func (w *Watcher) sampleTraffic(now time.Time) {
	traffic, isAwaiting := &w.traffic, w.isAwaitingClient(now)
	if !isAwaiting && now.Sub(traffic.sampledAt) < roundInterval-intervalTolerance {
		return
	}
	if isAwaiting && now.Sub(traffic.sampledAt) < w.chooseListInterval(now) {
		return
	}
	query := Query{Process: w.state.Reports[w.cluster.Self].Process, IsClient: w.isClient, Limit: sampleSize}
	if isAwaiting {
		query.Limit = 0
	}
	ports := w.listDefaultPorts()
	if w.settings.Load().Enabled {
		ports = sortedUnion(ports, w.listProbedPorts())
	}
	byPort := map[netip.AddrPort]*portTraffic{}
	// floating[i] is the floating IP and port whose clients arrive at query.At[i], an address and port on this machine.
	var floating []netip.AddrPort
	for _, ip := range w.addresses {
		localAddr, located := w.location.Load().LocalAddrs[ip]
		if holder, _ := w.state.HolderOf(ip); !located || holder != w.cluster.Self {
			continue
		}
		for _, port := range ports {
			endpoint := netip.AddrPortFrom(ip, port)
			byPort[endpoint] = cmp.Or(traffic.byPort[endpoint], &portTraffic{sampledSince: now})
			floating, query.At = append(floating, endpoint), append(query.At, netip.AddrPortFrom(localAddr, port))
		}
	}
	if len(byPort)+len(traffic.byPort) == 0 {
		return
	}
	// When the set of addresses or ports changes, forget the previous sample. Otherwise existing connections at an added port
	// would look new.
	if !maps.Equal(byPort, traffic.byPort) {
		*traffic = trafficHistory{}
	}
	traffic.byPort = byPort
	sample, err := w.network.Sample(query)
	traffic.hidden = err != nil
	if traffic.hidden {
		return
	}
	summaries := traffic.addSample(sample, now)
	for i, endpoint := range floating {
		local := query.At[i]
		portOnly, unknown := netip.AddrPortFrom(netip.Addr{}, local.Port()), netip.AddrPort{}
		byPort[endpoint].addSummaries(now, summaries[local], summaries[portOnly], summaries[unknown])
	}
}

// chooseListInterval returns the minimum time between two listings of all TCP connections, in which a holder whose probes are
// failing looks for clients that still reach it. It is normally 0. Once the probes have been failing for a minute and no clients
// arrive either, a listing can only discover that the outage is over. That is less urgent, so to save CPU time the interval then
// grows with the number of connections, up to 30 s.
func (w *Watcher) chooseListInterval(now time.Time) time.Duration {
	for _, watch := range w.clientWatches {
		if watch.result == "" || watch.result.OverruleProbes() || now.Sub(watch.startedAt) < clientOverrideTime {
			return 0
		}
	}
	return min(time.Duration(len(w.traffic.known))*listIntervalPerConnection, clientOverrideTime/2)
}

// sampleSummary summarizes the client connections that one listing of TCP connections found at one address and port of this
// machine.
type sampleSummary struct {
	// arrived is true if at least one connection is new since the previous sample.
	arrived bool
	// active is true if a client has sent or acknowledged data since the previous sample.
	active bool
	// open counts the connections that were used within the last minute.
	open int
	// usedAt is when a client last sent or acknowledged data on one of those connections.
	usedAt time.Time
}

// addSample compares a listing of client connections with the previous listing, and returns for each address and port of this
// machine whether there were new or active connections. It keeps the listing for the next comparison. No connection in the very
// first listing counts as new.
func (t *trafficHistory) addSample(sample Sample, now time.Time) map[netip.AddrPort]sampleSummary {
	// If the previous listing was cut off at its size limit, an unfamiliar connection may be an old one that did not fit. The
	// kernel lists connections in a stable order, so only those before the last familiar connection can count as new.
	end := len(sample.Clients)
	for i, client := range sample.Clients {
		if !t.isComplete && t.known[client.ID] && !client.IsCloseEvent {
			end = i
		}
	}
	summaries, known := map[netip.AddrPort]sampleSummary{}, make(map[uint64]bool, len(sample.Clients))
	for i, client := range sample.Clients {
		known[client.ID] = true
		summary := summaries[client.At]
		isNew := t.known != nil && i < end && !t.known[client.ID]
		summary.arrived = summary.arrived || isNew
		summary.active = summary.active || client.Idle < min(now.Sub(t.sampledAt), activityWindow)
		if client.Idle < activityWindow {
			summary.open++
			summary.usedAt = latest(summary.usedAt, now.Add(-client.Idle))
		}
		summaries[client.At] = summary
	}
	t.sampledAt, t.known = now, known
	t.isComplete, t.wasComplete = sample.IsComplete, t.isComplete
	return summaries
}

// addSummaries adds what one listing of TCP connections, taken at now, found at this port to the port's traffic history. The
// findings come in several parts, because connections that passed through NAT have lost their original destination address or
// port, and are summarized separately.
func (t *portTraffic) addSummaries(now time.Time, parts ...sampleSummary) {
	var sum sampleSummary
	for _, part := range parts {
		sum.arrived, sum.active = sum.arrived || part.arrived, sum.active || part.active
		sum.open, sum.usedAt = sum.open+part.open, latest(sum.usedAt, part.usedAt)
	}
	if sum.arrived && len(t.arrivals) == 0 && now.Sub(t.sampledSince) <= sampleDelay {
		// Clients that appear as soon as this member starts watching the port were probably also arriving before it became the
		// holder or its daemon restarted. A pause in the traffic only suggests a fault after several arrivals, so add two made-up
		// earlier arrivals. An outage in the first seconds is then not mistaken for a site with few clients.
		t.arrivals = eventTimes{t.sampledSince.Add(-roundInterval), t.sampledSince}
	}
	if sum.arrived {
		t.arrivals = t.arrivals.withEvent(now)
	}
	if sum.arrived || sum.active {
		t.activity = t.activity.withEvent(now)
	}
	t.open, t.usedAt = sum.open, sum.usedAt
}

// sumPorts returns the combined traffic history of the given ports of a floating IP.
func (t *trafficHistory) sumPorts(ip netip.Addr, ports []uint16) (sum portTraffic) {
	for _, port := range ports {
		if clients := t.byPort[netip.AddrPortFrom(ip, port)]; clients != nil {
			sum.arrivals, sum.activity = sum.arrivals.mergedWith(clients.arrivals), sum.activity.mergedWith(clients.activity)
			sum.open, sum.usedAt = sum.open+clients.open, latest(sum.usedAt, clients.usedAt)
		}
	}
	return sum
}

// listPorts returns the ports of a floating IP that are sampled, in any order.
func (t *trafficHistory) listPorts(ip netip.Addr) (ports []uint16) {
	for endpoint := range t.byPort {
		if endpoint.Addr() == ip {
			ports = append(ports, endpoint.Port())
		}
	}
	return ports
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// isClient reports whether a connection from this remote address is evidence that clients can reach the balancer. Connections
// from other members are not, and at AWS neither are connections from inside the VPC.
func (w *Watcher) isClient(from netip.Addr) bool {
	for _, report := range w.otherReports {
		if slices.Contains(report.Public, from) {
			return false
		}
	}
	return w.crossesInternet(from)
}
