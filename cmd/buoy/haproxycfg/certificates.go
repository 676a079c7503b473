package haproxycfg

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/buoy-lb/buoy/internal/textfile"
)

var (
	hostName = regexp.MustCompile(`(?i)^(\*\.)?([a-z0-9-]+\.)+[a-z]{2,}$`)
	// asksForHost matches a line with hdr(host), ssl_fc_sni or the like.
	asksForHost = regexp.MustCompile(`(?i)host|_sni`)
)

// Sites returns what may be names of sites, with the file that has them: words beside hdr(host) and the like, parts of the
// paths of certificates and, with read, the names in those that this process may read.
func (r *Running) Sites(read bool) map[string]string {
	names := map[string]string{}
	add := func(file string, words ...string) {
		for _, w := range words {
			if name := strings.TrimSuffix(w, ".pem"); hostName.MatchString(name) {
				names[name] = file
			}
		}
	}
	for line := range strings.Lines(r.content) {
		if words, _ := split(line); asksForHost.MatchString(line) {
			for _, w := range words {
				add(r.Path, w.text)
			}
		}
	}
	for _, file := range r.certificateFiles() {
		add(file, strings.Split(file, "/")...)
		if read {
			add(file, namesIn(file)...)
		}
	}
	return names
}

// PassesOn reports whether HAProxy passes connections to this address on to a server before it has read a request. If decrypts is
// set, it does so after the TLS handshake.
func (r *Running) PassesOn(at netip.AddrPort) (passes, decrypts bool) {
	for _, b := range parse(r.content, r.env).at(at.Addr(), int(at.Port())) {
		passes, decrypts = passes || b.in.value("mode") != "http", decrypts || b.has("ssl")
	}
	return passes, decrypts
}

// namesIn returns the names in a certificate. It decodes no key.
func namesIn(file string) []string {
	text, _ := textfile.Read(file, textfile.MaxCertificate)
	defer clear(text)
	if i := bytes.Index(text, []byte("-----BEGIN CERTIFICATE-----")); i >= 0 {
		if block, _ := pem.Decode(text[i:]); block != nil {
			if leaf, err := x509.ParseCertificate(block.Bytes); err == nil {
				return append(leaf.DNSNames, leaf.Subject.CommonName)
			}
		}
	}
	return nil
}

// certificateFiles returns the paths after crt in the bind lines, those in folders that are named there, and those in the
// files after crt-list.
func (r *Running) certificateFiles() (files []string) {
	base := ""
	add := func(path string) {
		inside, _ := filepath.Glob(filepath.Join(r.absolute(base, path), "*"))
		files = append(append(files, r.absolute(base, path)), inside...)
	}
	for _, s := range parse(r.content, r.env).sections {
		if s.kind == "global" {
			base = s.value("crt-base")
		}
		for _, l := range s.own("bind") {
			for i, w := range l.words {
				switch value := os.Expand(l.word(i+1), s.in.variable); w.text {
				case "crt":
					add(value)
				case "crt-list":
					list, _ := textfile.Read(r.absolute("", value), textfile.MaxHAProxy)
					for entry := range strings.Lines(string(list)) {
						if words, _ := split(entry); len(words) > 0 {
							add(words[0].text)
						}
					}
				}
			}
		}
	}
	return files
}

// absolute returns the path of a file. base is the value of crt-base, or "".
func (r *Running) absolute(base, path string) string {
	for _, dir := range []string{base, r.args[1]} { // of -C
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
	}
	return path
}
