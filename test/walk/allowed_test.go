package walk

import (
	"net/netip"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/fsm"
)

// This file works out which waits safety rule 8 and the manual's limits allow. It looks only at the simulated world, and never at
// the reasons that buoy gives.

// failureKind is a failure that can follow an address.
type failureKind struct {
	name    string
	showsAt func(holder *machine) bool
	// The failure has followed the address if it shows within trial after a move. That counts until it has been gone for memory.
	trial, memory time.Duration
}

var failureKinds = []failureKind{
	{"lost probes", func(m *machine) bool { return !m.isReachedByMembers(true) && !m.off }, 30*time.Second + detectionTime, 30*time.Second + detectionTime},
	{"lost backends", func(m *machine) bool { return m.countBroken() > 0 }, time.Minute, longWait},
}

// trail is the history of one kind of failure at one address.
type trail struct {
	shownAt     time.Time // when it last showed at a holder
	escapedAt   time.Time // when the last move away from it arrived
	hasFollowed bool
}

type trailKey struct {
	ip   netip.Addr
	kind string
}

// followFailures updates the trails with the new moves. The caller has the lock.
func (j *judge) followFailures(moves []move) {
	now := time.Now()
	for _, ip := range j.ips {
		holder := j.holderOf(ip)
		if holder != nil && !holder.isReachedByClients() {
			j.unreachedAt[holder] = now
		}
		for _, kind := range failureKinds {
			t := j.trails[trailKey{ip, kind.name}]
			for _, m := range moves {
				if m.ip == ip && m.by != nil && m.from != m.to && now.Sub(t.shownAt) < detectionTime {
					t.escapedAt = m.arrives
				}
			}
			t.hasFollowed = t.hasFollowed && now.Sub(t.shownAt) < kind.memory
			if holder != nil && kind.showsAt(holder) {
				t.shownAt = now
				t.hasFollowed = t.hasFollowed || (now.After(t.escapedAt) && now.Sub(t.escapedAt) < kind.trial)
			}
			j.trails[trailKey{ip, kind.name}] = t
		}
	}
}

// allowLongWait returns why the clients of an address may wait for ten minutes although the rescuers could serve them, or "".
func (j *judge) allowLongWait(rescuers []*machine) (why string) {
	wasReached := func(m *machine) bool { return time.Since(j.unreachedAt[m]) > longWait }
	j.locked(func() {
		ip, holder := j.findUnserved()
		hasFollowed := func(k failureKind) bool { return j.trails[trailKey{ip, k.name}].hasFollowed && k.showsAt(holder) }
		switch {
		case slices.ContainsFunc(j.machines, func(m *machine) bool { return m.busy && m != holder }):
			why = "the cloud refuses"
		case holder == nil:
		case slices.ContainsFunc(failureKinds, hasFollowed):
			why = "the failure has followed the address"
		case holder.onlyLosesProbes() && !slices.ContainsFunc(rescuers, (*machine).answersAProbe):
			why = "only lost probes speak against both members"
		case holder.wouldServeSome() && !slices.ContainsFunc(rescuers, wasReached):
			why = "the holder serves in part, and clients have recently not reached the standbys"
		}
	})
	return why
}

// unheardRescuers is the excuse for a holder that leads because the rescuers cannot write to the cloud, and that does not hear them. A
// member that hears them moves the address there, but the holder then leads again, and takes it back.
const unheardRescuers = "the rescuers cannot lead, and the leader does not hear them"

// findExcuse returns which of the manual's limits keeps an address at a holder that does not serve all clients, or "".
func (j *judge) findExcuse(rescuers []*machine) (excuse string) {
	leader := j.leader()
	j.locked(func() {
		_, holder := j.findUnserved()
		canKeepAddress := func(rescuer *machine) bool { return rescuer.canWrite() || holder.canReach(rescuer) }
		switch {
		case holder == nil:
		case j.isPardoned(holder):
			excuse = "an operator has transferred the address in spite of the failure"
		case j.pair && !j.lb(1).canReach(j.lb(2)) && ((j.provider == hetzner && holder.cursed) || holder.servesFirstSite()):
			excuse = "the standby of a pair sees only the first site, and at Hetzner only the holder's own address"
		case holder.wouldServeSome() && !slices.ContainsFunc(rescuers, (*machine).answersAProbe):
			excuse = "a holder that serves in part does not yield to a member that seems unreachable"
		case holder == leader && !slices.ContainsFunc(rescuers, canKeepAddress):
			excuse = unheardRescuers
		}
	})
	return excuse
}

// transfer is when an operator last transferred an address to a machine, and which lost backends the operator could know of.
type transfer struct {
	at       time.Time
	pardoned []string
}

// noteTransfer pardons the backends of m that have really been broken for fsm.BrokenAfter.
func (j *judge) noteTransfer(m *machine) {
	t := j.transfers[m]
	t.at = time.Now()
	j.locked(func() {
		for name, b := range m.haproxy.backends {
			if b.broken && time.Since(b.changedAt) >= fsm.BrokenAfter {
				t.pardoned = append(t.pardoned, name)
			}
		}
	})
	j.transfers[m] = t
}

// The following methods need the lock.

// endPardons forgets the backends that have worked again.
func (j *judge) endPardons() {
	for m, t := range j.transfers {
		t.pardoned = slices.DeleteFunc(t.pardoned, func(name string) bool {
			b := m.haproxy.backends[name]
			return !b.broken && time.Since(b.changedAt) > fsm.BrokenAfter+stepInterval
		})
		j.transfers[m] = t
	}
}

// isPardoned reports whether the clients of holder miss nothing but pardoned backends.
func (j *judge) isPardoned(holder *machine) bool {
	isNewLoss := func(name string) bool {
		return holder.haproxy.backends[name].broken && !slices.Contains(j.transfers[holder].pardoned, name)
	}
	return holder.isReachedByClients() && !holder.isHAProxyDown() && !slices.ContainsFunc(backends, isNewLoss)
}

// findUnserved returns the first address whose clients are not all served, and its holder, which may be nil.
func (j *judge) findUnserved() (netip.Addr, *machine) {
	for _, ip := range j.ips {
		if holder := j.holderOf(ip); !holder.wouldServe() {
			return ip, holder
		}
	}
	return netip.Addr{}, nil
}

// onlyLosesProbes reports whether clients do not reach the machine, although its kernel and its HAProxy look healthy.
func (m *machine) onlyLosesProbes() bool {
	return !m.isReachedByClients() && !m.off && m.public != noRoute && !m.isHAProxyDown() && m.countBroken() < len(backends)
}

// answersAProbe reports whether another member can find out that the machine is reachable.
func (m *machine) answersAProbe() bool {
	return m.isReachedByMembers(false) && slices.ContainsFunc(m.machines, func(prober *machine) bool {
		return prober != m && prober.isMember && prober.daemon != nil && prober.canSend() && prober.canReach(m)
	})
}

// servesFirstSite reports whether the request of a pair's comparison would be answered.
func (m *machine) servesFirstSite() bool {
	return m.wouldServeSome() && !m.answering().haproxy.backends[backends[0]].broken
}
