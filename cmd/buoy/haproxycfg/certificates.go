package haproxycfg

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/processors"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// accompanyingSuffix matches the files that HAProxy loads along with a certificate.
var accompanyingSuffix = regexp.MustCompile(`\.(key|issuer|ocsp|sctl)$`)

// FindSiteNames returns likely host names of sites, each with the file in which it was found. The names come from lines with
// hdr(host) or SNI, from the paths and aliases of certificates and, if read is set, from the certificates that this process may read.
func (r *Running) FindSiteNames(read bool) map[string]string {
	names := map[string]string{}
	r.visitSiteNames(read, func(name, file string) { names[name] = file })
	return names
}

// ListFirstSiteNames returns the alphabetically first names of FindSiteNames(false), at most limit of them.
func (r *Running) ListFirstSiteNames(limit int) (names []string) {
	r.visitSiteNames(false, func(name, _ string) {
		if at, isListed := slices.BinarySearch(names, name); !isListed && at < limit {
			names = slices.Insert(names, at, name)
			names = names[:min(len(names), limit)]
		}
	})
	return names
}

// visitSiteNames calls visit for each name of FindSiteNames. If a name comes again, its last file counts.
func (r *Running) visitSiteNames(read bool, visit func(name, file string)) {
	defer processors.Borrow()()
	for name := range strings.FieldsSeq(r.parse().hostNames) {
		visit(name, r.Path)
	}
	add := func(file string, words ...string) {
		for _, w := range words {
			if name, ok := parseSiteName(w); ok {
				visit(name, file)
			}
		}
	}
	leaves := map[string]*x509.Certificate{}
	for _, c := range r.findCertificateFiles() {
		add(c.path, append(strings.Split(c.path, "/"), c.alias)...)
		if !read {
			continue
		}
		if leaf := readCertificate(c.path); leaf != nil {
			leaves[c.path] = leaf
		}
	}
	// If several certificates have a name, the one that expires first keeps it, because a finding about that name is about that one.
	latestFirst := func(a, b string) int {
		return cmp.Or(leaves[b].NotAfter.Compare(leaves[a].NotAfter), cmp.Compare(a, b))
	}
	for _, file := range slices.SortedFunc(maps.Keys(leaves), latestFirst) {
		add(file, append(leaves[file].DNSNames, leaves[file].Subject.CommonName)...)
	}
}

// PassesOn reports whether HAProxy forwards connections to this address to a server without reading a request, as in TCP
// mode. decrypts reports whether HAProxy completes a TLS handshake first.
func (r *Running) PassesOn(at netip.AddrPort) (passes, decrypts bool) {
	for _, b := range r.parse().findBinds(at.Addr(), int(at.Port())) {
		passes = passes || b.section.mode != "http"
		decrypts = decrypts || b.hasOption("ssl")
	}
	return passes, decrypts
}

// ServesHTTPAt reports whether HAProxy itself reads HTTP/1 at this address and, if so, whether a TLS handshake and a header of
// the PROXY protocol come first.
func (r *Running) ServesHTTPAt(at netip.AddrPort) (serves, decrypts, acceptsProxy bool) {
	binds := r.parse().findBinds(at.Addr(), int(at.Port()))
	if len(binds) == 0 || binds[0].section.mode != "http" || binds[0].hasOption("proto") {
		return false, false, false
	}
	return true, binds[0].hasOption("ssl"), binds[0].hasOption("accept-proxy")
}

// readCertificate returns the first certificate in a PEM file, or nil if there is none. It decodes no private key.
func readCertificate(file string) *x509.Certificate {
	text, _ := textfile.Read(file, textfile.MaxCertificate)
	defer clear(text)
	if i := bytes.Index(text, []byte("-----BEGIN CERTIFICATE-----")); i >= 0 {
		if block, _ := pem.Decode(text[i:]); block != nil {
			if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
				return leaf
			}
		}
	}
	return nil
}
