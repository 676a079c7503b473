package notify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// grace is how long a node waits for an election before it reports that it has no leader.
const grace = 3 * time.Second

// leaderless returns the event about an outage of the address that holder has had.
func leaderless(holder string, phase fsm.Phase, state fsm.VRRP) fsm.Event {
	return fsm.Event{Kind: fsm.EventFinding, Finding: string(view.NoLeader), Subject: "lb1", From: holder, Phase: phase, State: state}
}

func takenBack() fsm.Event {
	e := moved("lb1", "an election")
	e.Leader = "lb1"
	return e
}

// loseMajority plays the beginning of an outage, as cluster/events reports it. change may alter the status, in which the daemons of
// the other members are known to have stopped.
func (q *queueTest) loseMajority(at time.Duration, holder string, change func(*diagnosis.Facts)) {
	q.queue.start.leaderAt = q.begin // This daemon has had a leader.
	q.until(at + grace)
	q.status = sampleStatus("layer2", "no leader")
	q.status.Addresses[0].Holder = holder
	for _, m := range q.status.Members {
		q.status.EditMember(m.ID).Silence = ""
	}
	if change != nil {
		change(q.status)
	}
	q.status.Diagnose()
	began := leaderless(holder, fsm.PhaseBegan, fsm.VRRPFault)
	began.At = q.begin.Add(at)
	q.queue.recordEvent(began, q.now)
	q.at(at+grace, role(fsm.VRRPFault))
}

// regainAddress plays the end of an outage in which lb1 was the holder.
func (q *queueTest) regainAddress(at time.Duration) {
	q.at(at, leaderless("lb1", fsm.PhaseOver, fsm.VRRPBackup))
	q.status = sampleStatus("layer2", "healthy")
	q.at(at, role(fsm.VRRPBackup))
	q.at(at, takenBack())
}

func silenceOthers(s *diagnosis.Facts) {
	s.EditMember("lb2").Silence = diagnosis.SilenceOfMachine
	s.EditMember("lb3").Silence = diagnosis.SilenceOfMachine
}

func TestTitleSaysWhatIsKnownOfTheAddress(t *testing.T) {
	keptBy := func(holder string) func(*diagnosis.Facts) {
		return func(s *diagnosis.Facts) { s.Addresses[0].Holder, s.Addresses[0].Kept = holder, true }
	}
	for name, tc := range map[string]struct {
		holder string
		change func(*diagnosis.Facts)
		want   string
	}{
		"the holder knows":             {"lb1", nil, "no machine has 203.0.113.10"},
		"a standby knows":              {"lb2", nil, "no machine has 203.0.113.10"},
		"a witness knows":              {"", func(s *diagnosis.Facts) { s.Addresses = nil }, "no machine has the address"},
		"the others may have a leader": {"lb1", silenceOthers, "lb1 has given up 203.0.113.10"},
		"the others have a leader":     {"lb1", func(s *diagnosis.Facts) { s.Others = &view.Status{} }, "lb1 has given up 203.0.113.10"},
		"another member has taken it":  {"lb1", keptBy("lb2"), "lb1 has given up 203.0.113.10"},
		"a standby may be cut off": {
			"lb2", silenceOthers,
			"clients may not be served: lb1 is in FAULT, and cannot tell whether a machine has 203.0.113.10",
		},
		"the holder keeps it":    {"lb2", keptBy("lb2"), "lb1 is in FAULT"},
		"keepalived has it here": {"lb1", keptBy("lb1"), "lb1 is in FAULT"},
	} {
		t.Run(name, func(t *testing.T) {
			q := newQueueTest(t)
			q.loseMajority(0, tc.holder, tc.change)
			q.until(time.Hour)
			q.wants("10s: " + tc.want)
			isOutage := tc.want != "lb1 is in FAULT"
			if len(q.messages) > 0 && (q.messages[0].Severity == view.SeverityCritical) != isOutage {
				t.Errorf("the title is %q", q.messages[0].Title)
			}
		})
	}
}

// TestEachOutageIsSent has outages that are only 5 s apart.
func TestEachOutageIsSent(t *testing.T) {
	q := newQueueTest(t)
	for i := range 5 {
		at := time.Duration(i) * 25 * time.Second
		q.loseMajority(at, "lb1", nil)
		q.regainAddress(at + 20*time.Second)
	}
	q.until(time.Hour)
	const began, over = ": no machine has 203.0.113.10", ": lb1 has 203.0.113.10, after an outage of 20s"
	q.wants("10s"+began, "20s"+over, "20s: lb1 has taken 203.0.113.10 back", "35s"+began, "45s"+over, "1m0s"+began, "1m10s"+over,
		"10m10s: lb1 has 203.0.113.10 again, after 20s without it (2 outages since the last alert) (2 times)",
		"10m20s: lb1 has taken 203.0.113.10 back (4 times)")
}

func TestAShortOutageIsOnlyAMove(t *testing.T) {
	q := newQueueTest(t)
	q.loseMajority(0, "lb1", nil)
	q.regainAddress(9 * time.Second)
	q.until(time.Hour)
	q.wants("9s: lb1 has taken 203.0.113.10 back")
}

func TestAnIsolatedHolderReportsNoOutage(t *testing.T) {
	q := newQueueTest(t)
	q.loseMajority(0, "lb1", silenceOthers)
	q.at(time.Minute, leaderless("lb1", fsm.PhaseOver, fsm.VRRPBackup))
	q.status = sampleStatus("layer2", "healthy")
	q.status.Addresses[0].Holder = "lb2"
	q.until(time.Hour)
	q.wants("10s: lb1 has given up 203.0.113.10", "1m10s: lb1 has a leader again after 1m0s, and lb2 has 203.0.113.10")
}

func TestAFaultAndAnOutageDoNotHideEachOther(t *testing.T) {
	q := newQueueTest(t)
	q.at(0, role(fsm.VRRPFault))
	q.loseMajority(time.Minute, "lb2", nil)
	q.until(time.Hour)
	q.wants("10s: lb1 is in FAULT", "1m10s: no machine has 203.0.113.10")

	q = newQueueTest(t)
	q.loseMajority(0, "lb2", nil)
	q.at(time.Minute, leaderless("lb2", fsm.PhaseOver, fsm.VRRPFault)) // HAProxy has failed meanwhile.
	q.until(time.Hour)
	q.wants("10s: no machine has 203.0.113.10", "1m10s: lb1 was without a leader for 1m0s", "1m10s: lb1 is in FAULT")
}

func TestAnOutageHasTheKeysOfARoleAlert(t *testing.T) {
	m := testIdentity.newMessage(alert{event: leaderless("lb1", fsm.PhaseBegan, fsm.VRRPFault)})
	if m.Kind != "role" || m.State != "FAULT" || m.Code != "no_leader" || m.Subject+m.From != "" {
		t.Errorf("%+v", m)
	}
}

func TestAPowerCutOfAllMachinesIsAnOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		provider       string
		offFor, moveAt time.Duration
		want           string
	}{
		"a power cut":       {"layer2", 5 * time.Minute, time.Second, "1s: lb1 has taken 203.0.113.10 back, after an outage of at least 5m1s"},
		"a restart":         {"layer2", 9 * time.Second, time.Second, "1s: lb1 has taken 203.0.113.10 back"},
		"a later election":  {"layer2", 5 * time.Minute, time.Minute, "1m0s: lb1 has taken 203.0.113.10 back"},
		"a program's claim": {"command", 5 * time.Minute, time.Second, "1s: lb1 has taken 203.0.113.10 back"},
	} {
		t.Run(name, func(t *testing.T) {
			q := newQueueTest(t)
			q.status = sampleStatus(tc.provider, "healthy")
			q.queue.start.stoppedBy = q.begin.Add(-tc.offFor)
			q.at(0, role(fsm.VRRPBackup))
			q.at(tc.moveAt, takenBack())
			q.wants(tc.want)
		})
	}
}

func TestTheEndOfAnOutageDoesNotEndAnOpenFault(t *testing.T) {
	q := newQueueTest(t)
	q.at(0, role(fsm.VRRPFault))
	q.loseMajority(time.Minute, "lb2", silenceOthers)
	q.at(2*time.Minute, leaderless("lb2", fsm.PhaseOver, fsm.VRRPFault))
	due := q.queue.takeDueAlerts(q.now.Add(settleTime), newLook(q.status.Diagnosis))
	if len(due) != 1 {
		t.Fatalf("%d alerts", len(due))
	}
	if m := testIdentity.newMessage(due[0]); m.Over || !strings.HasSuffix(m.Title, "but lb1 is still in FAULT") {
		t.Errorf("%+v", m)
	}
}

// TestAFaultThatHasGrownIntoAnOutageEndsAsOne: the pager gets the end of the FAULT, with the subject of the outage.
func TestAFaultThatHasGrownIntoAnOutageEndsAsOne(t *testing.T) {
	q := newQueueTest(t)
	q.at(0, role(fsm.VRRPFault))
	q.loseMajority(time.Minute, "lb2", silenceOthers)
	q.at(2*time.Minute, leaderless("lb2", fsm.PhaseOver, fsm.VRRPFault))
	q.at(3*time.Minute, role(fsm.VRRPBackup))
	q.until(time.Hour)
	var got []string
	for _, m := range q.messages {
		got = append(got, fmt.Sprintf("%s %q %v", m.Severity, m.Subject, m.Over))
	}
	want := []string{`warning "" false`, `critical "" false`, `critical "" false`, `critical "" true`}
	if !slices.Equal(got, want) {
		t.Errorf("severity, subject and over are %q, want %q", got, want)
	}
}

func TestShortLossesOfTheLeaderGetOneAlert(t *testing.T) {
	q := newQueueTest(t)
	for i := range 12 {
		at := time.Duration(i) * 30 * time.Second
		q.loseMajority(at, "lb2", silenceOthers)
		q.at(at+6*time.Second, leaderless("lb2", fsm.PhaseOver, fsm.VRRPBackup))
		q.at(at+6*time.Second, role(fsm.VRRPBackup))
	}
	q.until(time.Hour)
	if len(q.sent) != 2 {
		t.Errorf("want one alert and its end: %q", q.sent)
	}
}

func TestADaemonThatStartsInAnOutageKnowsOnlyALowerBound(t *testing.T) {
	q := newQueueTest(t)
	q.queue.start.stoppedBy = q.begin.Add(-time.Minute)
	q.status = sampleStatus("layer2", "no leader")
	q.at(0, leaderless("lb1", fsm.PhaseBegan, fsm.VRRPFault))
	q.regainAddress(time.Minute)
	if len(q.sent) != 3 || !strings.Contains(q.sent[1], "at least 2m0s") || !strings.Contains(q.sent[2], "at least 2m0s") {
		t.Errorf("sent %q", q.sent)
	}
}
