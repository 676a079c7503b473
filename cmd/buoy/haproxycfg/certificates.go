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

	"github.com/buoy-lb/buoy/internal/textfile"
)

var (
	hostName = regexp.MustCompile(`(?i)^(\*\.)?([a-z0-9-]+\.)+[a-z]{2,}$`)
	// hostCondition matches a line with hdr(host), ssl_fc_sni or the like.
	hostCondition = regexp.MustCompile(`(?i)host|_sni`)
	// certificateSuffix matches what follows the name of a site in the name of its certificate's file.
	certificateSuffix = regexp.MustCompile(`(\.(pem|crt|cer|cert|rsa|ecdsa))+$`)
	// accompanyingSuffix matches the files that HAProxy loads along with a certificate.
	accompanyingSuffix = regexp.MustCompile(`\.(key|issuer|ocsp|sctl)$`)
)

// FindSiteNames returns likely host names of sites, each with the file in which it was found. The names come from lines with
// hdr(host) or SNI, from the paths and aliases of certificates and, if read is set, from the certificates that this process may read.
func (r *Running) FindSiteNames(read bool) map[string]string {
	names := map[string]string{}
	add := func(file string, words ...string) {
		for _, w := range words {
			if name := certificateSuffix.ReplaceAllString(w, ""); hostName.MatchString(name) {
				names[name] = file
			}
		}
	}
	for line := range strings.Lines(r.content) {
		if words, _ := splitWords(line); hostCondition.MatchString(line) {
			for _, w := range words {
				add(r.Path, w.text)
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
	return names
}

// PassesOn reports whether HAProxy forwards connections to this address to a server without reading a request, as in TCP
// mode. decrypts reports whether HAProxy completes a TLS handshake first.
func (r *Running) PassesOn(at netip.AddrPort) (passes, decrypts bool) {
	for _, b := range parseFile(r.content, r.env).findBinds(at.Addr(), int(at.Port())) {
		passes = passes || b.section.findSetting("mode") != "http"
		decrypts = decrypts || b.hasOption("ssl")
	}
	return passes, decrypts
}

// ServesHTTPAt reports whether HAProxy itself reads HTTP/1 at this address and, if so, whether a TLS handshake and a header of
// the PROXY protocol come first.
func (r *Running) ServesHTTPAt(at netip.AddrPort) (serves, decrypts, acceptsProxy bool) {
	binds := parseFile(r.content, r.env).findBinds(at.Addr(), int(at.Port()))
	if len(binds) == 0 || binds[0].section.findSetting("mode") != "http" || binds[0].hasOption("proto") {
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
