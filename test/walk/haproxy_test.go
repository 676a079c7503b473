package walk

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file has HAProxy, its health check, and the bridge. Unless they say otherwise, its methods need the lock.

// The backends that clients use, and their sizes.
var (
	backends     = []string{"web", "api"}
	backendSizes = map[string]int{"web": 900, "api": 100}
)

// shopPort is a second port of the site. buoy.yaml lists it only if the shape says so.
const shopPort = 8443

// haproxyHistory is what the check of one HAProxy remembers.
type haproxyHistory struct {
	backends  map[string]backendHistory
	usedAt    time.Time // when a client last came
	usedPorts []uint16  // at which it has served clients since its daemon started
}

type backendHistory struct {
	broken    bool
	changedAt time.Time
	missedAt  time.Time // when a client last got an error

	// Without checks: since when all connections fail, and when a client was last served.
	failingSince, servedAt time.Time
}

// forgetClients deletes what a daemon that has just started cannot know.
func (h *haproxyHistory) forgetClients() {
	h.usedAt, h.usedPorts = time.Time{}, nil
	for name, b := range h.backends {
		b.missedAt, b.failingSince = time.Time{}, time.Time{}
		h.backends[name] = b
	}
}

// setBackends makes the servers of the named backends fail or work again, for this machine's HAProxy only. The caller must not
// hold the lock.
func (m *machine) setBackends(broken bool, names ...string) {
	m.changeAndPropagate(func() {
		if m.haproxy.backends == nil {
			m.haproxy.backends = map[string]backendHistory{}
		}
		for _, name := range names {
			switch history := m.haproxy.backends[name]; {
			case m.unchecked: // Only clients notice the change.
				history.broken = broken
				m.haproxy.backends[name] = history
			case history.broken != broken:
				m.haproxy.backends[name] = backendHistory{broken: broken, changedAt: time.Now()}
			}
		}
	})
}

// countBroken returns how many backends have no working server.
func (m *machine) countBroken() (n int) {
	for b := range maps.Values(m.haproxy.backends) {
		if b.broken {
			n++
		}
	}
	return n
}

func (m *machine) isHAProxyGone() bool { return m.haproxyDead || time.Now().Before(m.returnsAt) }

func (m *machine) isHAProxyDown() bool { return m.isHAProxyGone() || m.haproxyHangs }

// acceptsConnections reports whether the clients' port is open.
func (m *machine) acceptsConnections() bool {
	return (!m.isHAProxyGone() && !m.portClosed) || m.bridgeTarget() != nil
}

// failsAllRequests reports whether HAProxy serves no client, although it runs and no server is down.
func (m *machine) failsAllRequests() bool {
	return m.portClosed || m.inMaintenance || m.onlyErrors || m.certificateExpired
}

// bridgeTarget returns the machine to which the bridge would relay clients, or nil if there is none. As in the real bridge, that is
// the first usable machine in the order of the status.
func (m *machine) bridgeTarget() *machine {
	position := func(other *machine) int {
		if i := slices.Index(m.relayOrder, other.member.Name); i >= 0 {
			return i
		}
		return len(m.relayOrder)
	}
	var target *machine
	for _, other := range m.machines {
		usable := m.bridge && other != m && other.isMember && other.isBalancer() && m.canReach(other) && !other.isHAProxyDown()
		if usable && other.countBroken() < len(backends) && (target == nil || position(other) < position(target)) {
			target = other
		}
	}
	return target
}

// updateBridges gives the bridges the order in the leader's status. Without a leader, they keep their order. It takes the lock.
func (s *site) updateBridges() {
	status := s.status()
	s.locked(func() {
		for _, m := range s.machines {
			status.Self = m.member.Name
			if order, _ := status.RankForRelay(); len(order) > 0 {
				m.relayOrder = order
			}
		}
	})
}

// answering returns the machine whose HAProxy answers the clients that arrive at m, or nil.
func (m *machine) answering() *machine {
	if m.isHAProxyDown() {
		return m.bridgeTarget()
	}
	return m
}

// wouldServe reports whether all clients would get their answers if the machine had an address. m may be nil.
func (m *machine) wouldServe() bool {
	return m.wouldServeSome() && m.isBalancer() && m.wouldAnswerAll()
}

// wouldAnswerAll reports whether all clients that arrive at the machine would get their answers.
func (m *machine) wouldAnswerAll() bool {
	at := m.answering()
	if at == nil || (m.listsShopPort && at.lacksShopPort) {
		return false
	}
	return at.countBroken() == 0 && !at.failsAllRequests()
}

// wouldServeSome reports whether any client would get an answer if the machine had an address. m may be nil.
func (m *machine) wouldServeSome() bool {
	if m == nil || !m.isReachedByClients() || m.answering() == nil {
		return false
	}
	return m.answering().countBroken() < len(backends) && !m.answering().failsAllRequests()
}

func (m *machine) holdsAny() bool {
	return slices.ContainsFunc(m.ips, func(ip netip.Addr) bool { return m.holderOf(ip) == m })
}

// reportHealth passes the results of the checks, and the state of the bridge, to all daemons. It takes the lock.
func (s *site) reportHealth() {
	for _, m := range s.machines {
		if m.daemon == nil || !m.isBalancer() {
			continue
		}
		var checks []fsm.Check
		var bridge *fsm.Bridge
		var ports *fsm.ClientPorts
		var returning bool
		s.locked(func() {
			ports = m.listClientPorts()
			checks = []fsm.Check{m.checkHAProxy(), m.checkSide()}
			returning = !m.haproxyDead && m.isHAProxyGone()
			if target := m.bridgeTarget(); target != nil {
				bridge = &fsm.Bridge{Ready: true, Serving: m.isHAProxyDown() || m.isStalled, Target: target.member.Name}
			}
		})
		m.daemon.SetBridge(bridge)
		m.daemon.SetClientPorts(ports)
		m.daemon.SetHealth(checks, returning)
	}
}

// listClientPorts returns what the daemon reads from haproxy.cfg.
func (m *machine) listClientPorts() *fsm.ClientPorts {
	if m.isOther {
		return nil
	}
	ports := &fsm.ClientPorts{Served: [][2]uint16{{80, 80}}}
	if !m.lacksShopPort {
		ports.Served = append(ports.Served, [2]uint16{shopPort, shopPort})
	}
	for _, served := range ports.Served {
		if m.holdsAny() && !slices.Contains(m.haproxy.usedPorts, served[0]) {
			m.haproxy.usedPorts = append(m.haproxy.usedPorts, served[0])
		}
	}
	ports.Used = m.haproxy.usedPorts
	return ports
}

func (m *machine) checkSide() fsm.Check {
	c := fsm.Check{Name: "side", Known: true, OK: !m.sideCheck && !m.requiredCheck, Fault: m.requiredCheck}
	if m.sideCheck && !m.requiredCheck {
		c.Weight = -5
	}
	return c
}

// checkHAProxy returns what package healthcheck reports, by the rules of docs/backends.md.
func (m *machine) checkHAProxy() fsm.Check {
	const softWeight = -20
	down := m.isHAProxyDown()
	service := &fsm.Service{SoftWeight: softWeight, Lowered: true, BackendCount: len(backends)}
	if m.replacedBackend == fsm.BackendAbsent { // The remaining backend has taken over its clients.
		service.BackendCount--
	}
	c := fsm.Check{Name: "haproxy", Known: true, OK: true, Service: service}
	c.NoServer = !down && m.countBroken() == len(backends) && !m.unchecked
	visited := m.holdsAny() && m.isReachedByClients() && !down
	for _, name := range backends {
		b := m.checkBackend(name, visited)
		service.Lowered = service.Lowered && b.State == fsm.BackendBroken
		service.Backends = append(service.Backends, b)
	}
	m.addRequestFaults(service, visited)
	if m.socketLost {
		service.Overdue, service.Lowered, c.NoServer = true, false, false
	}
	switch {
	case down || m.isStalled:
		service.Dead, service.Lowered = true, false
		c.OK, c.Fault, c.Cause = false, !m.weighted, fsm.CauseGone
		if !m.isHAProxyGone() {
			c.Cause, c.TimedOut = fsm.CauseHung, true
		}
		if m.weighted {
			c.Weight = -30
		}
	case service.Lowered:
		c.OK, c.Warn, c.Weight, c.AllServersDown, c.Cause = false, true, softWeight, true, fsm.CauseNoBackends
	}
	if m.isOther {
		c.Name, c.Service, c.Cause = "http", nil, ""
	}
	return c
}

// addRequestFaults adds to service the clients' port, the certificates, and whether clients get only errors.
func (m *machine) addRequestFaults(service *fsm.Service, visited bool) {
	port := fsm.Backend{Name: "port 80", Port: true, State: fsm.BackendWorks}
	if m.portClosed {
		port.State, port.Proven, port.Missed, port.Failing = fsm.BackendBroken, true, true, true
	}
	service.Backends = append(service.Backends, port)
	if m.listsShopPort && !m.lacksShopPort {
		service.Backends = append(service.Backends, fsm.Backend{Name: fmt.Sprint("port ", shopPort), Port: true, State: fsm.BackendWorks})
	}

	service.Certificate, service.ExpiredCertificates = fsm.CertificateValid, new(0)
	if m.certificateExpired {
		service.ExpiredCertificates = new(1)
		if !m.hasPlaceholder {
			service.Certificate = fsm.CertificateExpired
		}
	}

	service.Asked = slices.ContainsFunc(m.machines, func(other *machine) bool { return other.onlyErrors })
	service.Starved, service.StarvingEnded = m.onlyErrors && visited, service.Asked && !m.onlyErrors && visited
	if m.onlyErrors {
		service.Unanswered = 2
	}
}

// checkBackend returns the facts about one backend. visited says that clients arrive.
func (m *machine) checkBackend(name string, visited bool) fsm.Backend {
	now, history := time.Now(), m.haproxy.backends[name]
	if visited {
		m.haproxy.usedAt = now
	}
	if visited && history.broken {
		history.missedAt = now
		m.haproxy.backends[name] = history
	}
	b := fsm.Backend{Name: name, State: fsm.BackendWorks, Proven: true}
	if now.Sub(m.haproxy.usedAt) < fsm.UsedFor {
		b.Used, b.Size = true, backendSizes[name]
	}
	switch {
	case m.reloading, now.Sub(history.changedAt) < fsm.BrokenAfter:
		b.State = fsm.BackendUnknown
	case m.inMaintenance:
		b.State = fsm.BackendShut
	case name == "web" && m.replacedBackend != "":
		b.State = m.replacedBackend
	case m.unchecked:
		return m.checkUncheckedBackend(b, visited)
	case history.broken:
		b.State, b.Missed = fsm.BackendBroken, now.Sub(history.missedAt) < 2*time.Minute
		b.Failing = b.Missed
	}
	return b
}
