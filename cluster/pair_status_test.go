package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/test/testutil"
)

// wantHealth expects this health in the node's own view, and a problem or a voters line that contains text.
func (w *world) wantHealth(name string, health view.Health, text string) {
	w.t.Helper()
	s := w.nodes[name].Status()
	all := s.VotersText()
	for _, f := range s.Problems {
		all += "\n" + f.Text
	}
	if s.Health != health || !strings.Contains(all, text) {
		w.t.Errorf("%s says %s:\n%s\nwant %s, and %q", name, s.Health, all, health, text)
	}
}

// wantNoFindingsFor fails the test if any node has a finding at any moment of the time d.
func (w *world) wantNoFindingsFor(d time.Duration) {
	w.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		for name, n := range w.nodes {
			if problems := n.Status().Problems; len(problems) > 0 {
				w.t.Fatalf("%s: %+v", name, problems)
			}
		}
	}
}

func TestStatusOfAPairThatIsCut(t *testing.T) {
	withPair(t, func(_ *testing.T, w *world, s *pairSite) {
		w.setIsolated("lb2", true)
		time.Sleep(10 * time.Second)
		w.wantHealth("lb2", view.HealthWarning, "lb1 does not answer. It still serves its clients")
		w.wantEvents("lb2", "unreachable began lb1 …")
		w.wantHealth("lb1", view.HealthWarning, "lb2 does not answer. No member could take over from lb1")
		s.set("lb2", placement.GradeConnection) // The servers fail behind both, so no move helps.
		s.set("lb1", placement.GradeConnection)
		time.Sleep(2 * time.Second)
		w.wantHealth("lb2", view.HealthDegraded, "lb1 does not answer")
	})
}

// TestOperatorMovesTheAddressFromASilentHolder follows the remedy for a holder about whose clients nothing is known.
func TestOperatorMovesTheAddressFromASilentHolder(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		s.set("lb2", placement.GradeConnection)
		s.loseMachine("lb1")
		time.Sleep(5 * time.Second)
		w.wantHealth("lb2", view.HealthWarning, `"sudo buoy transfer lb2"`)
		_, err := w.nodes["lb2"].Do(t.Context(), fsm.Request{Kind: fsm.RequestTransfer, Member: "lb2"})
		w.must(err)
		w.awaitPair("lb2", "lb2", 2*time.Second)
		w.wantHealth("lb2", view.HealthWarning, "lb2 has the vote as well as the address")
	})
}

func TestHolderThatKeepsTheVoteIsAWarning(t *testing.T) {
	testutil.SlowWithRace(t)
	withPair(t, func(_ *testing.T, w *world, _ *pairSite) {
		w.nodes["lb2"].stopDaemon()
		time.Sleep(time.Minute)
		w.wantHealth("lb1", view.HealthWarning, "buoy has been stopped on lb2. No member could take over from lb1")
		w.cloud.failRequestsFrom("lb2", errOwn)
		w.nodes["lb2"].startDaemon()
		time.Sleep(time.Minute)
		w.wantHealth("lb1", view.HealthWarning, "the loss of lb1, which has the address and a vote")
	})
}

func TestStatusSaysWhyTheKeyHasNoEffect(t *testing.T) {
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		w.nodes["lb2"].SetPolicy(Policy{Priority: 100, Preempt: true, Ports: []uint16{80}})
		time.Sleep(5 * time.Second)
		w.wantHealth("lb1", view.HealthWarning, "no effect, because lb2 does not have the key")
		w.wantHealth("lb1", view.HealthWarning, `"sudo buoy setup --pair"`)
		w.must(w.addNode("lb3", 50, nil).Members.Join(t.Context(), w.nodes["lb1"].member.Address, false, ignoreProgress))
		time.Sleep(5 * time.Second)
		w.wantHealth("lb1", view.HealthOK, "no effect, because the cluster has 3 members")
	})
}

func TestPairIsHealthyWhileTheVotePasses(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withPair(t, func(t *testing.T, w *world, _ *pairSite) {
		w.wantHealth("lb1", view.HealthOK, "lb2 has the vote, because lb1 has the address")
		for i := range 12 {
			holder, voter := "lb2", "lb1"
			if i%2 == 1 {
				holder, voter = voter, holder
			}
			w.nodes[holder].SetPolicy(Policy{Priority: 200 + i, Preempt: true, Ports: []uint16{80}, Pair: true})
			w.wantNoFindingsFor(700 * time.Millisecond)
			w.awaitPair(holder, voter, 0)
		}
		for name, n := range w.nodes {
			if lines := n.events.take(); slices.ContainsFunc(lines, func(l string) bool { return strings.Contains(l, " began ") }) {
				t.Errorf("%s reported %q", name, lines)
			}
		}
	})
}

func TestHolderAlertsWhenTheStandbyIsLost(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	withPair(t, func(t *testing.T, w *world, s *pairSite) {
		s.loseMachine("lb2")
		time.Sleep(time.Minute)
		w.wantEvents("lb1", "unreachable began lb2 lb2 does not answer. No member could take over from lb1")
		w.wantHealth("lb1", view.HealthWarning, "lb2 has the vote, and does not answer")
		if !w.nodes["lb1"].Status().Master() {
			t.Error("/master fails on the holder")
		}
		s.startMachine("lb2")
		time.Sleep(10 * time.Second)
		w.wantEvents("lb1", "unreachable over lb2 …")
		w.wantNoFindingsFor(tickInterval)
	})
}
