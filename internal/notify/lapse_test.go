package notify

import (
	"fmt"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
)

// showLeader makes the status that of a new leader, or of none. lb3Answers says what it knows of lb3.
func (q *queueTest) showLeader(at time.Duration, leader string, lb3Answers bool) {
	q.until(at)
	q.status = sampleStatus("digitalocean", "healthy")
	q.status.Raft.Leader, q.status.Raft.Term = leader, uint64(at)
	if !lb3Answers {
		q.status.Members[2].State = view.StateUnreachable
		q.status.Warn(q.status.UnansweredFinding("lb3"))
	}
}

// newLapseTest returns a queue whose node has sent that lb3 is lost, and has no leader from the first minute on.
func newLapseTest(t *testing.T) *queueTest {
	q := newQueueTest(t)
	q.at(0, away(fsm.PhaseBegan))
	q.showLeader(time.Minute, "", true)
	q.at(time.Minute, away(fsm.PhaseLapsed))
	return q
}

func TestAnAlertOutlastsAnElectionThatItsSenderWins(t *testing.T) {
	q := newLapseTest(t)
	q.showLeader(2*time.Minute, "lb1", false)
	q.at(2*time.Minute, away(fsm.PhaseBegan))
	q.showLeader(3*time.Minute, "lb1", true)
	q.at(3*time.Minute, away(fsm.PhaseOver))
	q.until(time.Hour)
	q.wants("10s: lb3 does not answer", "3m10s: lb3 answers again")
}

func TestAProblemThatEndsWithoutALeaderGetsItsEnd(t *testing.T) {
	for _, leader := range []string{"lb1", "lb2"} {
		q := newLapseTest(t)
		q.showLeader(5*time.Minute, leader, true)
		q.until(time.Hour)
		q.wants("10s: lb3 does not answer", "5m20s: lb3 answers again")
	}
}

func TestAProblemIsLeftToTheLeaderThatHasSentIt(t *testing.T) {
	for leaderLacksAlerts, want := range map[bool][]string{
		false: {"10s: lb3 does not answer"},
		true:  {"10s: lb3 does not answer", "5m20s: lb3 answers again"},
	} {
		q := newLapseTest(t)
		q.showLeader(2*time.Minute, "lb2", false)
		q.status.Members[1].LacksAlerts = leaderLacksAlerts
		q.showLeader(5*time.Minute, "lb2", true)
		q.until(time.Hour)
		q.wants(want...)
	}
}

// TestAFindingThatTheNextLeaderHasNotSentGetsItsEnd: the next leader counts the five minutes from the start.
func TestAFindingThatTheNextLeaderHasNotSentGetsItsEnd(t *testing.T) {
	q := newQueueTest(t)
	q.at(0, finding("paused", "", fsm.PhaseBegan))
	q.showLeader(time.Hour, "lb2", true)
	q.status.Warn(view.NewFinding(view.Paused, "paused"))
	q.at(time.Hour, finding("paused", "", fsm.PhaseLapsed))
	q.showLeader(time.Hour+4*time.Minute, "lb2", true)
	q.until(2 * time.Hour)
	q.wants("5m0s: it has paused", "1h4m20s: resolved: it has paused")
}

func TestALapsedProblemWithoutAnAlertNeedsNone(t *testing.T) {
	q := newQueueTest(t)
	q.at(0, away(fsm.PhaseBegan))
	q.at(5*time.Second, away(fsm.PhaseLapsed))
	q.until(time.Hour)
	q.wants()
}

func TestANewLeaderGetsTimeForProblemsThatAreSlowToFind(t *testing.T) {
	for code, foundAfter := range map[view.Code]time.Duration{view.Contested: 3 * time.Minute, view.ClientsCutOff: 50 * time.Second} {
		q, alert := newQueueTest(t), code.Meaning().Alert
		q.at(0, fsm.Event{Kind: alert.Kind, Subject: "203.0.113.10", Phase: fsm.PhaseBegan})
		q.showLeader(time.Minute, "lb2", true)
		q.at(time.Minute, fsm.Event{Kind: alert.Kind, Subject: "203.0.113.10", Phase: fsm.PhaseLapsed})
		q.until(time.Minute + foundAfter)
		q.status.Warn(view.NewFinding(code, "it lasts").At(q.status.Addresses[0].IP))
		q.until(time.Hour)
		q.wants("10s: " + fmt.Sprintf(alert.Began, "203.0.113.10"))
	}
}

// TestTheEndOfALapsedOutageHidesNoSecondOne: the outage itself has moved the leadership.
func TestTheEndOfALapsedOutageHidesNoSecondOne(t *testing.T) {
	q := newQueueTest(t)
	cutOff := func(at time.Duration, p fsm.Phase) {
		q.at(at, fsm.Event{Kind: fsm.EventClientsCutOff, Subject: "203.0.113.10", Phase: p})
	}
	cutOff(0, fsm.PhaseBegan)
	cutOff(time.Minute, fsm.PhaseLapsed)
	cutOff(4*time.Minute, fsm.PhaseBegan)
	q.until(time.Hour)
	q.wants("10s: clients do not reach 203.0.113.10", "2m10s: clients reach 203.0.113.10 again, after 1m10s",
		"4m10s: clients do not reach 203.0.113.10")
}

// moveTo gives the address and the leadership to member.
func (s *threeMembers) moveTo(member string) {
	s.locked(func() {
		s.healthy.Addresses[0].Holder, s.healthy.Raft.Leader = member, member
		s.healthy.Raft.Term++
		s.healthy.Addresses[0].Since = new(time.Now())
	})
}

// TestTheNextLeaderAdoptsTheAlertAboutAnOutage: the failure follows the address through two trials.
func TestTheNextLeaderAdoptsTheAlertAboutAnOutage(t *testing.T) {
	for _, lastPhase := range []fsm.Phase{fsm.PhaseLapsed, fsm.PhaseOver} {
		t.Run(string(lastPhase), func(t *testing.T) {
			withThreeMembers(t, nil, func(s *threeMembers) {
				s.at(10, noBackend)
				leader := s.members["lb1"]
				leader.alerts.Notify(clientsGetErrors(fsm.PhaseBegan))
				for i, next := range []string{"lb2", "lb3"} {
					s.at(60+i*120, noBackend)
					leader.alerts.Notify(clientsGetErrors(lastPhase))
					s.moveTo(next)
					leader = s.members[next]
					s.at(63+i*120, noBackend)
					leader.alerts.Notify(clientsGetErrors(fsm.PhaseBegan))
				}
				s.at(310)
				leader.alerts.Notify(clientsGetErrors(fsm.PhaseOver))
				s.wants("20s lb1: clients of 203.0.113.10 get errors",
					"5m20s lb3: 203.0.113.10 is served again, after 5m0s")
				const keys = "critical 203.0.113.10 [203.0.113.10]"
				wantsKeys(t, s.messages, keys, keys)
			})
		})
	}
}

func TestTheNextLeaderAdoptsNoAlertThatHasNotArrived(t *testing.T) {
	withThreeMembers(t, func(s *threeMembers) { s.members["lb1"].lacksLink = true }, func(s *threeMembers) {
		s.at(10, noBackend)
		s.members["lb1"].alerts.Notify(clientsGetErrors(fsm.PhaseBegan))
		s.at(60, noBackend)
		s.members["lb1"].alerts.Notify(clientsGetErrors(fsm.PhaseLapsed))
		s.moveTo("lb2")
		s.members["lb2"].alerts.Notify(clientsGetErrors(fsm.PhaseBegan))
		s.wants("23s lb2: clients are not served: backend app has no working server",
			"1m10s lb2: clients of 203.0.113.10 get errors")
	})
}

func TestATrialThatHelpsEndsTheOutage(t *testing.T) {
	withThreeMembers(t, nil, func(s *threeMembers) {
		s.at(10, noBackend)
		s.members["lb1"].alerts.Notify(clientsGetErrors(fsm.PhaseBegan))
		s.at(60)
		s.members["lb1"].alerts.Notify(clientsGetErrors(fsm.PhaseOver))
		s.moveTo("lb2")
		s.wants("20s lb1: clients of 203.0.113.10 get errors", "1m20s lb1: 203.0.113.10 is served again, after 50s")
	})
}

func TestAnEndDoesNotCoverAnAddressThatTheNextLeaderHasTakenOver(t *testing.T) {
	q := newQueueTest(t)
	setHolders(q.status, "lb1", "lb1")
	q.at(0, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseBegan, 10, 11)...)
	q.showLeader(time.Minute, "lb2", true)
	setHolders(q.status, "lb2", "lb2")
	q.status.Warn(view.NewFinding(view.ClientsCutOff, "it lasts").At(testIP(11)))
	q.at(time.Minute, aboutAddresses(fsm.EventClientsCutOff, fsm.PhaseLapsed, 10, 11)...)
	q.until(time.Hour)
	q.wants("10s: clients do not reach 203.0.113.10 and 1 other address",
		"2m10s: clients reach 203.0.113.10 again, after 1m10s, but not 203.0.113.11")
}
