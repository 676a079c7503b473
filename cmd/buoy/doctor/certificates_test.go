package doctor

import (
	"errors"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/hostcheck"
	"github.com/buoy-lb/buoy/internal/view"
)

// TestUnfinishedScanOfCertificates: the doctor says how far it has come, and does not hide what the daemon has found.
func TestUnfinishedScanOfCertificates(t *testing.T) {
	const (
		progress = "warning only 70 of 200 names were checked in time; the daemon goes on until it has checked all | " +
			"to make the check quick, let HAProxy list its certificates: write `level operator` instead of " +
			"`level user` in the line `stats socket /run/buoy.sock`"
		quoted = "problem the certificate of z.example.com has expired"
	)
	unfinished := hostcheck.Certificates{IsUnfinished: true, Checked: 70, Names: 200}
	listed, due := unfinished, unfinished
	listed.IsListed, due.Fault = true, errors.New("one expires soon")
	for name, test := range map[string]struct {
		inspected hostcheck.Certificates
		expiredOn string // the member whose daemon has found an expired certificate
		want      []string
	}{
		"nothing found":             {unfinished, "", []string{progress}},
		"found by the daemon":       {unfinished, "lb1", []string{quoted, progress}},
		"found on another member":   {unfinished, "lb2", []string{progress}},
		"beside a lesser fault":     {due, "lb1", []string{"warning one expires soon", quoted, progress}},
		"a finished scan is newer":  {hostcheck.Certificates{Checked: 200, Names: 200}, "lb1", nil},
		"the socket lists them now": {listed, "", []string{"skipped only 70 of 200 names"}},
	} {
		t.Run(name, func(t *testing.T) {
			expired := view.NewFinding(view.Certificate, "the certificate of z.example.com has expired")
			expired.Member, expired.Cause = test.expiredOn, view.CauseExpired
			checks := []config.Check{{HAProxy: &config.HAProxyCheck{Socket: "/run/buoy.sock"}}}
			d := &doctor{Config: &config.Config{Checks: checks}}
			d.status = func() (view.Status, error) {
				return view.Status{Self: "lb1", Problems: []view.Finding{expired}}, nil
			}
			found := d.describeCertificates(test.inspected)
			if len(found) != len(test.want) {
				t.Fatalf("found %+v, want %q", found, test.want)
			}
			for i, f := range found {
				if line := string(f.State) + " " + f.Found + " | " + f.Remedy; !strings.HasPrefix(line, test.want[i]) {
					t.Errorf("found %q\nwant  %q", line, test.want[i])
				}
			}
		})
	}
}
