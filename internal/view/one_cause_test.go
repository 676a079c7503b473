package view_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/fsm/placement"
	"github.com/buoy-lb/buoy/internal/view"
)

// printNotices returns what people read about s.
func printNotices(s view.Status) string { return fmt.Sprint(s.Notices()) }

func TestOneErrorOfTheCloudIsOneNotice(t *testing.T) {
	const revoked = `the API answers 401 "Unable to authenticate you" (request 4d9d-#): the token is wrong, expired or revoked`
	for name, tc := range map[string]struct {
		// In the texts, # stands for a number that differs from one request to the next.
		memberError, addressError string
		members                   []int
		want                      string
	}{
		"all members": {"self-test for 203.0.113.10: " + revoked, revoked + "; get one", []int{0, 1, 2}, "buoy cannot write to the cloud: the token is wrong"},
		"two members": {"claim 203.0.113.10: " + revoked, revoked + "; get one", []int{0, 2}, "lb1 and lb3 cannot write to the cloud: the token is wrong"},
		"each address fails the self-test": {
			"self-test for 203.0.113.10: " + revoked + " self-test for 203.0.113.11: the API answers 401 (requ…", "",
			[]int{1, 2},
			"lb2 and lb3 cannot write to the cloud: the token is wrong, expired or revoked (the API answers 401).",
		},
		"an answer with a code": {
			`the API answers 403 UnauthorizedOperation (request #): the instance's role lacks ec2:AssociateAddress`, "",
			[]int{1, 2},
			"lb2 and lb3 cannot write to the cloud: the instance's role lacks ec2:AssociateAddress (the API answers 403).",
		},
		"an answer that buoy cannot explain": {`the API answers 400 "no: never" (request #)`, "", []int{1, 2}, `cloud: the API answers 400 "no: never".`},
		"each member has its own socket":     {"read udp 10.0.0.#:500#->10.0.0.53:53: i/o timeout", "", []int{1, 2}, "lb2 and lb3 cannot write"},
		"only reads fail":                    {"", "the API answers 500 (request #)", nil, "where 203.0.113.10 and 203.0.113.11 point: the API answers 500."},
	} {
		s := healthy()
		s.Addresses = append(s.Addresses, s.Addresses[0])
		s.Addresses[1].IP = netip.MustParseAddr("203.0.113.11")
		wantEntries := len(tc.members)
		for _, i := range tc.members {
			s.Members[i].Report.ClaimFault = strings.ReplaceAll(tc.memberError, "#", fmt.Sprint(i))
		}
		for i := range s.Addresses {
			if s.Addresses[i].Error = strings.ReplaceAll(tc.addressError, "#", fmt.Sprint(7+i)); tc.addressError != "" {
				wantEntries++
			}
		}
		s.Complete()
		if got := printNotices(s); len(s.Notices()) != 1 || !strings.Contains(got, tc.want) || strings.Contains(got, "request") {
			t.Errorf("%s: people read %s\nwant one notice with %q", name, got, tc.want)
		}
		if len(s.Problems) != wantEntries || s.Problems[0].Details == "" {
			t.Errorf("%s: the JSON has %+v, want %d entries with their details", name, s.Problems, wantEntries)
		}
	}
}

func TestDifferentErrorsOfTheCloudStayApart(t *testing.T) {
	s := healthy()
	s.Members[0].Report.ClaimFault = "the API answers 401: the token is wrong, expired or revoked"
	s.Members[1].Report.ClaimFault = "the API answers 403: the token lacks a right"
	s.Members[2].Report.ClaimFault = s.Members[1].Report.ClaimFault
	s.Addresses[0].Error = "the API answers 500"
	if s.Complete(); len(s.Notices()) != 3 {
		t.Errorf("people read %s", printNotices(s))
	}
}

func TestServersThatAreDownEverywhere(t *testing.T) {
	for name, tc := range map[string]struct {
		change  func(s *view.Status)
		notices int
		want    string
	}{
		"on all": {func(*view.Status) {}, 1, "All servers of backend app are down on every balancer. A move would not help."},
		"one does not answer": {
			func(s *view.Status) { s.Members[2].State = view.StateUnreachable }, 2, "are down on every balancer that answers.",
		},
		"one has servers": {func(s *view.Status) { s.Members[2].Report.Checks = nil }, 2, "no working server behind lb1 for backend app."},
	} {
		s := healthy()
		for i := range s.Members {
			s.Members[i].Report.Checks = []fsm.Check{
				{Name: "haproxy", Known: true, Warn: true, AllServersDown: true, Cause: fsm.CauseNoBackends, Missing: []string{"app"}},
			}
		}
		s.Addresses[0].Verdict = placement.Verdict{NoServer: true}
		tc.change(&s)
		s.Complete()
		if got := printNotices(s); len(s.Notices()) != tc.notices || !strings.Contains(got, tc.want) {
			t.Errorf("%s: people read %s\nwant %d notices with %q", name, got, tc.notices, tc.want)
		}
	}
}

// TestBridgeBeforeTheFirstProbe: the holder's report says that its bridge serves, and no probe has brought the target yet.
func TestBridgeBeforeTheFirstProbe(t *testing.T) {
	s := healthy()
	holder := &s.Members[0]
	holder.State, holder.Report.Bridged = view.StateFault, true
	holder.Report.Checks = []fsm.Check{{Name: "haproxy", Known: true, Fault: true, Cause: fsm.CauseGone, Output: "gone"}}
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

// TestRequestsWithoutAnAnswerAreOneNotice uses the texts of net/http, which name the URL and the server of each request.
func TestRequestsWithoutAnAnswerAreOneNotice(t *testing.T) {
	const noConnection = "self-test for 203.0.113.10: no connection to the API (check route, DNS, proxy and clock): "
	for name, tc := range map[string]struct{ memberError, addressError, want string }{
		"the API hangs": {
			addressError: `claim 203.0.113.1#: look up the holder: Get "https://api.example/v2/reserved_ips/203.0.113.1#": context deadline exceeded`,
			want:         "where 203.0.113.10 and 203.0.113.11 point: no answer in time.",
		},
		"the API closes the connection": {addressError: `Post "https://api.example/v1/floating_ips/#/actions/assign": EOF`, want: "point: EOF."},
		"each member tries another server": {
			memberError: noConnection + "dial tcp 198.51.100.#:443: connect: connection refused",
			want:        "lb2 and lb3 cannot write to the cloud: no connection to the API (check route, DNS, proxy and clock): connect: connection refused.",
		},
		"the self-test of each address times out": {
			memberError: noConnection + "context deadline exceeded " + noConnection + "context deadline exceeded",
			want:        "proxy and clock): no answer in time.",
		},
	} {
		s := healthy()
		s.Addresses = append(s.Addresses, s.Addresses[0])
		s.Addresses[1].IP = netip.MustParseAddr("203.0.113.11")
		for i := range 2 {
			s.Members[i+1].Report.ClaimFault = strings.ReplaceAll(tc.memberError, "#", fmt.Sprint(i))
			s.Addresses[i].Error = strings.ReplaceAll(tc.addressError, "#", fmt.Sprint(i))
		}
		if s.Complete(); len(s.Notices()) != 1 || !strings.Contains(printNotices(s), tc.want) {
			t.Errorf("%s: people read %s\nwant one notice with %q", name, printNotices(s), tc.want)
		}
	}
}

// TestReleasedElasticIPIsOneNotice: EC2's refusal names the allocation, and not the address.
func TestReleasedElasticIPIsOneNotice(t *testing.T) {
	s := healthy()
	s.Addresses[0].State = view.AddressLost
	s.Addresses[0].Error = `the API answers 400 InvalidAllocationID.NotFound "The allocation ID 'eipalloc-1' does not exist" (request 7): ` +
		"the Elastic IP is gone: it was released, or belongs to another region or account"
	if s.Complete(); len(s.Notices()) != 1 || len(s.Problems) != 2 {
		t.Errorf("people read %s, and the JSON has %d entries", printNotices(s), len(s.Problems))
	}
}
