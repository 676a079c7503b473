package hostcheck

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/fsm"
	"github.com/buoy-lb/buoy/internal/oneline"
)

// retiredAfter is how long after its certificate has expired a site counts as retired. A retired site is not reported as long as
// another certificate is valid.
const retiredAfter = 30 * 24 * time.Hour

// Certificates describes the certificates that clients get from this machine.
type Certificates struct {
	// State says whether any of them is valid. It is "" if no certificate was seen.
	State fsm.CertificateState
	// Expired is how many different ones have expired.
	Expired int
	// Retired names the file and the site of each one that expired more than retiredAfter ago.
	Retired []string
	// ValidUntil is a time until which at least one of them stays valid. It is zero if none is known to be valid.
	ValidUntil time.Time
	// NextExpiry is when the first of the valid ones expires. It is zero if none is known to be valid.
	NextExpiry time.Time
	// Fault is not nil if a certificate has expired, or will expire soon.
	Fault error
	// Recheck reports whether the Fault is unchanged, with a single connection. It is nil if no connection has shown a Fault.
	Recheck func(context.Context) bool
}

// InspectCertificates looks at the certificates that HAProxy lists, and at those that clients get from this machine's port
// 443. named is what [FindSiteNames] has returned to root, or nil.
func InspectCertificates(ctx context.Context, c *config.Config, named map[string]string) Certificates {
	names, shown := collectServerNames(ctx, c, named)
	scan := certificateScan{shown: shown, expired: map[string]bool{}}
	for _, at := range findTLSEndpoints(ctx, c) {
		for _, site := range slices.Sorted(maps.Keys(names)) {
			scan.inspectSite(ctx, at, site, names[site])
		}
		scan.findValidListed(ctx, c, at)
	}

	result := scan.result
	result.Expired = len(scan.expired)
	isValid := func(leaf *x509.Certificate) bool { return !hasExpired(leaf) }
	hasNoOthers := func(haproxy *haproxycfg.Running) bool { return haproxy.CountCertificates() == len(scan.expired) }
	switch {
	case !result.ValidUntil.IsZero():
		result.State = fsm.CertificateValid
		return result
	case ctx.Err() != nil:
		result.State = fsm.CertificateUnchecked
	case len(scan.expired) == 0 && scan.unreached == nil:
		// This machine has no certificate that buoy can see.
	case len(scan.expired) == 0 && scan.listsAny(isValid):
		result.State = fsm.CertificateDoubtful // Without a connection, nothing shows which of the listed certificates clients get.
	case len(shown) > 0, slices.ContainsFunc(FindCheckedHAProxies(ctx, c), hasNoOthers):
		result.State = fsm.CertificateExpired
	default: // The expired certificates may belong to retired sites, next to sites whose names buoy does not know.
		result.State = fsm.CertificateDoubtful
	}
	if result.Fault == nil {
		result.Fault, result.Recheck = cmp.Or(scan.retired, scan.unreached), scan.recheckRetired
	}
	return result
}

// certificateScan is the state of one call of InspectCertificates.
type certificateScan struct {
	shown   map[string]*x509.Certificate // the certificates that HAProxy lists, by file
	expired map[string]bool              // the expired certificates that connections have shown, in DER
	result  Certificates

	retired        error // about a retired site
	recheckRetired func(context.Context) bool
	unreached      error // about a listed certificate that no connection has shown
}

// inspectSite records the certificate that clients of site get. file is where the name was found, or "" if it comes from a health
// check.
func (s *certificateScan) inspectSite(ctx context.Context, at tlsEndpoint, site, file string) {
	leaf, err := checkSiteCertificate(ctx, at, site, file == "")
	if errors.Is(err, ErrExpired) {
		s.expired[string(leaf.Raw)] = true
	} else if leaf != nil {
		s.noteValid(leaf)
	}
	if err == nil {
		return
	}
	if file != "" {
		err = fmt.Errorf("%s: %w", oneline.Of(s.findFile(leaf, file)), err)
	}
	recheck := func(ctx context.Context) bool {
		again, err := checkSiteCertificate(ctx, at, site, file == "")
		return err != nil && again.Equal(leaf)
	}
	inHealthCheck := site != "" && file == ""
	switch {
	case !inHealthCheck && time.Since(leaf.NotAfter) > retiredAfter:
		s.retired, s.recheckRetired = err, recheck
		name := strings.TrimSpace(fmt.Sprintf("%s (%s)", oneline.Of(s.findFile(leaf, file)), oneline.Of(leaf.DNSNames[0])))
		if !slices.Contains(s.result.Retired, name) {
			s.result.Retired = append(s.result.Retired, name)
		}
	case s.result.Fault == nil || errors.Is(err, ErrExpired):
		s.result.Fault, s.result.Recheck = err, recheck
	}
}

// findValidListed looks among the certificates that HAProxy lists for a valid one that clients get. It stops at the first.
func (s *certificateScan) findValidListed(ctx context.Context, c *config.Config, at tlsEndpoint) {
	for _, file := range slices.Sorted(maps.Keys(s.shown)) {
		switch leaf := s.shown[file]; {
		case !s.result.ValidUntil.IsZero():
			return
		case hasExpired(leaf):
			if slices.Contains(c.Ports, httpsPort) { // HAProxy may listen only at the floating IP, or expect the PROXY protocol.
				s.unreached = checkExpiry(leaf, listCertificateNames(leaf)[0], httpsPort, time.Now())
			}
		case len(s.expired) == 0 && !s.listsAny(hasExpired):
			s.noteValid(leaf) // This spares HAProxy a connection, which it would log.
		default: // Clients must really get this certificate: HAProxy may use it only on another port, or towards a server.
			for _, site := range listCertificateNames(leaf) {
				s.inspectSite(ctx, at, site, file)
			}
			if s.result.ValidUntil.IsZero() && s.mayServeOtherNames(ctx, at, leaf) {
				s.noteValid(leaf)
			}
		}
	}
}

// mayServeOtherNames reports whether clients may get the listed certificate leaf, although buoy has not. For a wildcard, buoy has to
// guess a name, and an SNI filter in a crt-list may admit only other names. That is unlikely if the guessed name gets another
// certificate that covers it, such as the old one next to its renewal.
func (s *certificateScan) mayServeOtherNames(ctx context.Context, at tlsEndpoint, leaf *x509.Certificate) bool {
	return slices.ContainsFunc(leaf.DNSNames, func(name string) bool {
		if !strings.HasPrefix(name, "*.") {
			return false
		}
		served, refused := fetchCertificate(ctx, at, name)
		return refused || (served != nil && served.VerifyHostname(serverNameFor(name)) != nil)
	})
}

func (s *certificateScan) noteValid(leaf *x509.Certificate) {
	if leaf.NotAfter.After(s.result.ValidUntil) {
		s.result.ValidUntil = leaf.NotAfter
	}
	s.result.NextExpiry = fsm.Earliest(s.result.NextExpiry, leaf.NotAfter)
}

func (s *certificateScan) listsAny(matches func(*x509.Certificate) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.shown)), matches)
}

// findFile returns the file of a certificate that a connection has shown, as far as HAProxy's list tells. Otherwise it returns
// guess, the file in which the site's name was found. The two differ if several files have that name.
func (s *certificateScan) findFile(served *x509.Certificate, guess string) string {
	for _, file := range slices.Sorted(maps.Keys(s.shown)) {
		listed := s.shown[file]
		if listed.NotAfter.Equal(served.NotAfter) && slices.Contains(served.DNSNames, listCertificateNames(listed)[0]) {
			return file
		}
	}
	return guess
}
