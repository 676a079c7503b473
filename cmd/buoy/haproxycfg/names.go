package haproxycfg

import (
	"bufio"
	"bytes"
	"compress/flate"
	"iter"
	"strings"
)

// maxNameLength is the length of the longest host name that DNS allows.
const maxNameLength = 253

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

// findHostNames returns the host names in the lines with hdr(host), ssl_fc_sni or the like.
func findHostNames(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for raw := range strings.Lines(text) {
			if !containsFold(raw, "host") && !containsFold(raw, "_sni") {
				continue
			}
			for w := range (line{text: raw}).wordsFrom(0) {
				if name, ok := parseSiteName(w.text); ok && !yield(name) {
					return
				}
			}
		}
	}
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

// packedNames is a compressed list of host names. Names may make up most of a file, and the daemon keeps them all.
type packedNames []byte

func packNames(names iter.Seq[string]) packedNames {
	// Nothing here can fail: the level is valid, and the output is in memory.
	var packed bytes.Buffer
	compressor, _ := flate.NewWriter(&packed, flate.BestSpeed)
	var entry []byte
	for name := range names {
		entry = append(append(entry[:0], name...), '\n')
		_, _ = compressor.Write(entry)
	}
	_ = compressor.Close()
	return bytes.Clone(packed.Bytes())
}

// unpack returns the names in their order.
func (p packedNames) unpack() iter.Seq[string] {
	return func(yield func(string) bool) {
		entries := bufio.NewScanner(flate.NewReader(bytes.NewReader(p)))
		for entries.Scan() && yield(entries.Text()) {
		}
	}
}
