package cluster

import (
	"cmp"
	"context"
	"net/netip"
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

// SetHealth sets the results of the local checks. returning says that systemd is starting a failed balancer again.
// detect is how long it took to notice the change, for the record of a move that follows.
func (n *Node) SetHealth(checks []fsm.Check, returning bool, detect time.Duration) {
	_, was := n.self.get()
	report, changed := n.self.setChecks(checks, returning, detect)
	if !changed {
		return
	}
	if starting := was.Health == fsm.HealthUnknown && report.Health == fsm.HealthUnknown; !starting {
		n.logHealth(report, detect)
	}
	n.wakeUp()
}

// SetClientPorts sets the ports at which the balancer on this machine serves clients, or nil if they are not known. A
// standby that lacks a port ranks behind the others, and the status warns. The caller must not change ports afterwards.
func (n *Node) SetClientPorts(ports *fsm.ClientPorts) {
	if _, changed := n.self.update(func(report *fsm.Report) { report.ClientPorts = ports }); changed {
		n.wakeUp()
	}
}

// Demand returns which backends clients use, as far as this node's log says. The caller must not change the result.
func (n *Node) Demand() fsm.Demand { return n.replica.FSM.Demand() }

// IsStandby reports whether other members have all addresses, as far as this node's log says.
func (n *Node) IsStandby() bool { return n.replica.FSM.IsStandby(n.cfg.Member.ID) }

func (n *Node) logHealth(report fsm.Report, detect time.Duration) {
	member, _ := n.self.get()
	n.logEvent("verdict",
		"health", report.Health, "priority", report.Priority, "base", member.Priority, "detect", detect)
}

// forwardTimeout bounds the delivery of a report. If a report is lost, the leader gets it with its next probe.
const forwardTimeout = time.Second

// forwardReport sends this node's report to the leader, unless that report was sent already.
func (l *loop) forwardReport() {
	_, report := l.self.get()
	if l.lead != nil || l.forwardedSeq == report.Seq {
		return
	}
	id, address := l.replica.Leader()
	if id == "" || id == l.cfg.Member.ID || address == "" {
		return
	}
	l.forwardedSeq = report.Seq
	l.reportsInFlight++
	l.wg.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, forwardTimeout)
		defer cancel()
		if err := l.cfg.Peers.Forward(ctx, id, address, report); err != nil {
			l.log.Debug("report not delivered", "leader", l.replica.NameOf(id), "error", err)
		}
		l.postToLoop(func(l *loop) { l.reportsInFlight-- })
	})
}

// Receive takes the report of another member, at the leader. It does not wait until the report is committed.
func (n *Node) Receive(ctx context.Context, report fsm.Report) error {
	return n.callOnLoop(ctx, func(l *loop) error { return l.storeReport(report) })
}

func (l *loop) storeReport(report fsm.Report) error {
	if l.lead == nil {
		return l.replica.NotLeaderError()
	}
	if peer := l.lead.peers[report.Member]; peer != nil { // otherwise the first probe brings it
		peer.contact.Report = newerReport(peer.contact.Report, report)
	}
	return nil
}

// newerReport returns got, unless have is a later report of the same process.
func newerReport(have, got fsm.Report) fsm.Report {
	if have.Boot == got.Boot && have.Seq > got.Seq {
		return have
	}
	return got
}

// Contact returns this node's answer to a probe.
func (n *Node) Contact() fsm.Contact {
	member, report := n.self.get()
	contact := fsm.Contact{
		ID: n.cfg.Member.ID, Name: n.cfg.Member.Name,
		Cluster: n.cfg.Cluster, ClusterID: n.replica.ClusterID(), Recovery: n.replica.FSM.Recovery(),
		Version: n.cfg.Member.Version, Boot: n.boot,
		RaftState: n.replica.Raft.State().String(), Term: n.replica.Raft.CurrentTerm(),
		LastIndex: n.replica.Raft.LastIndex(), AppliedIndex: n.replica.Raft.AppliedIndex(),
		Voting: n.transport.IsVoting(), Voter: n.replica.IsVoter(n.cfg.Member.ID),
		Member: member, Report: report, Hint: n.hint.Load(), Bridge: n.bridge.Load(), Founders: n.Members.Founders(),
		DiskStalled: n.isDiskStalled(), ClientPorts: report.ClientPorts,
	}
	view.AddFindings(&contact, n.ownWarnings())
	contact.LeaderID, contact.LeaderAddress = n.replica.Leader()
	return contact
}

// selfReport is what this node reports about itself. It is safe for concurrent use.
type selfReport struct {
	mu     sync.Mutex
	member fsm.Member
	report fsm.Report
	faults [numCauses]writeFault
	local  bool // the holder of an address must be able to write
}

// init sets the first report of this process.
func (s *selfReport) init(member fsm.Member, boot string, local bool) {
	s.member, s.local = member, local
	s.report = fsm.Report{
		Member: member.ID, Boot: boot, Seq: 1,
		Health: fsm.HealthUnknown, Priority: member.Priority, CanHold: !local,
	}
	if member.Role == fsm.RoleWitness {
		s.report.Health = fsm.HealthOK
	}
}

// get returns this node's Member, with the current policy, and its report.
func (s *selfReport) get() (fsm.Member, fsm.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.member, s.report
}

// update lets do modify the report. It returns the report, and whether it says anything new. A change in the outputs of
// the checks alone does not count as new.
func (s *selfReport) update(do func(report *fsm.Report)) (report fsm.Report, changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.report
	do(&s.report)
	haveSameFaults := func(before, after fsm.Check) bool {
		return slices.Equal(before.Missing, after.Missing) && before.TimedOut == after.TimedOut
	}
	// A new check has nothing to say yet.
	sameChecks := len(old.Checks) != len(s.report.Checks) ||
		slices.EqualFunc(old.Checks, s.report.Checks, haveSameFaults)
	sameService := old.Service.HasSameFaults(s.report.Service)
	old.Checks, old.Service = s.report.Checks, s.report.Service
	changed = !sameChecks || !sameService || !reflect.DeepEqual(old, s.report)
	if changed {
		s.report.Seq++
	}
	return s.report, changed
}

// setChecks replaces the checks and reports whether anything but their outputs changed.
func (s *selfReport) setChecks(checks []fsm.Check, returning bool, detect time.Duration) (fsm.Report, bool) {
	return s.update(func(report *fsm.Report) {
		was := *report
		report.Health, report.Priority = fsm.AssessHealth(s.member.Priority, checks)
		report.Checks, report.Service, report.Returning = slices.Clone(checks), fsm.ServiceOf(checks), returning
		if report.Health != was.Health || report.Priority != was.Priority || report.Returning != was.Returning {
			report.Detect = detect
		}
	})
}

// setState sets what this daemon is doing. The states Stopping and Restarting are final.
func (s *selfReport) setState(activity fsm.Activity) {
	s.update(func(report *fsm.Report) {
		if report.State != fsm.Stopping && report.State != fsm.Restarting {
			report.State = activity
		}
	})
}

// faultCause is why this node cannot write to the cloud.
type faultCause int

// The causes, in order of precedence: the report has the fault of the first cause that has a fault.
const (
	causeDisk  faultCause = iota
	causeClaim            // the node's token or its route to the API does not work
	numCauses
)

// clearFault ends the fault of one cause. Like the methods that set a fault,
// it reports whether the node's report has changed.
func (s *selfReport) clearFault(cause faultCause) bool { return s.storeFault(cause, writeFault{}) }

// setDiskFault says that writes to the data directory fail with err.
func (s *selfReport) setDiskFault(err error) bool {
	cause := view.ErrorCause{Key: view.CauseDataDirectory, Text: oneline.Of(err.Error())}
	fault := writeFault{text: "it cannot write to its data directory: " + cause.Text, cause: cause}
	return s.storeFault(causeDisk, fault)
}

// hasDiskFault reports whether report has a fault from setDiskFault.
func hasDiskFault(report *fsm.Report) bool {
	return report != nil && report.ClaimCauseKey == string(view.CauseDataDirectory)
}

// setClaimFault says that the Claimer fails for ip with err, which may have a remedy.
func (s *selfReport) setClaimFault(err error, ip netip.Addr) bool {
	fact, advice := remedy.SplitAdvice(err)
	fault := writeFault{
		text: oneline.Of(fact), cause: findCloudCause(err, ip),
		remedy: oneline.Of(advice.Text), command: cmp.Or(advice.Commands...),
	}
	if fault.remedy != "" {
		// Only the fact is shortened, so that Report.ClaimFact finds the whole remedy.
		fault.text += "; " + fault.remedy
	}
	return s.storeFault(causeClaim, fault)
}

// setAwaitsAddress says that this node cannot write until it has its new public address.
func (s *selfReport) setAwaitsAddress() bool {
	return s.storeFault(causeClaim, writeFault{text: "it waits for its new public address", awaitsAddress: true})
}

// writeFault says why this node cannot write to the cloud. remedy is the part of text that says what to do, and command
// its first command.
type writeFault struct {
	text, remedy, command string
	cause                 view.ErrorCause
	awaitsAddress         bool
}

func (s *selfReport) storeFault(cause faultCause, fault writeFault) bool {
	_, changed := s.update(func(report *fsm.Report) {
		s.faults[cause] = fault
		first := cmp.Or(s.faults[:]...)
		report.ClaimFault, report.ClaimRemedy, report.ClaimCommand = first.text, first.remedy, first.command
		report.ClaimCause, report.ClaimCauseKey = first.cause.Text, string(first.cause.Key)
		report.AwaitsAddress = first.awaitsAddress
		// A node that only cannot write may have an address if others can write for it.
		report.CanHold = !s.local && s.faults[causeDisk].text == ""
	})
	return changed
}

// faultOf returns the fault of one cause, "" for none.
func (s *selfReport) faultOf(cause faultCause) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faults[cause].text
}

// canWrite reports whether this node can write to the cloud, as far as it knows.
func (s *selfReport) canWrite() bool {
	return s.faultOf(causeClaim) == "" && s.faultOf(causeDisk) == ""
}

// Policy is what a node may change about itself while it runs.
type Policy struct {
	Priority     int // 1..255
	Preempt      bool
	PreemptDelay time.Duration
	RestartGrace time.Duration
	MoveAfter    time.Duration
	Pair         bool
	LacksAlerts  bool
	Ports        []uint16 // the ports that clients use
	Outside      outside.Settings
}

// SetPolicy changes this node's policy. It returns at once; the loop makes the change between two steps.
func (n *Node) SetPolicy(policy Policy) {
	n.postToLoop(func(l *loop) {
		l.ports.Store(&policy.Ports)
		if l.watcher != nil {
			l.watcher.SetSettings(policy.Outside)
		}
		report, changed := l.self.setPolicy(policy)
		if !changed {
			return
		}
		// Do not forward this report: the leader would see the new priority with the old preempt settings. The leader's
		// next probe brings both.
		if l.forwardedSeq == report.Seq-1 {
			l.forwardedSeq = report.Seq
		}
		l.logHealth(report, 0)
	})
}

// setPolicy changes the policy. It returns the report, and whether the effective priority has changed.
func (s *selfReport) setPolicy(policy Policy) (fsm.Report, bool) {
	return s.update(func(report *fsm.Report) {
		s.member.Priority = policy.Priority
		s.member.Preempt, s.member.PreemptDelay = policy.Preempt, policy.PreemptDelay
		s.member.RestartGrace, s.member.MoveAfter, s.member.Pair = policy.RestartGrace, policy.MoveAfter, policy.Pair
		s.member.LacksAlerts = policy.LacksAlerts
		_, report.Priority = fsm.AssessHealth(policy.Priority, report.Checks)
	})
}
