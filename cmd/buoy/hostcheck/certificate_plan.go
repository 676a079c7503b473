package hostcheck

import (
	"cmp"
	"context"
	"crypto/x509"
	"maps"
	"slices"
	"time"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
	"github.com/buoy-lb/buoy/cmd/buoy/haproxycfg"
	"github.com/buoy-lb/buoy/cmd/buoy/wiring"
	"github.com/buoy-lb/buoy/healthcheck"
)

// site is a server name whose certificate should be checked.
type site struct {
	name string // "" stands for clients that name no site
	file string // where the name was found; "" if it comes from a health check
	// isSpare says that HAProxy lists the certificate as valid. It is needed only to show that clients get a valid one.
	isSpare bool
}

// compareSites orders sites by name, with the spare ones last.
func compareSites(a, b site) int {
	switch {
	case a.isSpare && b.isSpare: // Only these may share a name.
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.file, b.file))
	case a.isSpare == b.isSpare:
		return cmp.Compare(a.name, b.name)
	case a.isSpare:
		return 1
	}
	return -1
}

// scanPlan is what one inspection knows about this machine before its first handshake.
type scanPlan struct {
	config    *config.Config
	endpoints []tlsEndpoint
	sites     []site // in the order of compareSites
	processes []int  // the IDs of the HAProxies that answer at their stats sockets
	// isComplete is false if HAProxy has not answered, so that sites and listed may lack names.
	isComplete bool
	// isListSlow says that HAProxy answers, but does not finish its list of certificates in time. listed is then empty.
	isListSlow bool

	listed      map[string]*x509.Certificate // the certificates that HAProxy lists, by file
	dueFiles    map[listedKey]string         // the files of those that are due for renewal
	lastExpired *x509.Certificate            // the last listed certificate that has expired, or nil
	firstValid  *x509.Certificate            // the first listed certificate that has not, or nil

	// fetch is fetchCertificate, except in tests.
	fetch func(ctx context.Context, at tlsEndpoint, site string) (*x509.Certificate, error)
}

// listedKey is what HAProxy's list and a handshake both tell about a certificate.
type listedKey struct {
	name     string
	notAfter int64 // in Unix seconds
}

// planScan finds the endpoints and the sites. If HAProxy lists its certificates on the stats socket, the names come
// from that list. Otherwise they come from named, or from HAProxy's configuration if named is nil. With
// isListSlow, it does not ask for the list.
func planScan(ctx context.Context, c *config.Config, named map[string]string, isListSlow bool) *scanPlan {
	plan := &scanPlan{config: c, isListSlow: isListSlow, fetch: fetchCertificate}
	plan.queryHAProxies(ctx)
	plan.endpoints = findTLSEndpoints(ctx, c)

	files := map[string]string{} // by the name of the site
	switch {
	case len(plan.listed) > 0:
		files = plan.indexListed()
	case named != nil:
		maps.Copy(files, named)
	case plan.isComplete:
		files = FindSiteNames(ctx, c, false)
	}
	for _, name := range wiring.ListCheckedSites(c) {
		if name != "" || len(plan.listed) == 0 {
			files[name] = ""
		}
	}
	for name, file := range files {
		plan.sites = append(plan.sites, site{name: name, file: file})
	}
	slices.SortFunc(plan.sites, compareSites)
	return plan
}

// queryHAProxies asks each checked HAProxy for its process and its certificates.
func (p *scanPlan) queryHAProxies(ctx context.Context) {
	p.listed, p.isComplete = map[string]*x509.Certificate{}, true
	listing, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	isChecked := false
	for _, check := range p.config.Checks {
		if check.HAProxy == nil {
			continue
		}
		isChecked = true
		process := queryProcess(ctx, check.HAProxy.Socket)
		if process == 0 {
			continue
		}
		p.processes = append(p.processes, process)
		if p.isListSlow {
			continue
		}
		listed, err := healthcheck.Certificates(listing, check.HAProxy.Socket)
		isLate := listing.Err() != nil || isTimeout(err) // A dial may notice the deadline before the context does.
		switch {
		case err == nil:
			maps.Copy(p.listed, listed)
		case isLate && queryProcess(ctx, check.HAProxy.Socket) == process: // It does not hang.
			p.isListSlow = true
			clear(p.listed)
		default:
			p.isComplete = false
		}
	}
	if isChecked && len(p.processes) == 0 {
		p.isComplete = false
	}
}

// queryProcess returns the ID of the HAProxy at a stats socket, or 0 if it does not answer.
func queryProcess(ctx context.Context, socket string) int {
	ctx, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	process, _ := healthcheck.QueryPID(ctx, socket)
	return process
}

// indexListed returns the names of the listed certificates that are due for renewal, each with its file. It adds the
// names of the others to the plan as spare sites.
func (p *scanPlan) indexListed() (files map[string]string) {
	files, p.dueFiles = map[string]string{}, map[listedKey]string{}
	for _, file := range slices.Sorted(maps.Keys(p.listed)) {
		leaf := p.listed[file]
		names, isDue := listCertificateNames(leaf), isDueForRenewal(leaf, time.Now())
		if key := (listedKey{names[0], leaf.NotAfter.Unix()}); isDue {
			p.dueFiles[key] = cmp.Or(p.dueFiles[key], file)
		}
		if hasExpired(leaf) {
			p.lastExpired = leaf
		} else {
			p.firstValid = cmp.Or(p.firstValid, leaf)
		}
		for _, name := range names {
			if isDue {
				files[name] = file
			}
			if !hasExpired(leaf) {
				p.sites = append(p.sites, site{name: name, file: file, isSpare: true})
			}
		}
	}
	return files
}

// findSite returns the site with this name, unless it is only a spare one.
func (p *scanPlan) findSite(name string) (found site, isPlanned bool) {
	i, isPlanned := slices.BinarySearchFunc(p.sites, site{name: name}, compareSites)
	if !isPlanned {
		return site{}, false
	}
	return p.sites[i], true
}

// findFile returns the file of a certificate that is due for renewal, as far as HAProxy's list tells. Otherwise it
// returns guess, the file in which the site's name was found. The two differ if several files have that name.
func (p *scanPlan) findFile(served *x509.Certificate, guess string) string {
	for _, name := range served.DNSNames {
		if file, ok := p.dueFiles[listedKey{name, served.NotAfter.Unix()}]; ok {
			return file
		}
	}
	return guess
}

// hasNoOthers reports whether HAProxy is known to have no certificate that clients could get besides so many expired
// ones.
func (p *scanPlan) hasNoOthers(ctx context.Context, expired int) bool {
	hasSoMany := func(haproxy *haproxycfg.Running) bool { return haproxy.CountCertificates() == expired }
	return len(p.listed) > 0 || slices.ContainsFunc(FindCheckedHAProxies(ctx, p.config), hasSoMany)
}
