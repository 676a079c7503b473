package walk

import (
	"context"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/clock"
	"github.com/buoy-lb/buoy/internal/network"
)

// This file has the public network, which carries the clients' requests, the members' probes and the calls to the cloud's API.

// publicFault is a fault on the public network of one machine.
type publicFault string

const (
	publicWorks   publicFault = ""
	noRoute       publicFault = "no route"
	noCarrier     publicFault = "no carrier"
	cablePulled   publicFault = "cable pulled"   // the link keeps its carrier
	firewallShut  publicFault = "firewall shut"  // to all new connections
	membersBanned publicFault = "members banned" // clients get in
)

var apiAddress = netip.MustParseAddrPort("198.51.100.53:443")

// setPublic replaces the fault on the machine's public network. publicWorks ends the fault.
func (m *machine) setPublic(fault publicFault) {
	m.setFaults(func(all *faults) { all.public = fault })
}

// loseLink takes the public link down, and lets the kernel tell the daemon.
func (m *machine) loseLink() { m.changeLink(noRoute) }

// changeLink is setPublic for a change that the kernel tells the daemon.
func (m *machine) changeLink(fault publicFault) {
	m.setPublic(fault)
	var notify func()
	m.locked(func() { notify = m.onLinkChange })
	if notify != nil { // A witness does not watch its links.
		notify()
	}
}

// probe is a half-open connection with which a member has tested an address.
type probe struct {
	from *machine
	to   netip.Addr
	at   time.Time
}

// listProbes returns when the machine has probed the address to.
func (m *machine) listProbes(to netip.Addr) (times []time.Time) {
	m.locked(func() {
		for _, p := range m.probes {
			if p.from == m && p.to == to {
				times = append(times, p.at)
			}
		}
	})
	return times
}

// The following methods need the lock.

// isPlugged reports whether the machine has its public link.
func (m *machine) isPlugged() bool { return !m.off && m.public != cablePulled && m.public != noCarrier }

// canSend reports whether the machine's packets reach the internet.
func (m *machine) canSend() bool {
	return m.isPlugged() && m.public != noRoute && m.publicAddress().IsValid()
}

// isReachedByClients reports whether clients would reach a floating IP at the machine.
func (m *machine) isReachedByClients() bool {
	return !m.off && !m.cursed && !m.nullRouted && (m.public == publicWorks || m.public == membersBanned)
}

// isReachedByMembers reports whether the other members reach the machine, at a floating IP or at its own address. m may be nil.
func (m *machine) isReachedByMembers(floating bool) bool {
	if m == nil || m.off || m.public != publicWorks || m.bansMembers || m.isOverloaded {
		return false
	}
	return !floating || (!m.cursed && !m.nullRouted)
}

// publicAddress returns the machine's own public address. At AWS that is the floating IP at a holder, and a former holder has none
// until it gets a new one.
func (m *machine) publicAddress() netip.Addr {
	const newAddressAfter = 15 * time.Second
	lost := 0
	if m.provider == aws {
		var lostAt time.Time
		lost, lostAt = m.cloud.countLosses(m)
		if m.holdsAny() {
			return m.ips[0]
		}
		if time.Since(lostAt) < newAddressAfter {
			return netip.Addr{}
		}
	}
	return netip.AddrFrom4([4]byte{192, 0, byte(2 + lost), byte(m.number)})
}

// localAddress returns the address of the machine at which the packets for the floating IP ip arrive.
func (m *machine) localAddress(ip netip.Addr) netip.Addr {
	switch m.provider {
	case digitalOcean:
		return netip.AddrFrom4([4]byte{10, 17, byte(m.number), ip.As4()[3]})
	case aws:
		return netip.AddrFrom4([4]byte{10, 0, 0, byte(m.number)})
	default:
		return ip
	}
}

// floatingBehind returns the floating IP whose packets arrive at local.
func (m *machine) floatingBehind(local netip.Addr) (netip.Addr, bool) {
	i := slices.IndexFunc(m.ips, func(ip netip.Addr) bool { return m.localAddress(ip) == local })
	if i < 0 || !m.isBalancer() {
		return netip.Addr{}, false
	}
	return m.ips[i], true
}

func (m *machine) outsideOptions() outside.Options {
	o := outside.Options{Network: publicNetwork{m}, Settings: outside.Settings{Enabled: m.watches}}
	if !m.isBalancer() {
		return o
	}
	o.Locate = m.locate
	o.WatchLinks = func(_ context.Context, changed func()) { m.locked(func() { m.onLinkChange = changed }) }
	switch m.provider {
	case layer2:
		o.Carrying = outside.CarriedByBuoy
		o.HasCarrier = func(name string) bool {
			return m.checkLocked(func() bool { return m.hasCarrierFor(map[string]netip.Addr{"eth2": insideIP}[name]) })
		}
	case aws:
		o.ReadPublicAddress = func(context.Context) (address netip.Addr, _ error) {
			m.locked(func() { address = m.publicAddress() })
			return address, nil
		}
	default:
	}
	return o
}

// The following methods take the lock.

// locate is outside.Options.Locate, as in package wiring. DigitalOcean's and Hetzner's metadata, and DNS, need the public link.
func (m *machine) locate(ctx context.Context) (at outside.Location) {
	wait := 5 * time.Millisecond
	m.locked(func() {
		online := m.canSend()
		if online || m.provider != digitalOcean {
			at.LocalAddrs = map[netip.Addr]netip.Addr{}
			for _, ip := range m.ips {
				at.LocalAddrs[ip] = m.localAddress(ip)
			}
		}
		switch {
		case m.provider == layer2:
			at.Public = []netip.Addr{m.publicAddress()}
		case m.provider == aws:
			at.API = []netip.AddrPort{apiAddress}
		case online:
			at.Public, at.API = []netip.Addr{m.publicAddress()}, []netip.AddrPort{apiAddress}
		default:
			wait = 2 * time.Second
		}
	})
	_ = clock.Sleep(ctx, wait) // The result is not used after ctx has ended.
	return at
}

// compareWithHolder is one round of a pair's comparison.
func (m *machine) compareWithHolder(ctx context.Context, ip netip.Addr) placement.Round {
	grade := func(m *machine) placement.Grade {
		switch answering := m.answering(); {
		case !m.acceptsConnections():
			return placement.GradeNoConnection
		case answering == nil || answering.haproxy.backends["web"].broken:
			return placement.GradeConnection
		}
		return placement.GradeAnswer
	}
	round, grades := placement.Round{Way: fsm.ProbeFloatingIP}, placement.PortGrades{Port: 80, HTTP: true}
	if m.provider == hetzner {
		round.Way = fsm.ProbePublicAddress
	}
	m.locked(func() {
		grades.Standby = grade(m)
		if holder := m.holderOf(ip); m.canSend() && holder.isReachedByMembers(m.provider != hetzner) {
			grades.Holder = grade(holder)
		}
		round.Offline = !m.canSend() || (grades.Holder == placement.GradeNoConnection && m.apiGone)
	})
	if grades.Holder == placement.GradeNoConnection {
		_ = clock.Sleep(ctx, 500*time.Millisecond) // as above
	}
	round.Ports = []placement.PortGrades{grades}
	return round
}

// publicNetwork is the outside.Network of a machine.
type publicNetwork struct{ *machine }

func (n publicNetwork) Route(_, to netip.Addr) (route network.Route, err error) {
	n.locked(func() {
		ip, isLocal := n.floatingBehind(to)
		switch {
		case isLocal && (n.provider != layer2 || n.carries(ip)), to == n.publicAddress() && n.provider != aws:
			route.Local = true
		case n.public == noRoute:
			err = network.ErrNoRoute
		default:
			route = network.Route{Source: n.publicAddress(), Interface: "eth0", Carrier: n.public != noCarrier}
		}
	})
	return route, err
}

func (n publicNetwork) Queue(netip.AddrPort) (waiting int, listening bool, err error) {
	n.locked(func() {
		if listening = !n.isHAProxyGone(); n.isOverloaded {
			waiting = 16
		}
	})
	return waiting, listening, nil
}

func (n publicNetwork) FindListeners(ips []netip.Addr, ports []uint16) (map[uint16][]netip.Addr, error) {
	if _, listening, _ := n.Queue(netip.AddrPort{}); !listening {
		ips = make([]netip.Addr, len(ips))
	}
	found := map[uint16][]netip.Addr{}
	for _, port := range ports {
		found[port] = ips
	}
	return found, nil
}

func (n publicNetwork) HalfOpen(ctx context.Context, addresses []netip.AddrPort) []error {
	errs := make([]error, len(addresses))
	n.locked(func() {
		for i, at := range addresses {
			errs[i] = n.probe(at.Addr())
			n.probes = append(n.probes, probe{n.machine, at.Addr(), time.Now()})
		}
	})
	if slices.Contains(errs, context.DeadlineExceeded) {
		<-ctx.Done()
	}
	return errs
}

// probe returns the outcome of a probe of the address to. The caller has the lock.
func (n publicNetwork) probe(to netip.Addr) error {
	var target *machine
	floating := slices.Contains(n.ips, to)
	if floating {
		target = n.holderOf(to)
	} else if m := n.lb(int(to.As4()[3])); m.publicAddress() == to {
		target = m
	}
	switch {
	case !n.canSend() || !target.isReachedByMembers(floating):
		return context.DeadlineExceeded
	case !target.acceptsConnections():
		return syscall.ECONNREFUSED
	}
	return nil
}

func (n publicNetwork) Connect(ctx context.Context, from netip.Addr, _ netip.AddrPort) error {
	if n.checkLocked(func() bool {
		ip, floating := n.floatingBehind(from)
		holds := floating && n.holderOf(ip) == n.machine
		if floating && !holds && n.provider != aws {
			return false // The answer goes to the holder.
		}
		return n.canSend() && !n.apiGone && (!holds || (!n.nullRouted && !n.cursed))
	}) {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

// oldConnectionTime is how long data flows on an old connection after the last new client.
const oldConnectionTime = 45 * time.Second

// Sample returns the connections of listConnections. Data flows on the old connection for a while, as long as packets reach the machine.
func (n publicNetwork) Sample(q outside.Query) (outside.Sample, error) {
	s := outside.Sample{IsComplete: true}
	for i, at := range q.At {
		if n.checkLocked(func() bool { return at.Addr() == n.unvisited }) {
			continue
		}
		for id := range n.listConnections(at.Addr()) {
			c := outside.Client{ID: id*uint64(len(q.At)) + uint64(i), At: at, Idle: network.NeverActive}
			if id == 0 && n.checkLocked(n.hasBusyOldConnection) {
				c.Idle = 0
			}
			s.Clients = append(s.Clients, c)
		}
	}
	return s, nil
}

// hasBusyOldConnection needs the lock.
func (m *machine) hasBusyOldConnection() bool {
	return m.clientGap == 0 && time.Since(m.clientArrivedAt) < oldConnectionTime && m.canSend() && !m.cursed && !m.nullRouted
}

// listConnections returns an old connection that lives on and, if clients reach the machine, the connection of the newest client.
func (n publicNetwork) listConnections(local netip.Addr) map[uint64]bool {
	connections := map[uint64]bool{0: true}
	n.locked(func() {
		ip, _ := n.floatingBehind(local)
		isReached := n.isReachedByClients()
		if ip == insideIP {
			isReached = !n.noInsideCarrier
		}
		if n.holderOf(ip) != n.machine || !isReached {
			return
		}
		n.arrivals++
		n.clientArrivedAt = time.Now()
		if n.clientGap > 0 {
			connections[uint64(time.Since(n.start)/n.clientGap)] = true
		} else {
			connections[n.arrivals] = true
		}
	})
	return connections
}
