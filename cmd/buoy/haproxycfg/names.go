package haproxycfg

import (
	"maps"
	"slices"
	"strings"
)

const (
	// maxNameLength is the length of the longest host name that DNS allows.
	maxNameLength = 253
	// maxHostNames limits the names that are taken from rules. A file may have a million, and the daemon's check of
	// certificates needs about 300 bytes for each. Names from the paths of certificates do not count.
	maxHostNames = 50_000
)

// certificateEndings are what may follow the name of a site in the name of its certificate's file.
var certificateEndings = []string{".pem", ".crt", ".cer", ".cert", ".rsa", ".ecdsa"}

// trimCertificateEndings returns name without all certificateEndings at its end.
func trimCertificateEndings(name string) string {
	for {
		before := len(name)
		for _, ending := range certificateEndings {
			name = strings.TrimSuffix(name, ending)
		}
		if len(name) == before {
			return name
		}
	}
}

// parseSiteName returns the host name that a word is, or that a certificate with this file name is likely for. The name
// may begin with "*.". A regular expression would take seconds for the words of a large file.
func parseSiteName(text string) (name string, ok bool) {
	name = trimCertificateEndings(text)
	labels, length, onlyLetters := 1, 0, true // The last two describe the current label.
	for _, c := range strings.TrimPrefix(name, "*.") {
		switch {
		case c == '.' && length > 0:
			labels, length, onlyLetters = labels+1, 0, true
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z':
			length++
		case '0' <= c && c <= '9', c == '-':
			length, onlyLetters = length+1, false
		default:
			return "", false
		}
	}
	return name, labels > 1 && length > 1 && onlyLetters && len(name) <= maxNameLength
}

// findHostNames returns the first maxHostNames host names in the lines with hdr(host), ssl_fc_sni or the like. They are
// separated by spaces, which takes less memory than a slice.
func findHostNames(text string) string {
	names := map[string]bool{}
	for raw := range strings.Lines(text) {
		if len(names) == maxHostNames {
			break
		}
		if !containsFold(raw, "host") && !containsFold(raw, "_sni") {
			continue
		}
		for w := range (line{text: raw}).wordsFrom(0) {
			if name, ok := parseSiteName(w.text); ok && len(names) < maxHostNames {
				names[name] = true
			}
		}
	}
	// Join would return a single name as it is, as a part of text.
	return strings.Clone(strings.Join(slices.Collect(maps.Keys(names)), " "))
}

// containsFold reports whether text contains part, ignoring the case of ASCII letters. It makes no copy of text.
func containsFold(text, part string) bool {
	const caseBit = 'a' - 'A'
	for i := range len(text) - len(part) + 1 {
		if text[i]|caseBit == part[0]|caseBit && strings.EqualFold(text[i:i+len(part)], part) {
			return true
		}
	}
	return false
}
