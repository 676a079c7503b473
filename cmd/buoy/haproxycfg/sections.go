package haproxycfg

import (
	"iter"
	"slices"
	"strings"
)

// section is a section of the file.
type section struct {
	kind, name string
	file       *file
	head       line     // the first line, with the kind and the name
	body       cursor   // where the other lines begin in file.text
	defaults   *section // the section from which it inherits, or nil
	kept       []line   // the lines with binds, certificates and stats sockets
	binds      []bind   // the TCP addresses where it gets clients; none if it is disabled
	settings

	hasSite    bool // it serves clients, and does not only show statistics; known only in a section with binds
	isDetached bool // its strings are not parts of file.text

	// These say which lines the section itself has.
	isDisabled, hasServers, hasStats, usesService, hasTCPRules bool
	answers                                                    bool // with a redirect, or with `http-request return`
	// These say, for each of ruleLevels, that a tcp-request rule refuses somebody, or accepts loopbackNetwork.
	refuses, acceptsLoopback [len(ruleLevels)]bool
}

// settings are the values of keywords in a section or in its defaults. Each is "" if it is not set.
type settings struct{ mode, monitorURI, defaultBackend, certificateBase string }

// lookupVariable returns the value of an environment variable of HAProxy, or "$name" if it is not set.
func (f *file) lookupVariable(name string) string {
	for _, v := range f.env {
		if value, ok := strings.CutPrefix(v, name+"="); ok {
			return value
		}
	}
	return "$" + name
}

func (s *section) isBackend() bool { return s.kind == "backend" || s.kind == "listen" }

// findKeptLines returns those of the section's kept lines that begin with this word.
func (s *section) findKeptLines(keyword string) []line {
	return slices.DeleteFunc(slices.Clone(s.kept), func(l line) bool { return !l.beginsWith(keyword) })
}

// readLines returns the section's own lines that begin with these words, except for its first line. It needs file.text.
func (s *section) readLines(words ...string) iter.Seq[line] {
	return func(yield func(line) bool) {
		for at := s.body; ; {
			l, keyword, ok := at.readLine(s.file.text)
			if !ok || isSectionKind(keyword) || (l.beginsWith(words...) && !yield(l)) {
				return
			}
		}
	}
}

// readConnectionRules returns the section's own `tcp-request connection` rules whose action begins with these words.
func (s *section) readConnectionRules(action ...string) iter.Seq[line] {
	if !s.hasTCPRules {
		return func(func(line) bool) {}
	}
	return s.readLines(append([]string{"tcp-request", "connection"}, action...)...)
}

// formatTitle returns the section's kind and name, as in the file.
func (s *section) formatTitle() string { return strings.TrimSpace(s.kind + " " + s.name) }

// findInsertionPoint returns the line below which a new line comes before all lines that begin with these words. If there
// are no such lines, it returns the last bind line, or else the section's first line.
func (s *section) findInsertionPoint(words ...string) line {
	previous, lastBind := s.head, s.head
	for l := range s.readLines() {
		if l.beginsWith(words...) {
			return previous
		}
		if l.conditional {
			continue
		}
		previous = l
		if l.beginsWith("bind") {
			lastBind = l
		}
	}
	return lastBind
}
