package diagnosis_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

const rawErrors = "gone: stats socket /run/haproxy/admin.sock: connection refused; dial tcp 127.0.0.1:80: connect: connection refused"

// healthy returns a cluster of three members without a finding, in which lb1 has the address.
func healthy() *diagnosis.Facts {
	s := viewtest.Status(time.Now())
	s.EditMember("lb2").Report.Checks, s.Members[1].Checks = nil, nil
	s.Members[2].State, s.Members[2].Reason, s.Members[2].ConfigDigest = view.StateBackup, "", s.Node.ConfigDigest
	s.Members[2].Eligible = true
	return s
}

// failCheck puts the member m of s into FAULT because of its check of HAProxy.
func failCheck(s *diagnosis.Facts, m *view.Member, cause string) {
	m.State, m.Eligible, m.Reason = view.StateFault, false, m.ID+" is in FAULT: haproxy"
	report := &s.EditMember(m.ID).Report
	report.Health = fsm.HealthFault
	report.Checks = []fsm.Check{{Name: "haproxy", Known: true, Fault: true, Cause: cause, Output: rawErrors}}
	m.Checks = view.NewMember(fsm.Member{}, report).Checks
}

// TestCauseComesFirst: wherever HAProxy is stopped, the first words say so, the command follows, and raw errors are kept apart.
func TestCauseComesFirst(t *testing.T) {
	for name, tc := range map[string]struct {
		member   int
		bridge   *view.Bridge
		health   view.Health
		problems int
	}{
		"on a standby":      {1, nil, view.HealthWarning, 1},
		"on the holder":     {0, nil, view.HealthDegraded, 1},
		"beside the bridge": {0, &view.Bridge{Target: "lb2"}, view.HealthWarning, 2},
	} {
		s := healthy()
		m := &s.Members[tc.member]
		failCheck(s, m, fsm.CauseGone)
		m.Bridge = tc.bridge
		s.Complete()
		first := s.Problems[0]
		if s.Health != tc.health || len(s.Problems) != tc.problems || !strings.HasPrefix(first.Text, "HAProxy is not running on "+m.ID) {
			t.Errorf("%s: %s, %q", name, s.Health, texts(s.Problems))
		}
		if first.Command != "sudo systemctl start haproxy" || first.Repair != view.RepairStartHAProxy || first.Details != rawErrors {
			t.Errorf("%s: %+v", name, first)
		}
		if shown := strings.Join(texts(s.Problems), "") + s.Members[tc.member].ChecksText(); strings.Contains(shown, "socket") {
			t.Errorf("%s: raw errors in %q", name, shown)
		}
	}
}

// TestCauseReplacesSymptom: if the daemon has found in haproxy.cfg why a check fails, that is the only finding about it.
func TestCauseReplacesSymptom(t *testing.T) {
	s := healthy()
	s.Successors = nil
	for i := range s.Members {
		m := &s.Members[i]
		failCheck(s, m, fsm.CauseDataPath)
		s.Findings = append(s.Findings, view.NewFinding(view.PortsChanged, "other ports on "+m.ID).Advise("run %s", remedy.Setup).About(m.ID))
	}
	s.Complete()
	const first = "other ports on lb1. No other member can take the address: other ports on lb2, and other ports on lb3"
	want := []string{first, "other ports on lb2", "other ports on lb3"}
	if s.Health != view.HealthDegraded || !slices.EqualFunc(s.Problems, want, func(f view.Finding, fact string) bool { return f.Fact() == fact }) {
		t.Errorf("%s, %q", s.Health, texts(s.Problems))
	}
}

// TestRelayFaults: a bridge that cannot use a balancer is a warning once it has worked, and the warning is about that balancer.
func TestRelayFaults(t *testing.T) {
	fault := fsm.RelayFault{Member: "lb2", At: netip.MustParseAddrPort("10.0.0.2:80"), Kind: fsm.RelayNoHeader}
	for hasWorked, want := range map[bool]int{false: 0, true: 1} {
		s := healthy()
		s.AddBridge(&s.Members[0], &fsm.Bridge{HasWorked: hasWorked, Faults: []fsm.RelayFault{fault}})
		s.AddBridge(&s.Members[2], &fsm.Bridge{HasWorked: hasWorked, Faults: []fsm.RelayFault{fault}})
		s.Complete()
		if len(s.Problems) != want || (want > 0 && (s.Problems[0].Member != "lb2" || s.Problems[0].Repair != view.RepairBridgeLines)) {
			t.Errorf("it has worked: %v: %+v", hasWorked, s.Problems)
		}
	}
}

func TestMovesAreExplainedOnce(t *testing.T) {
	why := fsm.Reason{Code: fsm.ReasonIneligible, Cause: fsm.ReasonFault, Holder: "lb1", Member: "lb2", Detail: "disk"}
	report := fsm.Report{Checks: []fsm.Check{{Name: "disk", Known: true, Fault: true, Output: "99% full"}}}
	for want, move := range map[string]view.Transition{
		"the check disk failed on lb1: 99% full": {Reason: why.String(), Cause: diagnosis.DescribeCause(why, report)},
		// Stored logs have these.
		"lb1 outranks 110>100":                           {Reason: "lb1 outranks 110>100"},
		"HAProxy on lb1 hangs. lb1 is in FAULT: haproxy": {Reason: "lb1 is in FAULT: haproxy", Cause: "HAProxy on lb1 hangs"},
	} {
		if got := move.Explain(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
