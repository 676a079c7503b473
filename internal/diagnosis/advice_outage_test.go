package diagnosis_test

import (
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/limits"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// This file has the outages that the simulated sites cannot play.

// withSilentHolder returns the facts of the leader lb2 after the holder lb1 was lost.
func withSilentHolder(addresses int, change func(*diagnosis.Facts)) *diagnosis.Facts {
	s := healthy()
	s.Self, s.Raft.Leader = "lb2", "lb2"
	s.Members[0].State, s.Members[0].Eligible = view.StateUnreachable, false
	addAddresses(s, addresses)
	change(s)
	s.Complete()
	return s
}

// addAddresses adds copies of the last address until s has count addresses.
func addAddresses(s *diagnosis.Facts, count int) {
	for len(s.Addresses) < count {
		next := s.Addresses[len(s.Addresses)-1]
		next.IP = next.IP.Next()
		s.Addresses = append(s.Addresses, next)
	}
}

// failRequest lets the leader's last request for the last address fail.
func failRequest(cause string, advice remedy.Advice) func(*diagnosis.Facts) {
	return func(s *diagnosis.Facts) {
		facts := s.EditAddress(s.Addresses[len(s.Addresses)-1].IP)
		facts.Error, facts.ErrorCause.Text, facts.ErrorAdvice = "claim: "+cause, cause, advice
	}
}

func wantFirstNotice(t *testing.T, status view.Status, pattern string) {
	t.Helper()
	if text := status.Notices()[0].String(); !regexp.MustCompile("(?s)" + pattern).MatchString(text) {
		t.Errorf("want %q in:\n%s", pattern, text)
	}
}

func TestFirstFindingNamesTheObstacle(t *testing.T) {
	for name, tc := range map[string]struct {
		change  func(*diagnosis.Facts)
		pattern string
	}{
		"no report has the fault yet": {
			failRequest("the token is revoked", remedy.Advise("install one: %s", remedy.Setup)),
			"token is revoked.*at lb2 in the cloud's console.*On lb2, install one:\n +sudo buoy setup",
		},
		"rate limit": {failRequest("the API answers 429", remedy.Advice{}), "429.*at lb2 in the cloud's console"},
		"provider command": {
			func(s *diagnosis.Facts) {
				s.Members[1].Provider = "command"
				failRequest("exit status 1", remedy.Advice{})(s)
			},
			"exit status 1.*at lb2 by hand.*provider.command on lb2",
		},
		"a request hangs": {
			func(s *diagnosis.Facts) {
				s.Addresses[0].Moving = &view.Moving{To: "lb2", Since: s.Time.Add(-8 * time.Second)}
			},
			"has not arrived yet.*at lb2 in the cloud's console",
		},
		"keepalived has the address": {
			func(s *diagnosis.Facts) {
				s.Paused, s.Members[0].Provider = &fsm.Pause{}, "layer2"
				s.EditAddress(s.Addresses[0].IP).HeldByKeepalived = true
			},
			"keepalived has not moved.*disable --now keepalived.*sudo buoy resume && ",
		},
		"a witness leads": {
			func(s *diagnosis.Facts) {
				s.Addresses, s.Members[1].State, s.Members[1].Role = nil, view.StateWitness, fsm.RoleWitness
				s.Members[2].State, s.Members[2].Drain, s.Members[2].Eligible = view.StateDrained, &view.Drain{}, false
			},
			"lb3 is drained.*sudo buoy undrain lb3",
		},
	} {
		t.Run(name, func(t *testing.T) { wantFirstNotice(t, withSilentHolder(1, tc.change).Status, tc.pattern) })
	}
}

func TestOutageOfManyAddressesIsOneShortNotice(t *testing.T) {
	const many = limits.MaxFloatingIPs
	for pattern, s := range map[string]*diagnosis.Facts{
		"point 203.0.113.10 and 255 other addresses at lb2": withSilentHolder(many, failRequest("no", remedy.Advice{})),
		"point 203.0.113.10 and 255 other addresses at lb1": withLostHolder(func(s *diagnosis.Facts) {
			addAddresses(s, many)
		}),
		"does not have 203.0.113.11 or 254 other addresses": withLostHolder(func(s *diagnosis.Facts) {
			addAddresses(s, many)
			s.Members[0].Provider, s.Addresses[0].Kept = "layer2", true
		}),
	} {
		wantFirstNotice(t, s.Status, pattern)
		notices := s.Notices()
		isRed := func(n view.Notice) bool { return n.Health == view.HealthDegraded }
		if slices.ContainsFunc(notices[1:], isRed) || len(notices[0].String()) > 700 {
			t.Errorf("%d notices, and the first is:\n%s", len(notices), notices[0])
		}
	}
}

func TestAdviceOnAnOutageCostsInProportionToTheAddresses(t *testing.T) {
	const factor = 4
	countAllocations := func(addresses int) float64 {
		return testing.AllocsPerRun(3, withSilentHolder(addresses, failRequest("no", remedy.Advice{})).Diagnose)
	}
	small, large := countAllocations(limits.MaxFloatingIPs/factor), countAllocations(limits.MaxFloatingIPs)
	if large > 1.2*factor*small {
		t.Errorf("%.0f allocations, and %.0f with %d times the addresses", small, large, factor)
	}
}

func TestRemovalFromAnOlderLeaderIsNotShownInAnOutage(t *testing.T) {
	leaders := withSilentHolder(1, func(*diagnosis.Facts) {}).Status
	leaders.Problems[0] = leaders.Problems[0].AdviseRemoval()
	if shown := healthy().AdoptLeadersView(leaders); slices.ContainsFunc(shown.Problems, view.Finding.AdvisesRemoval) {
		t.Errorf("%q", texts(shown.Problems))
	}
}

func TestBlockedMoveIsNotSaidToBeUnderWay(t *testing.T) {
	s := withSilentHolder(1, func(s *diagnosis.Facts) {
		s.Addresses[0].Moving = &view.Moving{To: "lb2", Since: s.Time}
		s.EditMember("lb2").Report.ClaimFault, s.EditMember("lb3").Report.ClaimFault = "refused", "refused"
	})
	if text := s.Summarize(); regexp.MustCompile("is moving|is to move").MatchString(text) {
		t.Error(text)
	}
}
