package diagnosis_test

import (
	"strings"
	"testing"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/view"
	"github.com/buoy-lb/buoy/internal/view/viewtest"
)

// TestExpiredCertificateOfTheHolder: the holder's warning turns red, and each member's certificate is one problem.
func TestExpiredCertificateOfTheHolder(t *testing.T) {
	s := viewtest.Faults(time.Now(), "digitalocean")["expired"]
	if s.Health != view.HealthDegraded || !strings.HasPrefix(s.Verdict(), "Clients may not be served") || len(s.Problems) != 2 {
		t.Fatalf("%s, %s: %+v", s.Health, s.Verdict(), s.Problems)
	}
	for _, want := range []string{"the certificate of www.example.com", "CDN", "lb2 could serve", "Renew it", "buoy transfer lb2"} {
		if f := s.Problems[0]; f.Code != view.Certificate || f.Member != "lb1" || !strings.Contains(f.Text, want) {
			t.Errorf("want %q about lb1: %+v", want, f)
		}
	}
	if f := s.Problems[1]; f.Code != view.Certificate || f.Member != "lb3" || f.Health != view.HealthWarning {
		t.Errorf("want a warning about the certificate of lb3: %+v", f)
	}
	if s.IsSettled() {
		t.Error("the status is settled, although a move would help")
	}

	s.Addresses[0].ServedBy = ""
	if !s.IsSettled() || s.CountUnsettled() != 1 {
		t.Error("if no move would help, scripts need not wait, but the metrics must count the problem")
	}

	// The expired certificate belongs to another site.
	s.EditMember("lb1").Report.Service.Certificate = fsm.CertificateValid
	if s.Diagnose(); s.Health != view.HealthWarning || s.Verdict() != "Clients seem to be served by lb1" {
		t.Errorf("next to a valid certificate: %s, %s", s.Health, s.Verdict())
	}
	if outages := s.ListOutageProblems(); len(outages) > 0 || !s.JudgeClients().Outcome.IsGood() {
		t.Errorf("next to a valid certificate, the verdict causes an alert: %+v", outages)
	}

	for i, f := range s.Findings {
		if f.Member == "lb1" {
			s.Findings[i].Cause = "" // It only expires soon, and that of the standby lb3 is still expired.
		}
	}
	if s.Diagnose(); s.Verdict() != "Clients are served by lb1" {
		t.Errorf("with an expired certificate only on a standby: %s", s.Verdict())
	}
}
