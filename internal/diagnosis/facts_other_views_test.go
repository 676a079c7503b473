package diagnosis_test

import (
	"testing"
	"time"

	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// TestNodeCatchesUpUntilTheLeaderHasSeenIt: the steps of an upgrade wait for catching_up before they read the status.
func TestNodeCatchesUpUntilTheLeaderHasSeenIt(t *testing.T) {
	for state, want := range map[view.MemberState]bool{view.StateUnreachable: true, view.StateBackup: false} {
		atLeader, own := healthy(), healthy()
		atLeader.Members[2].State, own.Self = state, "lb3"
		if got, _ := own.AdoptLeadersView(atLeader.Status).Own(); got.CatchingUp != want {
			t.Errorf("the leader sees lb3 as %s, and catching_up is %v", state, got.CatchingUp)
		}
	}
}

// TestStatusFollowsAReloadAtOnce: the leader's view is a few seconds older than the node's own.
func TestStatusFollowsAReloadAtOnce(t *testing.T) {
	failed := view.NewFinding(view.ReloadFailed, "not in use").About("lb3")
	for _, c := range []struct{ atLeader, own bool }{{true, false}, {false, true}, {true, true}} {
		atLeader, own := healthy(), healthy()
		atLeader.Complete()
		own.Self = "lb3"
		if c.atLeader {
			atLeader.Warn(failed)
		}
		if c.own {
			own.Warn(failed)
		}
		got := own.AdoptLeadersView(atLeader.Status)
		if isOK := got.Health == view.HealthOK; isOK == c.own || len(got.Problems) > 1 {
			t.Errorf("%+v: %s, with the warnings %q", c, got.Health, texts(got.Problems))
		}
	}
}

// TestFollowersView: a follower shows the leader's view with its own raft state.
func TestFollowersView(t *testing.T) {
	now := time.Now()
	leaders, behind := viewtest.Status(now.Add(-time.Second)), viewtest.Status(now)
	leaders.Complete()
	behind.Self, behind.Raft.State, behind.Raft.LastContactMS = "lb2", "Follower", new(int64(40))
	behind.Members, behind.Addresses = behind.Members[:2], nil
	behind.Complete()
	got := behind.AdoptLeadersView(leaders.Status)
	if got.Self != "lb2" || got.Raft.State != "Follower" || *got.Raft.LastContactMS != 40 || !got.Time.Equal(now) {
		t.Errorf("not the follower's own raft state: %+v", got.Raft)
	}
	if got.Raft.Tolerates != 0 || len(got.Members) != 3 || got.Addresses[0].VerifiedAt == nil {
		t.Errorf("not the leader's view: %+v", got)
	}
	if got.Master() {
		t.Error("a follower is shown as master")
	}
}

// TestAMemberWithAStalledDiskHasNoLeader: it names its last leader, however long that has been silent.
func TestAMemberWithAStalledDiskHasNoLeader(t *testing.T) {
	for silence, wantsLeader := range map[time.Duration]bool{200 * time.Millisecond: true, 20 * time.Second: false} {
		samples := viewtest.Faults(time.Now(), "layer2")
		own, theirs := samples["no leader"], samples["healthy"]
		theirs.Self, theirs.Raft.Leader, theirs.Raft.LastContactMS = "lb2", "lb3", new(silence.Milliseconds())
		own.AddOtherViews([]view.Status{theirs.Status})
		own.Diagnose()
		if isCalm := len(own.ListOutageProblems()) == 0; (own.Others != nil) != wantsLeader || isCalm != wantsLeader {
			t.Errorf("after %v of silence: %s", silence, own.Summarize())
		}
	}
}
