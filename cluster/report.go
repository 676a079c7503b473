package cluster

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/cluster/outside"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// SetHealth sets the results of the local checks, and whether systemd is starting a failed balancer again. detect is how
// long it took to notice the change; the record of a move that follows contains it.
func (n *Node) SetHealth(checks []fsm.Check, returning bool, detect time.Duration) {
	_, was := n.self.get()
	r, changed := n.self.setChecks(checks, returning, detect)
	if !changed {
		return
	}
	if starting := was.Health == fsm.HealthUnknown && r.Health == fsm.HealthUnknown; !starting {
		n.logVerdict(r, detect)
	}
	n.wakeUp()
}

// Demand returns which backends clients use, as far as this node's log says. The caller must not change the result.
func (n *Node) Demand() fsm.Demand { return n.replica.FSM.Demand() }

func (n *Node) logVerdict(r fsm.Report, detect time.Duration) {
	m, _ := n.self.get()
	n.logEvent("verdict", "health", r.Health, "priority", r.Priority, "base", m.Priority, "detect", detect)
}

// forwardTimeout bounds the delivery of a report. The leader's next probe finds a lost one.
const forwardTimeout = time.Second

// forward sends this node's report to the leader that it follows, once.
func (l *loop) forward() {
	_, r := l.self.get()
	if l.lead != nil || l.forwarded == r.Seq {
		return
	}
	id, address := l.replica.Leader()
	if id == "" || id == l.cfg.Member.ID || address == "" {
		return
	}
	l.forwarded = r.Seq
	l.forwarding++
	l.wg.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, forwardTimeout)
		defer cancel()
		if err := l.cfg.Peers.Forward(ctx, id, address, r); err != nil {
			l.log.Debug("report not delivered", "leader", l.replica.NameOf(id), "error", err)
		}
		l.post(func(l *loop) { l.forwarding-- })
	})
}

// Receive takes the report of another member, at the leader. It does not wait until the report is committed.
func (n *Node) Receive(ctx context.Context, r fsm.Report) error {
	return n.call(ctx, func(l *loop) error { return l.received(r) })
}

func (l *loop) received(r fsm.Report) error {
	if l.lead == nil {
		return l.replica.NotLeader()
	}
	if p := l.lead.peers[r.Member]; p != nil { // otherwise the first probe brings it
		p.contact.Report = newer(p.contact.Report, r)
	}
	return nil
}

// newer returns got, unless have is a later report of the same process.
func newer(have, got fsm.Report) fsm.Report {
	if have.Boot == got.Boot && have.Seq > got.Seq {
		return have
	}
	return got
}

// Contact returns this node's answer to a probe.
func (n *Node) Contact() fsm.Contact {
	member, report := n.self.get()
	c := fsm.Contact{
		ID: n.cfg.Member.ID, Name: n.cfg.Member.Name,
		Cluster: n.cfg.Cluster, ClusterID: n.replica.ClusterID(),
		Version: n.cfg.Member.Version, Boot: n.boot,
		RaftState: n.replica.Raft.State().String(), Term: n.replica.Raft.CurrentTerm(),
		LastIndex: n.replica.Raft.LastIndex(), AppliedIndex: n.replica.Raft.AppliedIndex(),
		Voter:  n.replica.IsVoter(n.cfg.Member.ID),
		Member: member, Report: report, Hint: n.hint.Load(), Bridge: n.bridge.Load(), Founders: n.Members.Founders(),
		BalancerBegins: true,
	}
	view.AddFindings(&c, n.cfg.Warnings())
	c.LeaderID, c.LeaderAddress = n.replica.Leader()
	return c
}

// selfReport is what this node reports about itself. It is safe for concurrent use.
type selfReport struct {
	mu     sync.Mutex
	member fsm.Member
	report fsm.Report
	faults [causes]writeFault
	local  bool // the holder of an address must be able to write
}

// init begins the reports of this process.
func (s *selfReport) init(m fsm.Member, boot string, local bool) {
	s.member, s.local = m, local
	s.report = fsm.Report{Member: m.ID, Boot: boot, Seq: 1, Health: fsm.HealthUnknown, Priority: m.Priority, CanHold: !local}
	if m.Role == fsm.RoleWitness {
		s.report.Health = fsm.HealthOK
	}
}

// get returns this node with its present policy, and its report.
func (s *selfReport) get() (fsm.Member, fsm.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.member, s.report
}

// change changes the report, and returns whether it says anything new. New outputs of the checks alone do not count.
func (s *selfReport) change(do func(r *fsm.Report)) (r fsm.Report, changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.report
	do(&s.report)
	// A new check has nothing to say yet.
	sameMissing := len(old.Checks) != len(s.report.Checks) ||
		slices.EqualFunc(old.Checks, s.report.Checks, func(a, b fsm.Check) bool { return slices.Equal(a.Missing, b.Missing) })
	sameService := old.Service.Same(s.report.Service)
	old.Checks, old.Service = s.report.Checks, s.report.Service
	changed = !sameMissing || !sameService || !reflect.DeepEqual(old, s.report)
	if changed {
		s.report.Seq++
	}
	return s.report, changed
}

// setChecks replaces the checks and reports whether anything but their outputs changed.
func (s *selfReport) setChecks(checks []fsm.Check, returning bool, detect time.Duration) (fsm.Report, bool) {
	return s.change(func(r *fsm.Report) {
		was := *r
		r.Health, r.Priority = fsm.AssessHealth(s.member.Priority, checks)
		r.Checks, r.Service, r.Returning = slices.Clone(checks), fsm.ServiceOf(checks), returning
		if r.Health != was.Health || r.Priority != was.Priority || r.Returning != was.Returning {
			r.Detect = detect
		}
	})
}

// setState sets what this daemon is doing. When it ends, that is final.
func (s *selfReport) setState(a fsm.Activity) {
	s.change(func(r *fsm.Report) {
		if r.State != fsm.Stopping && r.State != fsm.Restarting {
			r.State = a
		}
	})
}

// cause is why this node cannot write to the cloud.
type cause int

// The causes. The first one with a fault is reported.
const (
	causeDisk  cause = iota
	causeClaim       // its token, or its route to the API
	causes
)

// setFault sets the fault of one cause, "" for none, and reports whether the reported fault changed.
func (s *selfReport) setFault(c cause, fault string) bool {
	return s.storeFault(c, writeFault{text: fault})
}

// setClaimFault is setFault for an error of the provider, which may have a remedy.
func (s *selfReport) setClaimFault(err error) bool {
	_, todo := remedy.Split(err)
	return s.storeFault(causeClaim, writeFault{oneline.Of(err.Error()), oneline.Of(todo)})
}

// writeFault is why this node cannot write to the cloud, and the part of that text that says what to do.
type writeFault struct{ text, remedy string }

func (s *selfReport) storeFault(c cause, fault writeFault) bool {
	_, changed := s.change(func(r *fsm.Report) {
		s.faults[c] = fault
		first := cmp.Or(s.faults[:]...)
		r.ClaimFault, r.ClaimRemedy = first.text, first.remedy
		// A node that only cannot write may have an address if others can write for it.
		r.CanHold = !s.local && s.faults[causeDisk].text == ""
	})
	return changed
}

// fault returns the fault of one cause, "" for none.
func (s *selfReport) fault(c cause) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faults[c].text
}

// canWrite reports whether this node can write to the cloud, as far as it knows.
func (s *selfReport) canWrite() bool { return s.fault(causeClaim) == "" && s.fault(causeDisk) == "" }

// Policy is what a node may change about itself while it runs.
type Policy struct {
	Priority     int // 1..255
	Preempt      bool
	PreemptDelay time.Duration
	RestartGrace time.Duration
	MoveAfter    time.Duration
	Ports        []uint16 // that clients use
	Outside      outside.Settings
}

// SetPolicy changes this node's policy soon, between two steps of the loop.
func (n *Node) SetPolicy(p Policy) {
	n.post(func(l *loop) {
		l.ports.Store(&p.Ports)
		if l.watcher != nil {
			l.watcher.SetSettings(p.Outside)
		}
		r, changed := l.self.setPolicy(p)
		if !changed {
			return
		}
		// The report alone would show the leader the new priority with the old preempt settings. The next probe brings
		// both.
		if l.forwarded == r.Seq-1 {
			l.forwarded = r.Seq
		}
		l.logVerdict(r, 0)
	})
}

// setPolicy changes the policy, and returns whether the priority that follows from it is another one.
func (s *selfReport) setPolicy(p Policy) (fsm.Report, bool) {
	return s.change(func(r *fsm.Report) {
		s.member.Priority, s.member.Preempt, s.member.PreemptDelay = p.Priority, p.Preempt, p.PreemptDelay
		s.member.RestartGrace, s.member.MoveAfter = p.RestartGrace, p.MoveAfter
		_, r.Priority = fsm.AssessHealth(p.Priority, r.Checks)
	})
}
