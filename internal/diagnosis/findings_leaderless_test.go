package diagnosis_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// alone is the view of lb1, which has had no leader for a minute. The others do not answer.
func alone() *diagnosis.Facts {
	s := viewtest.Status(time.Now())
	s.LeaderID, s.Raft.Leader, s.Raft.State, s.Raft.LastContactMS = "", "", "Candidate", new(time.Minute.Milliseconds())
	for i := range s.Members[1:] {
		s.Members[i+1].State = view.StateUnreachable
	}
	return s
}

// TestMajorityLost: recovery is offered only without a majority, and other survivors must stop first.
func TestMajorityLost(t *testing.T) {
	s := alone()
	s.Recovery.Text = "  buoy recover"
	s.Complete()
	s.Members[1].State = view.StateBackup // the others are a majority: it only takes a moment
	if s.Diagnose(); strings.Contains(s.Problems[0].Text, "recover") {
		t.Errorf("%q", s.Problems[0].Text)
	}
	s.Raft.Quorum = 3
	if s.Diagnose(); !strings.Contains(s.Problems[0].Text, "stop buoy on lb2, then recover") {
		t.Errorf("%q", s.Problems[0].Text)
	}
}

// TestNewAddresses: all machines have new addresses, and the log has the former ones. No member is lost.
func TestNewAddresses(t *testing.T) {
	s := alone()
	s.Recovery.Text, s.Node.Address = "  buoy recover", "10.0.9.1:7400"
	s.Complete()
	if got := s.Problems[0].Remedy; !strings.Contains(got, "into peers") || strings.Contains(got, "recover") {
		t.Error(got)
	}
}

// TestLeftOut: the other members have a leader, and their answers say why this node has none.
func TestLeftOut(t *testing.T) {
	for name, tc := range map[string]struct {
		change       func(own, others *diagnosis.Facts)
		want, remedy string
	}{
		"a firewall here": {
			func(_, others *diagnosis.Facts) { others.Members[0].State = view.StateUnreachable },
			". The others cannot reach this machine on port 7400 (10.0.0.1:7400)", "correct node.advertise, or open this port",
		},
		"a firewall here and at the leader": {
			func(own, others *diagnosis.Facts) {
				others.Self, others.Raft.State = "lb3", "Follower"
				own.EditMember("lb2").Silence = "no answer"
				own.FirewallIsNew, own.OpenPort = true, remedy.Advise("open it in ufw")
			}, ". The others cannot reach this machine on port 7400 (10.0.0.1:7400)", "open it in ufw",
		},
		"a copy of its data directory": {
			func(own, _ *diagnosis.Facts) { own.Node.Address = "10.0.0.9:7400" },
			". lb1 also runs at 10.0.0.1:7400, with a copy of this data directory", "stop buoy on one of the two",
		},
		"a firewall at the leader": {
			func(own, others *diagnosis.Facts) {
				others.Self, others.Raft.State = "lb3", "Follower"
				own.EditMember("lb2").Silence = "no answer"
			}, ". lb1 cannot connect to lb2: no answer", "let this machine connect",
		},
	} {
		own, others := alone(), viewtest.Status(time.Now())
		others.Self, others.Raft.Leader, others.Addresses[0].Holder = "lb2", "lb2", "lb3"
		others.Members[0].State = view.StateBackup
		tc.change(own, others)
		own.Others = &others.Status
		own.Complete()
		f := own.Problems[0]
		if want := "lb1 is isolated from its cluster, which lb2 leads. 203.0.113.10 is on lb3" + tc.want; f.Health != view.HealthWarning ||
			f.Fact() != want || !strings.HasPrefix(f.Remedy, tc.remedy) {
			t.Errorf("%s: %+v, want %q, %q", name, f, want, tc.remedy)
		}
	}
}

// TestNoLeaderOnAnOwnNetwork: only a leader can have the address there, so clients are not served.
func TestNoLeaderOnAnOwnNetwork(t *testing.T) {
	s := alone()
	s.Members[0].Provider = "layer2"
	s.Complete()
	if s.Health != view.HealthDegraded || !strings.Contains(s.Problems[0].Text, "no machine has the address") {
		t.Errorf("%s: %s: %q", s.Health, s.Headline(), texts(s.Problems))
	}
}

// TestOwnFirewall: a node that the others do not reach names its own port, with or without a leader.
func TestOwnFirewall(t *testing.T) {
	const command = "sudo ufw allow 7400/tcp"
	own := alone()
	own.OpenPort, own.FirewallIsNew = remedy.Advise("open it with %s", remedy.Command(command)), true
	own.EditMember("lb2").Silence = "no answer"
	own.Complete()
	if !slices.ContainsFunc(own.Problems, func(f view.Finding) bool { return f.Command == command }) {
		t.Errorf("without a leader: %q", texts(own.Problems))
	}

	leaders := viewtest.Status(time.Now())
	leaders.Complete()
	own.Self = "lb3"
	seen := own.AdoptLeadersView(leaders.Status)
	own.ExplainOwnSilence(&seen.Status)
	found := strings.Join(texts(seen.Problems), "\n")
	if !strings.Contains(found, "the others cannot reach this machine on port 7400; "+own.OpenPort.Text) || strings.Contains(found, "lb3 does not answer") {
		t.Errorf("with a leader: %s", found)
	}
}

// TestLeadersFirewall: a follower that cannot connect to the leader tells it so, and the leader names its own port.
func TestLeadersFirewall(t *testing.T) {
	leader := healthy()
	own, _ := leader.Own()
	leader.Findings = []view.Finding{diagnosis.ClosedPortFinding("lb2", own), diagnosis.ClosedPortFinding("lb3", own)}
	leader.Complete()
	leader.ExplainOwnSilence(&leader.Status)
	if len(leader.Problems) != 1 || leader.Problems[0].Fact() != "the others cannot reach this machine on port 7400" {
		t.Errorf("at the leader: %q", texts(leader.Problems))
	}
}

// TestFirewallComesBeforeTheLog: lb1 reaches lb2, but the firewalls keep any candidate from getting votes.
func TestFirewallComesBeforeTheLog(t *testing.T) {
	s := healthy()
	s.Complete()
	s.Raft.Leader, s.Raft.LastContactMS, s.Node.Address = "", nil, "10.0.0.1:7400"
	s.Members[2].State, s.EditMember("lb3").Silence = view.StateUnreachable, diagnosis.SilenceOfMachine
	s.OpenPort, s.FirewallIsNew = remedy.Advise("open it: %s", remedy.Command("sudo ufw allow 7400/tcp")), true
	s.Diagnose()
	if n := sendAsJSON(t, s).Notices(); len(n) != 2 || n[0].Command != "sudo ufw allow 7400/tcp" || n[1].Code != view.NoLeader {
		t.Errorf("people read %s", printNotices(s))
	}
}

// TestRecoverIsNotOfferedAgainstEvidence: lb1 has no leader, and the cloud has the address at a member that does not answer lb1.
func TestRecoverIsNotOfferedAgainstEvidence(t *testing.T) {
	for name, tc := range map[string]struct {
		logged        string
		accepts       bool
		health        view.Health
		fact          string
		offersRecover bool
	}{
		"it has taken over, and serves":   {"lb1", true, view.HealthWarning, "lb2 has taken over 203.0.113.10", false},
		"it has taken over, and is gone":  {"lb1", false, view.HealthDegraded, "cannot move", true},
		"it has always held, and serves":  {"lb2", true, view.HealthWarning, "no quorum", false},
		"it has always held, and is gone": {"lb2", false, view.HealthDegraded, "cannot move", true},
	} {
		s := alone()
		s.Addresses[0].Holder, s.Recovery.Text = tc.logged, "  buoy recover"
		s.Complete()
		s.AddLostHolders([]view.LostHolder{{IP: s.Addresses[0].IP, Member: "lb2", Accepts: tc.accepts}})
		s.Diagnose()
		first := s.Problems[0]
		if s.Health != tc.health || !strings.Contains(first.Fact(), tc.fact) || strings.Contains(first.Remedy, "recover") != tc.offersRecover {
			t.Errorf("%s: %s: %s", name, s.Health, first.Text)
		}
	}
}
