package diagnosis_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// withLostHolder is the view of lb1 at DigitalOcean, after the holder lb2 and the standby lb3 have lost their power.
func withLostHolder(change func(*diagnosis.Facts)) *diagnosis.Facts {
	s := alone()
	s.Addresses[0].Holder = "lb2"
	s.Members[0].State, s.Members[0].Instance = view.StateBackup, "101"
	s.EditMember("lb2").Silence, s.EditMember("lb3").Silence = "no answer", "no answer"
	s.AssignCommand, s.Recovery = "buoy assign", remedy.Advise("%s", remedy.Command("buoy recover"))
	change(s)
	s.Complete()
	return s
}

func TestHarmlessRescueComesFirst(t *testing.T) {
	for name, tc := range map[string]struct {
		change          func(*diagnosis.Facts)
		console, assign bool
	}{
		"DigitalOcean":   {func(*diagnosis.Facts) {}, true, true},
		"Hetzner":        {func(s *diagnosis.Facts) { s.AssignCommand = "" }, true, false},
		"layer2":         {func(s *diagnosis.Facts) { s.Members[0].Provider = "layer2" }, false, false},
		"a witness":      {func(s *diagnosis.Facts) { s.Members[0].State = view.StateWitness }, false, false},
		"lb1 has failed": {func(s *diagnosis.Facts) { s.Members[0].State = view.StateFault }, false, false},
		"lb1 has no room": {func(s *diagnosis.Facts) {
			s.MaxPerInstance = 1
			s.Addresses = append(s.Addresses, view.Address{IP: netip.MustParseAddr("203.0.113.11"), Holder: "lb1"})
		}, false, false},
	} {
		want := []string{"sudo systemctl start buoy", "buoy recover"}
		if tc.assign {
			want = slices.Insert(want, 0, "buoy assign 203.0.113.10 101")
		}
		if name == "a witness" { // It could serve nobody after a recovery.
			want = want[:1]
		}
		f := withLostHolder(tc.change).Problems[0]
		if !slices.Equal(f.Commands, want) || strings.Contains(f.Remedy, "point 203.0.113.10 at lb1 in the cloud's console") != tc.console {
			t.Errorf("%s: %s", name, f.Text)
		}
	}
}

func TestStatusFollowsAMoveByHand(t *testing.T) {
	for _, isPair := range []bool{false, true} {
		s := withLostHolder(func(s *diagnosis.Facts) {
			if isPair {
				s.Pair, s.Members, s.Members[0].Voter = true, s.Members[:2], false
			}
		})
		s.AddLostHolders([]view.LostHolder{{IP: s.Addresses[0].IP, Member: "lb1"}})
		s.Diagnose()
		all := strings.Join(texts(s.Problems), "\n")
		if s.Verdict() != "Clients are served by lb1" || s.IsSettled() || strings.Contains(all, "recover") || strings.Contains(all, "assign") {
			t.Errorf("pair=%v: %s:\n%s", isPair, s.Verdict(), all)
		}
	}
}

func TestNoNetwork(t *testing.T) {
	s := withLostHolder(func(s *diagnosis.Facts) { s.FailsNetworkTest = true })
	all := strings.Join(texts(s.Problems), "\n")
	if shown := listCodes(s.ShownProblems()); !slices.Equal(shown, []view.Code{view.NoNetwork}) || strings.Contains(all, "recover") {
		t.Errorf("%v:\n%s", shown, all)
	}
	if !slices.Contains(listCodes(s.Problems), view.NoLeader) {
		t.Error("programs do not get no_leader")
	}
	s = withLostHolder(func(s *diagnosis.Facts) { s.FailsNetworkTest, s.EditMember("lb3").Silence = true, "" })
	if slices.Contains(listCodes(s.Problems), view.NoNetwork) {
		t.Error("the machine of lb3 answers, and lb1 is said to have no network")
	}
}
