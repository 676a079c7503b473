package hostcheck

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
	"github.com/buoy-lb/buoy/internal/remedy"
)

// retiredAfter is how long after its certificate has expired a site counts as retired. A retired site is not reported
// as long as another certificate is valid.
const retiredAfter = 30 * 24 * time.Hour

// faultKey names a site at an endpoint.
type faultKey struct {
	listener netip.Addr
	name     string
}

// certificateFault is a certificate that a handshake has shown to be due for renewal, or the lack of a certificate for
// a site that a health check names. It does not hold the certificate, because there may be thousands of faults.
type certificateFault struct {
	at   tlsEndpoint
	site site
	err  error

	digest   [sha256.Size]byte // of the certificate
	notAfter time.Time
	title    string // the certificate's file and first name

	seenAt     time.Time
	seenInLoad int // CertificateScan.loads at that time
	triedInLap int // the last lap that has tried a handshake, with or without an answer
}

// isRetired reports whether the certificate has expired long ago, and no health check names its site.
func (f *certificateFault) isRetired() bool {
	isInHealthCheck := f.site.name != "" && f.site.file == ""
	return !isInHealthCheck && time.Since(f.notAfter) > retiredAfter
}

// mayLast reports whether the fault is unchanged, or the endpoint does not tell. It makes a single connection.
func (f *certificateFault) mayLast(ctx context.Context) bool {
	leaf, err := fetchCertificate(ctx, f.at, f.site.name)
	return !isAnswer(err) || digestOf(leaf) == f.digest
}

// digestOf identifies a certificate. It returns zeros for nil.
func digestOf(leaf *x509.Certificate) (digest [sha256.Size]byte) {
	if leaf == nil {
		return digest
	}
	return sha256.Sum256(leaf.Raw)
}

// recordFault replaces the fault of a site with what a handshake has shown. leaf is nil if the name was refused.
func (s *CertificateScan) recordFault(plan *scanPlan, at tlsEndpoint, target site, leaf *x509.Certificate) {
	key := faultKey{at.listener, target.name}
	fault := &certificateFault{at: at, site: target, seenAt: time.Now(), seenInLoad: s.loads, triedInLap: s.lap}
	switch {
	case leaf == nil && target.name != "":
		const format = "port %d refuses clients of %s: it has no certificate with this name"
		fault.err = remedy.Add(fmt.Errorf(format, at.Port(), oneline.Of(target.name)),
			`add one to haproxy.cfg, and reload: %s`, reloadHAProxy)
	case leaf == nil || !isDueForRenewal(leaf, time.Now()):
		delete(s.faults, key)
		return
	default:
		name, file := target.name, oneline.Of(plan.findFile(leaf, target.file))
		if name == "" {
			name = leaf.DNSNames[0] + " (for clients that name no site)"
		} else if leaf.VerifyHostname(serverNameFor(name)) != nil {
			name = leaf.DNSNames[0]
		}
		fault.err = checkExpiry(leaf, name, at.Port(), time.Now())
		if target.file != "" {
			fault.err = fmt.Errorf("%s: %w", file, fault.err)
		}
		fault.digest, fault.notAfter = digestOf(leaf), leaf.NotAfter
		fault.title = strings.TrimSpace(fmt.Sprintf("%s (%s)", file, oneline.Of(leaf.DNSNames[0])))
	}
	if s.faults == nil {
		s.faults = map[faultKey]*certificateFault{}
	}
	s.faults[key] = fault
}

// recheckFaults tries a handshake for each fault that has had none in this lap, beginning with those that have waited
// longest. A fault that gets no answer stays, unless its site is known to be gone or its endpoint is replaced.
func (s *CertificateScan) recheckFaults(ctx context.Context, plan *scanPlan, until time.Time) {
	endpoints := map[netip.Addr]tlsEndpoint{}
	for _, at := range plan.endpoints {
		endpoints[at.listener] = at
	}
	faults, isInterrupted := s.sortFaults(), map[netip.Addr]bool{}
	slices.SortStableFunc(faults, func(a, b *certificateFault) int { return cmp.Compare(a.triedInLap, b.triedInLap) })
	for _, fault := range faults {
		if fault.triedInLap == s.lap || !time.Now().Before(until) {
			return
		}
		key := faultKey{fault.at.listener, fault.site.name}
		if isInterrupted[key.listener] {
			continue
		}
		target, isPlanned := plan.findSite(key.name)
		if !isPlanned && fault.site.file == "" && plan.isComplete { // No health check names the site any more.
			delete(s.faults, key)
			continue
		}
		// An endpoint is missing if its floating IP has moved away, or if HAProxy passes its TLS on.
		at, isOpen := endpoints[key.listener]
		if !isOpen && plan.isComplete && len(endpoints) > 0 { // The others take its place, and decide about the site.
			isAnswered, mustRepeat := s.checkEverywhere(ctx, plan, cmp.Or(target, fault.site))
			isInterrupted[key.listener] = mustRepeat
			if mustRepeat {
				continue
			}
			// If none answers, the fault keeps the address from returning. That would be wrong if HAProxy lists
			// only valid certificates, if this machine has shown a valid one too, or if the scan has only got as far as
			// retired sites.
			isRenewed := len(plan.listed) > 0 && plan.lastExpired == nil
			isHarmless := s.last.State == fsm.CertificateValid ||
				(s.last.State == fsm.CertificateUnchecked && fault.isRetired())
			if isAnswered || isRenewed || isHarmless {
				delete(s.faults, key)
				continue
			}
		}
		if isOpen {
			err := s.checkSite(ctx, plan, at, cmp.Or(target, fault.site))
			isInterrupted[key.listener] = errors.Is(err, errInterrupted)
			if err == nil || isInterrupted[key.listener] {
				continue
			}
			isOpen = !errors.Is(err, syscall.ECONNREFUSED)
		}
		fault.triedInLap = s.lap
		isReloaded := plan.isComplete && fault.seenInLoad < s.loads
		isGone := (isReloaded && !isOpen) || (!isPlanned && (isReloaded || len(plan.listed) > 0))
		if isGone || time.Since(fault.seenAt) > retiredAfter {
			delete(s.faults, key)
		}
	}
}

// checkEverywhere checks a site at each endpoint. It reports whether any has answered, and whether a handshake
// must be repeated.
func (s *CertificateScan) checkEverywhere(
	ctx context.Context, plan *scanPlan, target site,
) (isAnswered, mustRepeat bool) {
	for _, at := range plan.endpoints {
		err := s.checkSite(ctx, plan, at, target)
		if errors.Is(err, errInterrupted) {
			return isAnswered, true
		}
		isAnswered = isAnswered || err == nil
	}
	return isAnswered, false
}

// sortFaults returns the faults in the order of their sites, and then of their endpoints.
func (s *CertificateScan) sortFaults() []*certificateFault {
	return slices.SortedFunc(maps.Values(s.faults), func(a, b *certificateFault) int {
		return cmp.Or(cmp.Compare(a.site.name, b.site.name), a.at.listener.Compare(b.at.listener))
	})
}

// countExpired returns how many different expired certificates the faults have.
func (s *CertificateScan) countExpired() int {
	digests := map[[sha256.Size]byte]bool{}
	for _, fault := range s.faults {
		if errors.Is(fault.err, ErrExpired) {
			digests[fault.digest] = true
		}
	}
	return len(digests)
}
