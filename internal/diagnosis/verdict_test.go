package diagnosis_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// TestVerdictIsCertainOnlyIfKnown judges red statuses as a command does, which gets only their JSON.
func TestVerdictIsCertainOnlyIfKnown(t *testing.T) {
	const may, not, getErrors = "Clients may not be served", "Clients are not served", "Clients get errors"
	stopped, urlFails := failHAProxy(0, fsm.CauseGone), failHAProxy(0, fsm.CauseDataPath)
	layer2, command := useProvider("layer2"), useProvider("command")
	keeps := func(s *diagnosis.Facts) { s.Members[0].KeepsAddresses, s.Addresses[0].VerifiedAt = true, nil }
	paused := func(s *diagnosis.Facts) { s.Paused = &fsm.Pause{} }
	off := func(s *diagnosis.Facts) { s.Members[0].Off = true }
	refuses := func(s *diagnosis.Facts) { s.EditMember("lb1").ReasonCode = fsm.ReasonPortsClosed }
	failsComparison := func(s *diagnosis.Facts) {
		s.EditMember("lb1").Comparison = &placement.Comparison{HolderFails: true}
	}
	cutOff := func(s *diagnosis.Facts) { s.Addresses[0].CutOff = "no answer on port 80" }
	unknown := func(s *diagnosis.Facts) { s.Addresses[0].State = view.AddressLost }
	vacant := func(s *diagnosis.Facts) { s.Addresses[0].Holder, s.Addresses[0].Instance = "", "" }
	accepted := func(s *diagnosis.Facts) { s.EditAddress(s.Addresses[0].IP).MayHaveMoved = true }
	kept := func(s *diagnosis.Facts) { s.Addresses[0].Kept = true }
	overdue := func(s *diagnosis.Facts) { s.EditMember("lb1").Report.Service.Overdue = true }
	neverOpen := func(s *diagnosis.Facts) { s.EditMember("lb1").Report.Service.Backends[0].Proven = false }
	mayBeOpen := func(s *diagnosis.Facts) { s.EditMember("lb1").Report.Service.Backends[0].MayBeOpen = true }
	runs := func(s *diagnosis.Facts) { s.EditMember("lb1").Report.Service = &fsm.Service{} }
	judgePorts := func(s *diagnosis.Facts) {
		s.EditAddress(s.Addresses[0].IP).Verdict.Failing = s.OfMember("lb1").Report.Service.Backends
	}
	noNetwork := func(s *diagnosis.Facts) { s.FailsNetworkTest = true }
	recovered := func(s *diagnosis.Facts) { s.Members = s.Members[2:] }
	for _, tc := range []struct {
		name, want string
		changes    []change
	}{
		{"HAProxy is stopped", not, []change{stopped}},
		{"HAProxy hangs", not, []change{failHAProxy(0, fsm.CauseHung)}},
		{"HAProxy shuts down", not, []change{failHAProxy(0, fsm.CauseStopping)}},
		{"the monitor URL fails", may, []change{urlFails}},
		{"the monitor URL fails, and its cause is known", may, []change{urlFails, warn(view.HAProxyLines)}},
		{"the monitor URL fails in a check with a weight", may, []change{urlFails, stayEligible}},
		{"the monitor URL fails, and a second HAProxy is stopped", not, []change{urlFails, stopped}},
		{"the monitor URL fails, and a port is closed", not, []change{urlFails, closePort}},
		{"the monitor URL fails, and a port was closed earlier", may, []change{urlFails, closePort, overdue}},
		{"the monitor URL fails, and a port was never open", may, []change{urlFails, closePort, neverOpen}},
		{"the monitor URL fails, and a port may be open", may, []change{urlFails, closePort, mayBeOpen}},
		{"HAProxy is stopped, and a port may be open", not, []change{stopped, closePort, mayBeOpen}},
		{"a port is closed", getErrors, []change{runs, closePort, judgePorts}},
		{"a port may be open", may, []change{runs, closePort, mayBeOpen, judgePorts}},
		{"no servers, and a doubtful port", getErrors, []change{runs, closePort, mayBeOpen, judgePorts, loseServers}},
		{"lines are lost, and HAProxy is stopped", not, []change{stopped, warn(view.HAProxyLines)}},
		{"the socket is lost, and HAProxy may listen", may, []change{stopped, mayListen}},
		{"all servers are down", getErrors, []change{loseServers}},

		{"the holder is silent", may, []change{loseHolder}},
		{"the holder is silent, with command", may, []change{command, loseHolder}},
		{"the holder is silent after a clean stop", may, []change{loseHolder, off}},
		{"the holder is silent, and its last report is bad", may, []change{urlFails, closePort, loseHolder}},
		{"the holder is silent, and refuses clients", not, []change{loseHolder, refuses}},
		{"the holder is silent, and fails its standby's test", not, []change{loseHolder, failsComparison}},
		{"the holder is silent, and cut off from its clients", not, []change{loseHolder, cutOff}},
		{"the holder is silent, with layer2", not, []change{layer2, loseHolder}},
		{"the holder is silent, with layer2 and the key", may, []change{layer2, loseHolder, keeps}},
		{"the holder is silent, with layer2 and a pause", may, []change{layer2, loseHolder, paused}},
		{"the holder is silent, and another one is stopped", not, []change{loseHolder, addStoppedHolder}},

		{"the witness leads", may, []change{electWitness}},
		{"the witness leads, and the holder is silent", may, []change{electWitness, loseHolder}},
		{"the witness leads, and HAProxy is stopped", not, []change{electWitness, stopped}},
		{"the witness leads, with layer2", not, []change{layer2, electWitness}},
		{"the witness leads, with layer2 and the key", may, []change{layer2, electWitness, keeps}},
		{"the witness is recovered, with layer2", may, []change{layer2, electWitness, recovered}},

		{"the cloud does not know the address", may, []change{unknown}},
		{"the cloud does not know the address, and probes fail", not, []change{unknown, cutOff}},
		{"no machine has the address", not, []change{vacant}},
		{"no machine had the address before an unconfirmed move", may, []change{vacant, accepted}},

		{"an old view has a stopped HAProxy", may, []change{stopped, warn(view.OwnView)}},
		{"an old view has no servers", may, []change{loseServers, warn(view.OwnView)}},
		{"an old view has a former leader", may, []change{stopped, forgetLeader, askOnStandby}},
		{"no member leads, and the holder fails", not, []change{stopped, forgetLeader, askOnStandby, confirmHolder}},
		{"only the log has a fault", may, []change{loseServers, forgetLeader, askOnStandby, confirmHolder}},
		{"the holder is alone, without servers", getErrors, []change{loseServers, isolateHolder, confirmHolder}},
		{"the holder is alone", may, []change{stopped, isolateHolder}},
		{"the holder is alone, as the cloud confirms", not, []change{stopped, isolateHolder, confirmHolder}},
		{"the holder is alone, and keeps the address", not, []change{layer2, stopped, isolateHolder, kept}},
		{"the other daemons are stopped", not, []change{stopped, isolateHolder, stopOtherDaemons}},
		{"the holder has no network", may, []change{stopped, isolateHolder, confirmHolder, noNetwork}},
	} {
		sent := sendAsJSON(t, completeAfter(tc.changes...))
		if got := sent.Verdict(); !strings.HasPrefix(got, tc.want) || sent.Health != view.HealthDegraded {
			t.Errorf("%s: %s: %s, want %q", tc.name, sent.Health, sent.Summarize(), tc.want)
		}
	}
}

// completeAfter returns the status of three balancers in a cloud after these changes.
func completeAfter(changes ...change) *diagnosis.Facts {
	s := viewtest.Faults(time.Now(), "digitalocean")["healthy"]
	for _, change := range changes {
		change(s)
	}
	s.Complete()
	return s
}

func useProvider(kind string) change {
	return func(s *diagnosis.Facts) {
		for i := range s.Members {
			s.Members[i].Provider = kind
		}
	}
}

// failHAProxy adds a check of HAProxy that fails to the member with this index.
func failHAProxy(index int, cause string) change {
	return func(s *diagnosis.Facts) {
		m := &s.Members[index]
		m.State, m.Eligible, m.Reason = view.StateFault, false, "a check fails"
		report := &s.EditMember(m.ID).Report
		report.Health, report.Service = fsm.HealthFault, &fsm.Service{Dead: true}
		report.Checks = append(report.Checks, fsm.Check{Name: cause, Known: true, Fault: true, Cause: cause})
		m.Checks = append(m.Checks, view.Check{Name: cause, Cause: cause})
		s.EditAddress(s.Addresses[index].IP).Verdict.Dead = true
	}
}

func stayEligible(s *diagnosis.Facts) {
	s.Members[0].State, s.Members[0].Eligible, s.Members[0].Reason = view.StateMaster, true, ""
}

func closePort(s *diagnosis.Facts) {
	s.EditMember("lb1").Report.Service.Backends = []fsm.Backend{{Name: "port 80", Port: true, Proven: true, Failing: true}}
}

func mayListen(s *diagnosis.Facts) {
	report := fsm.Report{Service: &fsm.Service{Dead: true, MayListen: true}}
	s.Members[0].MayListen = view.NewMember(fsm.Member{}, &report).MayListen
}

func loseServers(s *diagnosis.Facts) { s.EditAddress(s.Addresses[0].IP).Verdict.NoServer = true }

func warn(code view.Code) change {
	return func(s *diagnosis.Facts) {
		s.Findings = append(s.Findings, view.NewFinding(code, "a warning").About("lb1"))
	}
}

func loseHolder(s *diagnosis.Facts) {
	s.Members[0].State, s.Members[0].Eligible = view.StateUnreachable, false
	s.EditMember("lb1").ReasonCode, s.EditAddress(s.Addresses[0].IP).Verdict = fsm.ReasonUnreachable, placement.Verdict{}
}

// addStoppedHolder gives lb2 a second address, and stops its HAProxy.
func addStoppedHolder(s *diagnosis.Facts) {
	s.Addresses = append(s.Addresses, view.Address{IP: netip.MustParseAddr("203.0.113.11"), Holder: "lb2"})
	failHAProxy(1, fsm.CauseGone)(s)
}

func electWitness(s *diagnosis.Facts) {
	s.Members[2].Role, s.Members[2].State, s.Raft.Leader = fsm.RoleWitness, view.StateWitness, "lb3"
}

func forgetLeader(s *diagnosis.Facts) {
	s.LeaderID, s.Raft = "", view.Raft{State: "Candidate", Voters: 3}
}

func askOnStandby(s *diagnosis.Facts) { s.Self = "lb2" }

func isolateHolder(s *diagnosis.Facts) {
	forgetLeader(s)
	for i := 1; i < len(s.Members); i++ {
		s.Members[i].State, s.EditMember(s.Members[i].ID).Silence = view.StateUnreachable, diagnosis.SilenceOfMachine
	}
}

func stopOtherDaemons(s *diagnosis.Facts) {
	s.EditMember("lb2").Silence, s.EditMember("lb3").Silence = "", ""
}

func confirmHolder(s *diagnosis.Facts) {
	s.AddLostHolders([]view.LostHolder{{IP: s.Addresses[0].IP, Member: "lb1"}})
}

func TestOutageProblemsAgreeWithTheVerdict(t *testing.T) {
	for _, provider := range []string{"digitalocean", "layer2"} {
		for name, status := range viewtest.Faults(time.Now(), provider) {
			want := []string{"Clients are served", "Clients seem to be served"}
			if problems := status.ListOutageProblems(); len(problems) > 0 && !problems[0].IsCertain {
				want = []string{"Clients may not be served"}
			} else if len(problems) > 0 {
				want = []string{"Clients are not served", "Clients get errors"}
			}
			verdict := status.Verdict()
			if !slices.ContainsFunc(want, func(beginning string) bool { return strings.HasPrefix(verdict, beginning) }) {
				t.Errorf("%s, %s: the verdict is %q, want %s", provider, name, verdict, strings.Join(want, " or "))
			}
		}
	}
}
