package cluster

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/buoy-lb/buoy/cluster/datadir"
	"github.com/buoy-lb/buoy/cluster/election"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// reading is what raft and the log say at one moment. A step reads them once, so that its decision and its status agree with each
// other, whatever raft does meanwhile.
type reading struct {
	now     time.Time
	state   fsm.State
	servers []raft.Server

	role                    raft.RaftState
	term, commitIndex       uint64
	leaderID, leaderAddress string
	lastContact             time.Time // with a leader, which may be this node; zero if there has been none
	// caughtUp says that this node has applied all entries that it lacked when it started or regained a leader. replayed says
	// that it has applied the log that was on its disk.
	caughtUp, replayed bool
}

// readRaft returns a reading. It asks how complete the log is before it copies the state, because the state only gets newer.
func (n *Node) readRaft() reading {
	r := reading{now: time.Now(), caughtUp: n.refreshCaughtUp(), replayed: n.replica.Raft.AppliedIndex() >= n.replica.StoredLog.Last}
	r.leaderID, r.leaderAddress = n.replica.Leader()
	r.role, r.term, r.commitIndex = n.replica.Raft.State(), n.replica.Raft.CurrentTerm(), n.replica.Raft.CommitIndex()
	if contact := n.replica.Raft.LastContact(); !contact.IsZero() { // raft also counts a vote that it has granted as a contact.
		r.lastContact = fsm.Earliest(contact, r.now.Add(-n.transport.Leaderless()))
	}
	switch namesSelf := r.leaderID == n.cfg.Member.ID; { // raft changes its role and its leader one after the other
	case r.role == raft.Leader && !namesSelf:
		r.role = raft.Follower
	case r.role != raft.Leader && namesSelf:
		r.leaderID, r.leaderAddress = "", ""
	}
	r.state, r.servers = n.replica.LastKnown(), n.replica.Servers()
	return r
}

// hasRecentLeader reports whether this node leads, or has heard from a leader recently and lacks nothing.
func (r reading) hasRecentLeader() bool {
	return r.role == raft.Leader || (r.caughtUp && r.now.Sub(r.lastContact) < election.LeaderlessGrace)
}

// refreshCaughtUp updates, and then returns, whether this node has applied all entries that it lacked when it started or
// regained a leader. raft counts an entry as applied a moment too early, so the StoreTimes must agree.
func (n *Node) refreshCaughtUp() bool {
	n.transport.NoteApplied(n.replica.Raft.AppliedIndex(), n.storeTimes.AppliedAll)
	return !n.transport.Behind()
}

// loggedView returns the cluster as the configuration and the log describe it. The members count as reachable if there is a
// leader. For this node it uses the current report.
func (n *Node) loggedView(r reading) placement.View {
	state := r.state
	v := placement.View{
		Self: n.cfg.Member.ID, Leader: r.leaderID,
		Spread: n.cfg.Spread, Local: n.cfg.Local, MaxPerInstance: n.cfg.MaxPerInstance, Paused: state.Paused != nil,
		Demand: state.Demand, Doubts: state.Doubts, Proofs: state.Proofs,
		Members: make([]placement.Candidate, len(r.servers)),
	}
	for _, ip := range n.replica.FloatingIPs(state) {
		v.Addresses = append(v.Addresses, placement.LoggedAddress(state, ip, n.cfg.Spread, r.now))
	}
	for i, s := range r.servers {
		v.Members[i] = n.loggedCandidate(s, r)
	}
	return v
}

// loggedCandidate returns the member s for loggedView.
func (n *Node) loggedCandidate(s raft.Server, r reading) placement.Candidate {
	id := string(s.ID)
	m, logged := r.state.Members[id]
	if !logged {
		m.ID, m.Name, m.Address = id, datadir.NodeName(id), string(s.Address)
	}
	c := placement.Candidate{Member: m, Voter: s.Suffrage == raft.Voter, Reachable: logged && r.leaderID != "", CaughtUp: true}
	c.Faults, c.Excuse = r.state.Faults(m.Name, r.now), r.state.Excuses[id]
	if drain, isDrained := r.state.Drains[id]; isDrained {
		c.Drained, c.DrainEndsSoon = true, view.DrainEndsSoon(r.now, view.TimeOrNil(drain.Until))
	}
	if report, ok := r.state.Reports[id]; ok {
		c.Report = &report
	}
	if id == n.cfg.Member.ID {
		self, report := n.self.get()
		c.Member, c.Report, c.Reachable = self, &report, true
	}
	return c
}

// decide returns the leader's Decision, which is based on the log, on the members' answers and on the cloud's answers.
func (l *loop) decide(r reading) placement.Decision {
	t := l.lead
	v := l.loggedView(r)
	v.Since, v.Memory = t.leadsSince(), t.memory
	if t.comparison != nil {
		v.Round, t.comparison.round = t.comparison.round, nil
	}
	for i := range v.Addresses {
		l.addCloudAnswers(&v.Addresses[i], r)
	}
	for i := range v.Members {
		c := &v.Members[i]
		c.InFaultSince = l.signs[c.Member.ID].inFaultSince
		if c.Member.ID != v.Self {
			holds := slices.ContainsFunc(v.Addresses, func(a placement.Address) bool { return a.Holder == c.Member.ID })
			l.addProbeAnswer(c, holds, r.now)
		}
		if hasDiskFault(c.Report) {
			c.DiskFaultSince = cmp.Or(l.signs[c.Member.ID].diskFaultSince, r.now)
		}
	}
	d := placement.Decide(v, r.now)
	t.memory = d.Memory
	return d
}

// addressOf returns what this leader knows about ip.
func (s *leaderState) addressOf(ip netip.Addr) *address {
	if s.addresses[ip] == nil {
		s.addresses[ip] = &address{}
	}
	return s.addresses[ip]
}

// addCloudAnswers adds to v what only this leader knows about the address.
func (l *loop) addCloudAnswers(v *placement.Address, r reading) {
	a := l.lead.addressOf(v.IP)
	if o := r.state.Orders[v.IP]; v.Ordered != "" && l.inheritsTrial(o) {
		v.Holder, v.Moving, v.Ordered = o.To, true, ""
	}
	if v.Holder == "" {
		v.Holder = r.state.MemberWith(a.instance).ID
	}
	v.Unverified = !a.known
	v.Away = a.known && a.instance != r.state.Members[v.Holder].Instance
	if v.Away {
		v.FoundAt = r.state.MemberWith(a.instance).ID
	}
	if o := r.state.Orders[v.IP]; v.Away && o.To != v.Holder && wasMovedDespite(o, a.instance, v.FoundAt) {
		v.Ordered = "" // Otherwise the probes that get lost on the way to the holder would keep counting against it.
	}
	if !l.cfg.Local {
		return
	}
	for id, b := range l.handovers.backoffs {
		if b.until.After(r.now) { // the member would have to lead to get the address
			v.Refused[id] = b.until
		}
	}
	if _, refused := v.Refused[v.Holder]; refused && v.Holder != l.cfg.Member.ID {
		// The former leader has found that the holder does not have the address. If this leader had to verify that first, it
		// would hand the leadership back at once.
		v.Away = true
	}
}

// wasMovedDespite reports whether the cloud has declined the order o, and something else has moved the address. instance is where
// the address is, if anywhere, and member is the ID of the member there, if any.
func wasMovedDespite(o fsm.Order, instance, member string) bool {
	if instance == "" {
		return !o.MayBeUnanswered() // During a move, the address may be nowhere.
	}
	return o.Declined > 0 && member != o.To
}

// inheritsTrial reports whether o is a move for a symptom, such as a hang, that this node must carry out as its target. That move is
// finished even if the symptom has ended during the election, as it would have been in a cloud. Only a recorded move begins a
// hold-down. Without one, each further hang would cost two elections, during which no machine has a layer2 address.
func (l *loop) inheritsTrial(o fsm.Order) bool {
	return l.cfg.Local && o.To == l.cfg.Member.ID && o.Failure != fsm.Failure{}
}

// addProbeAnswer updates c with the member's answer to the last probe. A member that holds an address counts as reachable until it
// has had time to answer a new leader, in this term and in the lost terms before it.
//
// With Config.Local, that time ends early if the holder does not take over. Its address then moves anyway, and the reason must be
// that the holder does not answer. A refusal would count as a fault even if the daemon has merely stopped.
func (l *loop) addProbeAnswer(c *placement.Candidate, holds bool, now time.Time) {
	p := l.lead.peers[c.Member.ID]
	var answered time.Time
	c.CaughtUp = holds
	hasNotTakenOver := l.cfg.Local && l.handovers.hasFailedToTakeOver(c.Member.ID, now)
	if p != nil && !p.answeredAt.IsZero() {
		report := p.contact.Report
		report.ClientPorts = cmp.Or(report.ClientPorts, p.contact.ClientPorts)
		c.Member, c.Report, answered = p.contact.Member, &report, p.answeredAt
		c.CaughtUp = p.contact.LastIndex+maxLag >= p.expectedIndex // Its answer cannot know of the entries since.
	} else if holds && !hasNotTakenOver {
		answered = l.lead.waitsSince(c.Member.ID)
	}
	loss, lost := l.transport.Lost(c.Member.ID)
	c.Reachable = !lost && now.Sub(answered) < probeAnswerLifetime
	if lost {
		c.LostAt = loss.Found
	}
	if p == nil {
		return
	}
	refused := p.refusedAt
	if loss.Stopped && loss.Found.After(refused) {
		refused = loss.Found
	}
	c.Stopped = !c.Reachable && now.Sub(refused) < probeAnswerLifetime
	c.PortsClosed = c.Stopped && p.ports.portsClosed
}
