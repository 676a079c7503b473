package hostcheck

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/fsm"
)

// singleInspectionTime is how long InspectCertificates begins new handshakes. The doctor allows a little more.
const singleInspectionTime = 6 * time.Second

// CertificateScan checks the certificates that HAProxy lists, and those that clients get from this machine's port 443.
//
// One handshake for each name may take minutes, so the scan consists of short inspections. It goes round the sorted
// names, and each inspection continues where the last one stopped. A lap is finished when each name has been checked
// since the last change, such as a reload. A change therefore moves the end of the lap, and never the position.
//
// The zero value is ready for use. It is not safe for concurrent use.
type CertificateScan struct {
	// What the last inspection has planned and found.
	config      *config.Config
	processes   []int
	sites       []site
	isListSlow  bool
	inspections int
	last        Certificates

	loads     int                              // how often HAProxy or buoy has been reloaded
	lap       int                              // the number of the current lap
	endpoints map[netip.Addr]*endpointProgress // by tlsEndpoint.listener
	faults    map[faultKey]*certificateFault   // they outlast laps and reloads
	unreached error                            // about an expired certificate that HAProxy lists

	// The latest and the earliest end of the valid certificates that this lap has seen.
	validUntil, nextExpiry time.Time
	hasSeenExpired         bool // a handshake of this lap has shown an expired certificate
}

// endpointProgress says how far the scan has come at one endpoint.
type endpointProgress struct {
	next site // the scan continues here, or after it if the name has gone
	left int  // how many sites the lap still has to check
	// answered is the last site for which this endpoint has answered a handshake since the last reload, or nil.
	answered *site
}

// InspectCertificates runs the first inspection of a new scan. For named, see [CertificateScan.Inspect].
func InspectCertificates(ctx context.Context, c *config.Config, named map[string]string) Certificates {
	return new(CertificateScan).Inspect(ctx, c, named, singleInspectionTime)
}

// Inspect continues the scan for about the given duration, or begins the next lap if the last one is finished. It
// returns all that is known so far. named is what [FindSiteNames] has returned to root, or nil.
func (s *CertificateScan) Inspect(
	ctx context.Context, c *config.Config, named map[string]string, duration time.Duration,
) Certificates {
	// A slow list is tried once in a lap, because it takes longer than the handshakes of an inspection.
	plan := planScan(ctx, c, named, s.isListSlow && !s.isLapFinished())
	s.isListSlow = plan.isListSlow
	return s.runPlan(ctx, plan, duration)
}

// runPlan makes the handshakes of one inspection. Known faults come first, so that a renewal shows at once. They have
// time of their own, so that neither they nor the other sites can keep each other waiting.
func (s *CertificateScan) runPlan(ctx context.Context, plan *scanPlan, duration time.Duration) Certificates {
	s.adoptPlan(plan)
	s.recheckFaults(ctx, plan, time.Now().Add(duration/2))
	until := time.Now().Add(duration)
	for i := range plan.endpoints { // The endpoints take turns to be first, in case one of them hangs.
		s.advance(ctx, plan, plan.endpoints[(s.inspections+i)%len(plan.endpoints)], until)
	}
	s.inspections++
	s.last = s.summarize(ctx, plan)
	return s.last
}

// adoptPlan compares the plan with the last one, and begins a new lap if earlier handshakes may be out of date.
func (s *CertificateScan) adoptPlan(plan *scanPlan) {
	if !plan.isComplete && plan.config == s.config && len(s.sites) > len(plan.sites) {
		plan.sites = s.sites // A lap through fewer names would lose the position.
	}
	isNewProcess := len(plan.processes) > 0 && !slices.Equal(plan.processes, s.processes)
	if isNewProcess {
		s.processes, s.last.ValidUntil = plan.processes, time.Time{}
	}
	isReloaded := isNewProcess || plan.config != s.config
	if isReloaded {
		s.loads++
	}
	hasOneExpired := !s.nextExpiry.IsZero() && time.Now().After(s.nextExpiry)
	isNewLap := isReloaded || hasOneExpired || s.isLapFinished() || !slices.Equal(plan.sites, s.sites) ||
		s.hasLostEndpoint(plan)
	if isNewLap {
		s.lap++
		s.validUntil, s.nextExpiry, s.hasSeenExpired = time.Time{}, time.Time{}, false
	}
	s.config, s.sites = plan.config, plan.sites

	former := s.endpoints
	s.endpoints = map[netip.Addr]*endpointProgress{}
	for _, at := range plan.endpoints {
		progress, isKnown := former[at.listener]
		if !isKnown {
			progress = new(endpointProgress)
		}
		if isNewLap || !isKnown {
			progress.left = len(plan.sites)
		}
		if isReloaded {
			progress.answered = nil
		}
		s.endpoints[at.listener] = progress
	}
}

// hasLostEndpoint reports whether the plan lacks an endpoint of the last one.
func (s *CertificateScan) hasLostEndpoint(plan *scanPlan) bool {
	kept := 0
	for _, at := range plan.endpoints {
		if s.endpoints[at.listener] != nil {
			kept++
		}
	}
	return kept < len(s.endpoints)
}

// isLapFinished reports whether each site and each fault has had its handshake in this lap.
func (s *CertificateScan) isLapFinished() bool {
	isWaiting := func(fault *certificateFault) bool { return fault.triedInLap < s.lap }
	return s.countLeft() == 0 && !slices.ContainsFunc(slices.Collect(maps.Values(s.faults)), isWaiting)
}

// countLeft returns how many sites the lap still has to check, summed over the endpoints.
func (s *CertificateScan) countLeft() (left int) {
	for _, progress := range s.endpoints {
		left += progress.left
	}
	return left
}

// advance checks the next sites at one endpoint, until the lap is finished there, the time is over, or the endpoint
// stops answering.
func (s *CertificateScan) advance(ctx context.Context, plan *scanPlan, at tlsEndpoint, until time.Time) {
	progress := s.endpoints[at.listener]
	i, _ := slices.BinarySearchFunc(plan.sites, progress.next, compareSites)
	needsSpare := sync.OnceValue(func() bool { return plan.lastExpired != nil || s.countExpired() > 0 })
	for ; progress.left > 0 && time.Now().Before(until); i++ {
		next := plan.sites[i%len(plan.sites)]
		fault := s.faults[faultKey{at.listener, next.name}]
		switch {
		case next.isSpare && (!s.validUntil.IsZero() || !needsSpare()):
			// This spares HAProxy a connection, which it would log.
		case !next.isSpare && fault != nil && fault.triedInLap == s.lap:
			// recheckFaults has seen to it.
		default:
			err := s.checkSite(ctx, plan, at, next)
			if errors.Is(err, errInterrupted) {
				return
			}
			if errors.Is(err, syscall.ECONNREFUSED) { // Nothing listens, which the health checks report.
				progress.left = 0
				return
			}
		}
		progress.left--
		progress.next = plan.sites[(i+1)%len(plan.sites)]
	}
}

// errInterrupted means that an endpoint has hung or stopped answering, so that the handshake must be repeated.
var errInterrupted = errors.New("the endpoint does not answer")

// checkSite records the certificate that clients of a site get. It returns an error if the handshake has shown nothing.
func (s *CertificateScan) checkSite(ctx context.Context, plan *scanPlan, at tlsEndpoint, target site) error {
	leaf, err := s.fetchPatiently(ctx, plan, at, target)
	if !isAnswer(err) {
		return err
	}
	isServed := leaf != nil && (target.name == "" || leaf.VerifyHostname(serverNameFor(target.name)) == nil)
	// For a wildcard, buoy has to guess a name, and an SNI filter in a crt-list may admit only other names. That is
	// unlikely if the guessed name gets another certificate that covers it, such as the old one next to its renewal.
	mayServeOtherNames := !isServed && target.isSpare && strings.HasPrefix(target.name, "*.")
	if listed := plan.listed[target.file]; listed != nil && mayServeOtherNames {
		s.noteValid(listed)
	}
	if planned, ok := plan.findSite(target.name); ok {
		target = planned // A health check may name a spare site too.
	}
	if !isServed && target.file != "" { // A name from a file is only a guess, so it need not have a certificate.
		delete(s.faults, faultKey{at.listener, target.name})
		return nil
	}
	switch {
	case leaf == nil:
	case hasExpired(leaf):
		s.hasSeenExpired = true
	default:
		s.noteValid(leaf)
	}
	s.recordFault(plan, at, target, leaf)
	return nil
}

// fetchPatiently fetches the certificate of a site. If that fails, a handshake for a site that has worked shows whether
// the endpoint fails for all names, as while HAProxy restarts or limits the rate of connections. The error is then
// errInterrupted. It is another one if only this name fails, or if the endpoint has never answered, as when it expects
// the PROXY protocol.
func (s *CertificateScan) fetchPatiently(
	ctx context.Context, plan *scanPlan, at tlsEndpoint, target site,
) (*x509.Certificate, error) {
	progress := s.endpoints[at.listener]
	leaf, err := plan.fetch(ctx, at, target.name)
	if !isAnswer(err) && !isTimeout(err) && progress.answered != nil {
		if _, err := plan.fetch(ctx, at, progress.answered.name); !isAnswer(err) {
			return nil, errInterrupted
		}
		leaf, err = plan.fetch(ctx, at, target.name)
	}
	switch {
	case isAnswer(err):
		progress.answered = &target
	case isTimeout(err), progress.answered != nil && errors.Is(err, syscall.ECONNREFUSED):
		return nil, errInterrupted
	}
	return leaf, err
}

// isTimeout reports whether a handshake or a query has ended because of its context or its deadline.
func isTimeout(err error) bool {
	return errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, os.ErrDeadlineExceeded)
}

func (s *CertificateScan) noteValid(leaf *x509.Certificate) {
	if leaf.NotAfter.After(s.validUntil) {
		s.validUntil = leaf.NotAfter
	}
	s.nextExpiry = fsm.Earliest(s.nextExpiry, leaf.NotAfter)
}
