package diagnosis_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/diagnosis"
	"github.com/buoy-lb/buoy/internal/view"
)

// printNotices returns what people read about s.
func printNotices(s *diagnosis.Facts) string { return fmt.Sprint(s.Notices()) }

// sendAsJSON returns what another process gets of s.
func sendAsJSON(t *testing.T, s *diagnosis.Facts) (got view.Status) {
	t.Helper()
	encoded, err := json.Marshal(s)
	if err := errors.Join(err, json.Unmarshal(encoded, &got)); err != nil {
		t.Fatal(err)
	}
	return got
}

// failWrites makes member report that it cannot write. Like a real error, the whole text differs from member to member.
func failWrites(s *diagnosis.Facts, member string, cause view.ErrorCause) {
	report := &s.EditMember(member).Report
	report.ClaimFault, report.ClaimRemedy = "request of "+member+"; get a token", "get a token"
	report.ClaimCause, report.ClaimCauseKey = cause.Text, string(cause.Key)
}

func TestErrorsOfTheCloudMergeByTheirKeys(t *testing.T) {
	revoked, reworded := view.ErrorCause{Key: "401", Text: "revoked"}, view.ErrorCause{Key: "401", Text: "expired"}
	timeout, missing := view.ErrorCause{Key: "timeout", Text: "late"}, view.ErrorCause{Key: view.CauseNoAddress(healthy().Addresses[0].IP), Text: "gone"}
	down, noCarrier := view.ErrorCause{Key: view.CauseOtherError, Text: "down"}, view.ErrorCause{Key: view.CauseOtherError, Text: "no carrier"}
	for name, tc := range map[string]struct {
		members   [3]view.ErrorCause
		addresses [2]view.ErrorCause
		notices   int
		want      string
	}{
		"all members":          {[3]view.ErrorCause{revoked, revoked, reworded}, [2]view.ErrorCause{reworded, revoked}, 1, "buoy cannot write to the cloud: revoked."},
		"two members":          {[3]view.ErrorCause{revoked, {}, reworded}, [2]view.ErrorCause{revoked}, 1, "lb1 and lb3 cannot write to the cloud: revoked.\nOn lb1 and lb3, get a token."},
		"only reads fail":      {[3]view.ErrorCause{}, [2]view.ErrorCause{timeout, timeout}, 1, "where 203.0.113.10 and 203.0.113.11 point: late."},
		"different keys":       {[3]view.ErrorCause{{}, revoked, down}, [2]view.ErrorCause{timeout}, 3, "where 203.0.113.10 points: late."},
		"equal other errors":   {[3]view.ErrorCause{{}, down, down}, [2]view.ErrorCause{down}, 1, "lb2 and lb3 cannot write to the cloud: down."},
		"unequal other errors": {[3]view.ErrorCause{{}, down, noCarrier}, [2]view.ErrorCause{}, 2, "lb3 cannot write to the cloud: no carrier."},
		"a deleted address":    {[3]view.ErrorCause{{}, missing, missing}, [2]view.ErrorCause{missing}, 1, "203.0.113.10 does not exist"},
	} {
		s := healthy()
		s.Addresses = append(s.Addresses, s.Addresses[0])
		s.Addresses[1].IP = netip.MustParseAddr("203.0.113.11")
		wantEntries := 0
		for i, cause := range tc.members {
			if cause.Key != "" {
				failWrites(s, s.Members[i].ID, cause)
				wantEntries++
			}
		}
		for i, cause := range tc.addresses {
			if cause.Key != "" {
				facts := s.EditAddress(s.Addresses[i].IP)
				facts.Error, facts.ErrorCause = fmt.Sprint("request ", i), cause
				wantEntries++
			}
			if cause == missing {
				s.Addresses[i].State = view.AddressLost
				wantEntries++
			}
		}
		s.Complete()
		sent := sendAsJSON(t, s)
		got := fmt.Sprint(sent.Notices())
		if len(sent.Notices()) != tc.notices || !strings.Contains(got, tc.want) || strings.Contains(got, "request") {
			t.Errorf("%s: people read %s\nwant %d notices with %q", name, got, tc.notices, tc.want)
		}
		if len(sent.Problems) != wantEntries || sent.Problems[wantEntries-1].Details == "" {
			t.Errorf("%s: the JSON has %+v, want %d entries with their details", name, sent.Problems, wantEntries)
		}
	}
}

func TestErrorWithoutACauseIsShownAsItIs(t *testing.T) {
	s := healthy()
	failWrites(s, "lb2", view.ErrorCause{})
	if s.Complete(); printNotices(s) != "[lb2 cannot write to the cloud: request of lb2.\nOn lb2, get a token.]" {
		t.Errorf("people read %s", printNotices(s))
	}
}

func TestServersThatAreDownEverywhere(t *testing.T) {
	for name, tc := range map[string]struct {
		change  func(s *diagnosis.Facts)
		notices int
		want    string
	}{
		"on all": {func(*diagnosis.Facts) {}, 1, "All servers of backend app are down on every balancer. A move would not help."},
		"one does not answer": {
			func(s *diagnosis.Facts) { s.Members[2].State = view.StateUnreachable }, 2, "are down on every balancer that answers.",
		},
		"one has servers": {
			func(s *diagnosis.Facts) { s.EditMember("lb3").Report.Checks = nil }, 2,
			"no working server behind lb1 for backend app.",
		},
	} {
		s := healthy()
		for i := range s.Members {
			s.EditMember(s.Members[i].ID).Report.Checks = []fsm.Check{
				{Name: "haproxy", Known: true, Warn: true, AllServersDown: true, Cause: fsm.CauseNoBackends, Missing: []string{"app"}},
			}
		}
		s.EditAddress(s.Addresses[0].IP).Verdict = placement.Verdict{NoServer: true}
		tc.change(s)
		s.Complete()
		if got := printNotices(s); len(s.Notices()) != tc.notices || !strings.Contains(got, tc.want) {
			t.Errorf("%s: people read %s\nwant %d notices with %q", name, got, tc.notices, tc.want)
		}
	}
}

// TestBridgeBeforeTheFirstProbe: the holder's report says that its bridge serves, and no probe has brought the target yet.
func TestBridgeBeforeTheFirstProbe(t *testing.T) {
	s := healthy()
	report := &s.EditMember("lb1").Report
	s.Members[0].State, report.Bridged = view.StateFault, true
	report.Checks = []fsm.Check{{Name: "haproxy", Known: true, Fault: true, Cause: fsm.CauseGone, Output: "gone"}}
	if s.Complete(); s.Health != view.HealthWarning || s.Verdict() != "Clients are served by the bridge" {
		t.Errorf("%s: %s", s.Health, s.Summarize())
	}
}

func TestHeadlineOfSpreadAddresses(t *testing.T) {
	s := healthy()
	for i, want := range []string{"203.0.113.10 is on lb1, 203.0.113.11 on lb2", "", "", "5 addresses are on lb1 and lb2"} {
		next := s.Addresses[0]
		next.IP, next.Holder = s.Addresses[i].IP.Next(), "lb2"
		if s.Addresses = append(s.Addresses, next); want != "" && s.Headline() != want {
			t.Errorf("%q, want %q", s.Headline(), want)
		}
	}
}

func TestRefusedTokenIsShownOnce(t *testing.T) {
	s := healthy()
	for i := range s.Members {
		report := &s.EditMember(s.Members[i].ID).Report
		report.ClaimFault, report.ClaimRemedy = "401; write a token", "write a token"
	}
	address := s.EditAddress(s.Addresses[0].IP)
	address.Error, address.ErrorCause = "401", view.ErrorCause{Key: view.CauseOtherError, Text: "401"}
	s.Complete()
	shown := s.ShownProblems()
	if len(s.Problems) < 3 || len(shown) != 1 || shown[0].Remedy != "on each balancer, write a token" {
		t.Errorf("people see %q of %q", texts(shown), texts(s.Problems))
	}
}
