package cluster

import (
	"cmp"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// selfReport is what this node reports about itself. It is safe for concurrent use.
type selfReport struct {
	mu     sync.Mutex
	member fsm.Member
	report fsm.Report
	faults [numCauses]writeFault
	// mustWrite says that this node can hold an address only if it can write: see Config.claimsOnlyForItself.
	mustWrite bool
}

// init sets the first report of this process.
func (s *selfReport) init(member fsm.Member, boot string, mustWrite bool) {
	s.member, s.mustWrite = member, mustWrite
	s.report = fsm.Report{
		Member: member.ID, Boot: boot, Seq: 1,
		Health: fsm.HealthUnknown, Priority: member.Priority, CanHold: !mustWrite,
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

// update lets do modify the report. It returns the report, and whether it says anything new. Of a check, only Missing
// and TimedOut count, and what it changes in the health, the priority or the faults of the Service. So neither its
// output nor OK alone makes a report new. The leader gets both with its next poll.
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

// setChecks replaces the checks and reports whether that makes the report new, as update defines it.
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
		report.CanHold = !s.mustWrite && s.faults[causeDisk].text == ""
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
