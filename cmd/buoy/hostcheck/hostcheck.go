// Package hostcheck checks what goes wrong with a machine over time, while its load balancer may still pass its health
// checks: a full disk, a wrong clock, no DNS, a certificate that expires, or an installation that no longer matches
// buoy.yaml and the members. No check needs root. The doctor runs the checks once, and the daemon repeats them.
package hostcheck

import (
	"context"
	"errors"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/view"
)

// Check is one host check. Run returns nil if it finds no fault or cannot tell. Each error of Run has a remedy.
type Check struct {
	Code view.Code
	Run  func(ctx context.Context, c *config.Config) error
}

// Interval is the time between two runs of a Check in the daemon.
const Interval = 5 * time.Minute

// Checks returns the checks for what changes slowly, apart from [CertificateScan]. Which checks there are depends
// only on the provider of c.
func Checks(c *config.Config) []Check {
	checks := []Check{{view.Disk, checkDisk}}
	if c.Provider.Cloud != nil {
		checks = append(checks, Check{view.DNS, checkAPIResolves}, Check{view.Clock, checkClock})
	}
	return checks
}

// Findings runs the check for the machine that c configures, and returns its error, if any, as a warning.
func (check Check) Findings(ctx context.Context, c *config.Config) []view.Finding {
	err := check.Run(ctx, c)
	if err == nil {
		return nil
	}
	fact, advice := remedy.SplitAdvice(err)
	finding := view.NewSharedFinding(check.Code, c.Node.ID, view.Subject).WithOutput(fact).WithAdvice(advice)
	if errors.Is(err, ErrExpired) {
		finding = finding.Because(view.CauseExpired)
	}
	return []view.Finding{finding}
}

// detailedError has a specific text for users, and wraps a general error that callers test for with errors.Is.
type detailedError struct {
	kind error
	text string
}

func (e detailedError) Error() string { return e.text }

func (e detailedError) Unwrap() error { return e.kind }

func checkDisk(_ context.Context, c *config.Config) error {
	_, err := CheckDiskSpace(c.Node.DataDir)
	return err
}

func checkAPIResolves(ctx context.Context, c *config.Config) error {
	apiURL, err := wiring.FindAPIURL(ctx, c.Provider)
	if err != nil {
		return nil //nolint:nilerr // If the metadata service fails, the daemon's own requests report that.
	}
	return checkDNS(ctx, apiURL)
}

func checkClock(ctx context.Context, c *config.Config) error {
	_, err := MeasureClockOffset(ctx, c.Provider)
	if !errors.Is(err, ErrWrongClock) {
		return nil // If the API does not answer, the daemon's own requests report that.
	}
	return err
}
