package diagnosis_test

import (
	"fmt"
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

func texts(found []view.Finding) (all []string) {
	for _, f := range found {
		all = append(all, f.Text)
	}
	return all
}

// TestWarningsOfMembers: each reason is named once, and results of an unreachable member are not shown.
func TestWarningsOfMembers(t *testing.T) {
	now := time.Now()
	failing := fsm.Check{Name: "web", Known: true, Fault: true, Output: "no answer"}
	for name, tc := range map[string]struct {
		m      view.Member
		health fsm.Health // in its report, which has the failing check
		want   []string
	}{
		"its checks say why": {
			view.Member{State: view.StateFault, Reason: "lb1 is in FAULT: web"},
			fsm.HealthFault,
			[]string{"the check web fails on lb1: no answer"},
		},
		"its checks do not": {
			view.Member{State: view.StateFault, Reason: "lb1 cannot claim: 401"},
			fsm.HealthDegraded,
			[]string{"the check web fails on lb1: no answer", "lb1 cannot claim: 401"},
		},
		"gone with a failing check": {
			view.Member{State: view.StateUnreachable, Reason: "lb1 does not answer"},
			fsm.HealthFault,
			[]string{"lb1 does not answer"},
		},
		"switched off": {
			view.Member{State: view.StateUnreachable, Off: true, Reason: "lb1 does not answer"},
			fsm.HealthFault,
			[]string{},
		},
	} {
		s := viewtest.Status(now)
		tc.m.ID, tc.m.Role, tc.m.ConfigDigest = "lb1", fsm.RoleBalancer, s.Node.ConfigDigest
		s.Members = []view.Member{tc.m}
		*s.EditMember("lb1") = diagnosis.MemberFacts{Report: fsm.Report{Health: tc.health, Checks: []fsm.Check{failing}}}
		s.Complete()
		if !slices.EqualFunc(texts(s.Findings), tc.want, strings.HasPrefix) { // A remedy follows each fact.
			t.Errorf("%s: %q, want %q", name, texts(s.Findings), tc.want)
		}
	}
}

func TestProblems(t *testing.T) {
	now := time.Now()
	moving := func(s *diagnosis.Facts, d time.Duration) {
		s.Addresses[0].State, s.Addresses[0].Moving = view.AddressClaiming, &view.Moving{To: "lb2", Since: now.Add(-d)}
	}
	fault := func(s *diagnosis.Facts) {
		s.Members[0].State, s.Members[0].Reason = view.StateFault, "lb1 is in FAULT: haproxy"
		report := &s.EditMember("lb1").Report
		report.Health = fsm.HealthFault
		report.Checks = []fsm.Check{{Name: "haproxy", Known: true, Fault: true, Output: "gone"}}
	}
	verdict := func(s *diagnosis.Facts, v placement.Verdict) {
		v.Holder = s.OfMember("lb1").RaftID
		s.AddVerdicts([]placement.Verdict{v})
	}
	serverless := func(s *diagnosis.Facts, members ...int) {
		for _, i := range members {
			report := &s.EditMember(s.Members[i].ID).Report
			report.Checks = []fsm.Check{{
				Name: "haproxy", Known: true, Warn: true, NoServer: true, AllServersDown: true,
				Weight: -20, Output: "no backends",
			}}
			report.Priority = s.Members[i].Priority - 20
		}
		v := placement.Verdict{NoServer: slices.Contains(members, 0)}
		if !slices.Contains(members, 1) {
			v.Alternative, v.Reason.Rank = "lb2", 80
		}
		verdict(s, v)
	}
	web := []fsm.Backend{{Name: "web"}}
	keptBy := func(why fsm.Reason) func(*diagnosis.Facts) {
		return func(s *diagnosis.Facts) {
			s.EditMember("lb1").Report.Service = &fsm.Service{SoftWeight: -20}
			verdict(s, placement.Verdict{Failing: web, Alternative: "lb2", Reason: why})
		}
	}
	shows := func(v placement.Verdict) func(*diagnosis.Facts) { return func(s *diagnosis.Facts) { verdict(s, v) } }
	reports := func(service fsm.Service, v placement.Verdict) func(*diagnosis.Facts) {
		return func(s *diagnosis.Facts) { s.EditMember("lb1").Report.Service = &service; verdict(s, v) }
	}
	leaderless := func(s *diagnosis.Facts, d time.Duration) {
		s.LeaderID, s.Raft.Leader, s.Raft.State, s.Raft.LastContactMS = "", "", "Candidate", new(d.Milliseconds())
		s.Members[1].State, s.Members[1].Reason = view.StateUnreachable, "lb2 does not answer"
	}
	for name, tc := range map[string]struct {
		change  func(*diagnosis.Facts)
		health  view.Health
		settled bool   // the exit status of `buoy status`
		want    string // in the first problem; empty if the gallery of package walk has the words
	}{
		"all is well":                   {func(*diagnosis.Facts) {}, view.HealthOK, true, ""},
		"not in a cluster":              {func(s *diagnosis.Facts) { s.Members = nil }, view.HealthDegraded, false, "not in a cluster"},
		"a planned move":                {func(s *diagnosis.Facts) { moving(s, 50*time.Second) }, view.HealthOK, false, ""},
		"a move that takes too long":    {func(s *diagnosis.Facts) { moving(s, 2*time.Minute) }, view.HealthWarning, false, "203.0.113.10 should have moved to lb2 at "},
		"an election":                   {func(s *diagnosis.Facts) { leaderless(s, time.Second) }, view.HealthOK, false, ""},
		"no leader":                     {func(s *diagnosis.Facts) { leaderless(s, time.Minute) }, view.HealthWarning, false, ""},
		"no leader, nobody serves":      {func(s *diagnosis.Facts) { leaderless(s, time.Minute); fault(s) }, view.HealthDegraded, false, "the check haproxy fails on lb1"},
		"no leader, the holder is gone": {func(s *diagnosis.Facts) { leaderless(s, time.Minute); s.Addresses[0].Holder = "lb2" }, view.HealthDegraded, false, ""},
		"nobody holds it":               {func(s *diagnosis.Facts) { s.Addresses[0].Holder, s.Addresses[0].Instance = "", "" }, view.HealthDegraded, false, "held by nobody"},
		"a non-member holds it":         {func(s *diagnosis.Facts) { s.Addresses[0].Holder, s.Addresses[0].Instance = "", "77" }, view.HealthDegraded, false, "instance 77 (not a member)"},
		"a witness leads":               {func(s *diagnosis.Facts) { s.Members[0].State, s.Addresses = view.StateWitness, nil }, view.HealthDegraded, false, "no balancer is eligible"},
		"the holder is in FAULT":        {func(s *diagnosis.Facts) { fault(s); s.Successors = nil }, view.HealthDegraded, false, ""},
		"a fault in a pause":            {func(s *diagnosis.Facts) { fault(s); s.Paused = &fsm.Pause{Since: now} }, view.HealthDegraded, false, ""},
		"a failover":                    {func(s *diagnosis.Facts) { fault(s); moving(s, time.Second) }, view.HealthDegraded, false, ""},
		"other balancers serve": {func(s *diagnosis.Facts) {
			fault(s)
			s.EditMember("lb1").Report.Checks = nil // TestCauseComesFirst has the check.
			s.Members[0].Bridge = &view.Bridge{Target: "lb2", Connections: 214}
		}, view.HealthWarning, false, ""},
		"the holder does not answer": {func(s *diagnosis.Facts) {
			s.Members[0].State, s.Members[0].Reason = view.StateUnreachable, "lb1 does not answer"
		}, view.HealthDegraded, false, ""},
		"the holder's daemon has stopped": {func(s *diagnosis.Facts) {
			s.Members[0].State, s.Members[0].Reason = view.StateUnreachable, "the daemon of lb1 has stopped"
			s.EditMember("lb1").ReasonCode = fsm.ReasonStopped
		}, view.HealthWarning, false, "lb1 does not answer"},
		"no server works": {func(s *diagnosis.Facts) { serverless(s, 0, 1, 2) }, view.HealthDegraded, false, ""},
		"no server works, in a pause": {func(s *diagnosis.Facts) {
			serverless(s, 0)
			s.Paused = &fsm.Pause{Since: now, By: "lb2"}
		}, view.HealthDegraded, false, ""},
		"the priorities keep it from working servers": {
			func(s *diagnosis.Facts) { serverless(s, 0); s.Members[0].EffectivePriority = 130 }, view.HealthDegraded, false,
			"soft_weight: -71 in the check haproxy",
		},
		"the owner keeps it": {func(s *diagnosis.Facts) {
			serverless(s, 0)
			s.Members[0].Priority, s.Members[0].EffectivePriority = 255, 255
		}, view.HealthDegraded, false, "a priority below 255"},
		"it moves to working servers": {func(s *diagnosis.Facts) { serverless(s, 0); moving(s, time.Second) }, view.HealthDegraded, false, ""},
		"no balancer serves a backend": {
			shows(placement.Verdict{Failing: web}), view.HealthDegraded, true,
			"all requests for backend web fail on lb1",
		},
		"the priorities keep it from a backend": {
			keptBy(fsm.Reason{Rank: 80}), view.HealthDegraded, false,
			"",
		},
		"the standby lacks more": {
			keptBy(fsm.Reason{Code: fsm.ReasonLacks, Member: "lb2", Detail: "api"}), view.HealthDegraded, false,
			"lb2 cannot serve api",
		},
		"a trial has failed": {
			func(s *diagnosis.Facts) {
				why := fsm.Reason{Code: fsm.ReasonFailedTrial, Member: "lb2", Delay: time.Minute}
				keptBy(why)(s)
				s.AddWaits([]placement.Placement{{Reason: why, Until: time.Date(2030, 1, 1, 12, 0, 29, 1, time.Local)}})
			}, view.HealthDegraded, false,
			"moves to lb2 at 12:00:30",
		},
		"a port is closed": {
			shows(placement.Verdict{Failing: []fsm.Backend{{Name: "port 443", Port: true}}}), view.HealthDegraded, true,
			"does not listen at port 443",
		},
		"a map is empty":               {reports(fsm.Service{Stopped: true}, placement.Verdict{Stopped: true}), view.HealthDegraded, false, "finds no backend"},
		"a check with a weight fails":  {reports(fsm.Service{Dead: true}, placement.Verdict{Dead: true}), view.HealthDegraded, false, "is not responding on lb1"},
		"a backup server answers":      {shows(placement.Verdict{OnBackup: []string{"web"}}), view.HealthWarning, true, "only backup servers answer for backend web"},
		"some requests fail":           {shows(placement.Verdict{Errors: []string{"acme"}}), view.HealthWarning, true, "some requests for backend acme fail"},
		"a standby could not serve it": {shows(placement.Verdict{Lacking: map[string][]string{"lb2-x": {"web"}}}), view.HealthWarning, true, ""},
		"no leader, and a backend fails": {
			func(s *diagnosis.Facts) { leaderless(s, time.Minute); verdict(s, placement.Verdict{Failing: web}) }, view.HealthDegraded, false,
			"backend web",
		},
		"no server of another member works": {func(s *diagnosis.Facts) { serverless(s, 1) }, view.HealthWarning, true, ""},
		"the cloud does not know it":        {func(s *diagnosis.Facts) { s.Addresses[0].State = view.AddressLost }, view.HealthDegraded, false, "203.0.113.10 does not exist at the cloud, as far as buoy can see; reserve another one, write it into floating_ips on all members, then restart one daemon after the other"},
		"no leader, and no server works":    {func(s *diagnosis.Facts) { leaderless(s, time.Minute); serverless(s, 0) }, view.HealthDegraded, false, "no working server"},
		"another is switched off, and still votes": {func(s *diagnosis.Facts) {
			s.Members[2].State, s.Members[2].Off = view.StateUnreachable, true
		}, view.HealthWarning, true, ""},
		"the holder is drained": {func(s *diagnosis.Facts) {
			s.Members[0].State, s.Members[0].Drain, s.Successors = view.StateDrained, &view.Drain{Since: now}, nil
		}, view.HealthWarning, false, "203.0.113.10 is on lb1, which is drained, and no other member can take it"},
		"a follower sees the address leave its drained holder": {func(s *diagnosis.Facts) {
			s.Members[0].State, s.Members[0].Drain, s.Successors = view.StateDrained, &view.Drain{Since: now}, nil
			s.Addresses[0].Succession = &view.Succession{From: "lb2"}
		}, view.HealthOK, false, ""},
		"the others are drained": {func(s *diagnosis.Facts) {
			s.Successors, s.Members[1].State, s.Members[2].State = nil, view.StateDrained, view.StateDrained
		}, view.HealthWarning, true, "undrain lb2 or lb3"},
		"no program tells the holder": {func(s *diagnosis.Facts) {
			s.Addresses[0].State, s.EditAddress(s.Addresses[0].IP).Unverifiable = view.AddressUnverified, true
		}, view.HealthWarning, false, "buoy cannot check that 203.0.113.10 is"},
		"not verified yet, after an election": {func(s *diagnosis.Facts) { s.Addresses[0].State = view.AddressUnverified }, view.HealthOK, false, ""},
		"the others are full":                 {func(s *diagnosis.Facts) { s.Successors, s.HasFullStandby = nil, true }, view.HealthWarning, true, "no other member can take over 203.0.113.10, because each has as many"},
		"paused":                              {func(s *diagnosis.Facts) { s.Paused = &fsm.Pause{Since: now, By: "lb2"} }, view.HealthWarning, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := viewtest.Status(now)
			s.EditMember("lb2").Report.Checks = nil
			s.Members[2].State, s.Members[2].Reason, s.Members[2].ConfigDigest = view.StateBackup, "", "ab"
			if tc.change(s); s.LeaderID == "" {
				s.Members[2].State, s.Members[2].Reason = view.StateUnreachable, "lb3 does not answer"
			}
			s.Complete()
			found := append(s.Problems, view.Finding{})
			if s.Health != tc.health || s.IsSettled() != tc.settled || !strings.Contains(found[0].Text, tc.want) {
				t.Errorf("%s, %d reasons for exit status 1, %+v; want %s, %q", s.Health, s.CountUnsettled(), found, tc.health, tc.want)
			}
		})
	}
}

// TestOtherSecret: a member that runs with another secret is not said to be off, or gone.
func TestOtherSecret(t *testing.T) {
	for _, off := range []bool{false, true} {
		s := viewtest.Status(time.Now())
		s.Members[2].State, s.Members[2].Off = view.StateUnreachable, off
		s.Findings = []view.Finding{diagnosis.OtherSecretFinding("lb3")}
		s.Complete()
		var about []string
		for _, f := range s.Problems {
			if f.Code == view.Unanswered {
				about = append(about, f.Text)
			}
		}
		if want := []string{diagnosis.OtherSecretFinding("lb3").Text}; !slices.Equal(about, want) {
			t.Errorf("off: %v: %q, want %q", off, about, want)
		}
	}
}

// TestRecoveredWitnessExplainsOnlyItsOwnSilence: the other silent member still gets its finding.
func TestRecoveredWitnessExplainsOnlyItsOwnSilence(t *testing.T) {
	s := viewtest.Status(time.Now())
	s.Members[1].State, s.Members[2].State = view.StateUnreachable, view.StateUnreachable
	s.Findings = []view.Finding{diagnosis.RecoveredWitnessFinding("lb3")}
	s.Complete()
	var unanswered []string
	for _, f := range s.Findings {
		if f.Code == view.Unanswered {
			unanswered = append(unanswered, f.Member)
		}
	}
	if !slices.Equal(unanswered, []string{"lb2"}) {
		t.Errorf("said not to answer: %q, want only lb2", unanswered)
	}
}

// TestLeaderThatCannotWrite: that no member can write is said only if each has reported that.
func TestLeaderThatCannotWrite(t *testing.T) {
	for failing := 1; failing <= 3; failing++ {
		s := healthy()
		for i := range failing {
			s.EditMember(s.Members[i].ID).Report.ClaimFault = "401"
		}
		if s.Complete(); strings.Contains(s.Problems[0].Text, "No balancer can write") != (failing == 3) {
			t.Errorf("%d cannot write: %q", failing, texts(s.Problems))
		}
	}
}

// TestBridgeWithoutClients: a member without an address has no clients whom others could serve.
func TestBridgeWithoutClients(t *testing.T) {
	s := viewtest.Status(time.Now())
	s.Members[0].Bridge, s.Members[1].Bridge = &view.Bridge{Target: "lb3"}, &view.Bridge{Target: "lb3"}
	s.Complete()
	if holder, other := s.Members[0].Bridge, s.Members[1].Bridge; holder == nil || other != nil {
		t.Errorf("the holder has %+v, another member %+v", holder, other)
	}
	for _, f := range s.Findings {
		if f.Code == view.Bridged && f.Member != s.Members[0].ID {
			t.Errorf("%q", f.Text)
		}
	}
}

// TestNext: the reason why the next holder comes before the others, and what would prevent it from taking over.
func TestNext(t *testing.T) {
	healthy := func(priority int) view.Member {
		return view.Member{EffectivePriority: priority, Voter: true}
	}
	damped := fsm.Reason{Code: fsm.ReasonDamped, Member: "lb3", Flaps: 2}
	for _, tc := range []struct {
		want     string
		members  []view.Member
		spare    int
		paused   *fsm.Pause
		whyFirst fsm.Reason
	}{
		{want: "priority 90, the only other eligible member", members: []view.Member{healthy(90)}, spare: 1},
		{want: "priority 90, the highest of the other eligible members", members: []view.Member{healthy(90), healthy(80)}, spare: 1, whyFirst: damped},
		{want: "priority 90, the same as lb3", members: []view.Member{healthy(90), healthy(90)}, spare: 1},
		{
			want:    "priority 90, ahead of lb3 because lb3 has failed 2 times in ten minutes",
			members: []view.Member{healthy(90), healthy(120)}, spare: 1, whyFirst: damped,
		},
		{want: "priority 90, the only other eligible member. It can take over only while buoy runs on lb1", members: []view.Member{healthy(90)}},
		{want: "priority 90, the only other eligible member. It does not take over during the pause", members: []view.Member{healthy(90)}, paused: &fsm.Pause{}},
	} {
		members := append([]view.Member{healthy(150)}, tc.members...)
		s := &diagnosis.Facts{Self: "lb1", Paused: tc.paused, Raft: view.Raft{State: "Leader", Leader: "lb1", Voters: 2*(len(members)-tc.spare) - 1}}
		for i, m := range members {
			m.ID = fmt.Sprintf("lb%d", i+1)
			s.Members = append(s.Members, m)
			if i > 0 {
				s.Successors = append(s.Successors, m.ID)
			}
		}
		s.Rival, s.WhyFirst = "lb3", tc.whyFirst
		if s.Complete(); s.Next.ID != "lb2" || s.Next.Reason != tc.want {
			t.Errorf("%+v, want lb2, %s", s.Next, tc.want)
		}
	}
	s := &diagnosis.Facts{}
	if s.Complete(); s.Next != nil {
		t.Errorf("nobody is left, yet %+v is next", s.Next)
	}
}

// TestMembersWithSimilarNames: the problem of one member is not taken for that of another one whose name ends like its own.
func TestMembersWithSimilarNames(t *testing.T) {
	s := viewtest.Status(time.Now())
	for i, name := range []string{"eu-lb2", "lb2"} {
		*s.EditMember(name) = s.OfMember(s.Members[i].ID)
		s.Members[i].ID, s.Members[i].State, s.Members[i].Reason = name, view.StateUnreachable, name+" does not answer"
	}
	s.Self, s.Raft.Leader, s.Addresses[0].Holder = "lb3", "lb3", "eu-lb2"
	s.Members[2].State = view.StateBackup
	s.Complete()
	found := texts(s.Problems)
	if !strings.HasPrefix(found[0], "eu-lb2 does not answer") ||
		!slices.ContainsFunc(found, func(text string) bool { return strings.HasPrefix(text, "lb2 does not answer") }) {
		t.Errorf("%q", found)
	}
}

// TestAWarningCountsOnce: two parts of a daemon may notice the same.
func TestAWarningCountsOnce(t *testing.T) {
	s := viewtest.Status(time.Now())
	s.Findings = []view.Finding{view.NewFinding(view.Disk, "the disk is full").Advise("make room"), view.NewFinding(view.Disk, "the disk is full").Advise("make room")}
	s.Complete()
	found := texts(s.Problems)
	if n := strings.Count(strings.Join(found, "\n"), "the disk is full"); n != 1 {
		t.Errorf("%d times in %q", n, found)
	}
}

func TestSuccessorThatLeadsNeedsNoOtherDaemon(t *testing.T) {
	s := &diagnosis.Facts{Self: "lb3", Raft: view.Raft{State: "Leader", Leader: "lb3", Voters: 3}}
	s.Successors = []string{"lb3"}
	s.Members = []view.Member{{ID: "lb2", Voter: true}, {ID: "lb3", Voter: true}}
	if s.Complete(); s.Raft.Tolerates != 0 || strings.Contains(s.Next.Reason, "lb3") {
		t.Errorf("%d voters may fail, and the successor is %+v", s.Raft.Tolerates, s.Next)
	}
}

func TestClosedPortNamesTheMachineForUFW(t *testing.T) {
	f := diagnosis.ClosedPortFinding("lb1", view.Member{ID: "lb2", Address: "10.114.0.3:7400"})
	if !strings.Contains(f.Text, "With ufw, on lb2: ") {
		t.Errorf("the finding is %+v", f)
	}
}

// TestVotersWhileTheLeaderLosesItsQuorum: the leader has noticed that both followers are silent, and has not stepped down yet.
func TestVotersWhileTheLeaderLosesItsQuorum(t *testing.T) {
	s := healthy()
	s.Members[1].State, s.Members[2].State = view.StateUnreachable, view.StateUnreachable
	s.Complete()
	if got, want := s.VotersText(), "1 of 3 up; a quorum needs 2"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func listCodes(found []view.Finding) (codes []view.Code) {
	for _, f := range found {
		codes = append(codes, f.Code)
	}
	return codes
}

func TestProblemsAreOrderedByHarm(t *testing.T) {
	var s diagnosis.Facts
	for _, code := range []view.Code{view.Damped, view.ManyElections, view.UnitDisabled, view.Unanswered, view.Bridged, view.NoServer} {
		s.Warn(view.NewFinding(code, string(code)))
	}
	if got, want := listCodes(s.Problems), []view.Code{view.NoServer, view.Bridged, view.Unanswered, view.UnitDisabled, view.Damped, view.ManyElections}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}
