package haproxycfg

import (
	"net/netip"
	"slices"
	"strings"
)

// file is the text of a haproxy.cfg with its sections.
type file struct {
	lines    []string // with their line ends
	env      []string // HAProxy's environment
	sections []*section
	binds    []bind // of all sections, in the order of the file

	// Files may have tens of thousands of sections. These indexes save a search through all sections for each section.
	byName      map[sectionName]*section  // the first section of each kind and name
	defaults    map[string]*section       // the last defaults section of each name; the key "" has the last of all
	byAddress   map[netip.AddrPort][]bind // the binds with a single port
	rangedBinds []bind                    // the binds with a range of ports
}

type sectionName struct{ kind, name string }

// section is a section of the file.
type section struct {
	kind, name     string
	file           *file
	lines          []line            // the first line has the section's kind and name
	defaults       *section          // the section from which it inherits, or nil
	cachedSettings map[string]string // the results of findSetting
	binds          []bind            // the TCP addresses where it gets clients; none if it is disabled
}

var sectionKinds = strings.Fields("global defaults frontend listen backend peers resolvers mailers userlist program cache " +
	"http-errors ring log-forward log-profile fcgi-app crt-store traces acme")

// parseFile splits the text of a haproxy.cfg into sections, and indexes their binds. env is HAProxy's environment.
func parseFile(text string, env []string) *file {
	f := &file{
		lines: strings.SplitAfter(text, "\n"), env: env,
		byName: map[sectionName]*section{}, defaults: map[string]*section{}, byAddress: map[netip.AddrPort][]bind{},
	}
	var current *section
	depth := 0
	for at, raw := range f.lines {
		w, _ := splitWords(raw)
		l := line{index: at, words: w, conditional: depth > 0}
		switch {
		case len(w) == 0:
			continue
		case l.beginsWith(".if"):
			depth++
		case l.beginsWith(".endif"):
			depth--
		case slices.Contains(sectionKinds, w[0].text):
			current = f.addSection(l)
		case current != nil && !strings.HasPrefix(w[0].text, "."):
			current.lines = append(current.lines, l)
		}
	}
	for _, s := range f.sections {
		if (s.kind == "frontend" || s.kind == "listen") && s.findLines("disabled") == nil {
			s.binds = s.readBinds()
			f.binds = append(f.binds, s.binds...)
		}
	}
	f.indexBinds()
	return f
}

// addSection adds the section that begins with head. It inherits from the defaults section that head names with `from`, or
// else from the last defaults section.
func (f *file) addSection(head line) *section {
	s := &section{kind: head.wordAt(0), name: head.wordAt(1), file: f, lines: []line{head}}
	from := ""
	if i := slices.IndexFunc(head.words, func(w word) bool { return w.text == "from" }); i > 0 {
		from = head.wordAt(i + 1)
	}
	if s.kind != "defaults" || from != "" {
		s.defaults = f.defaults[from]
	}
	if s.kind == "defaults" {
		f.defaults[s.name], f.defaults[""] = s, s
	}
	if name := (sectionName{s.kind, s.name}); f.byName[name] == nil {
		f.byName[name] = s
	}
	f.sections = append(f.sections, s)
	return s
}

// lookupVariable returns the value of an environment variable of HAProxy, or "$name" if it is not set.
func (f *file) lookupVariable(name string) string {
	for _, v := range f.env {
		if value, ok := strings.CutPrefix(v, name+"="); ok {
			return value
		}
	}
	return "$" + name
}

// findLines returns the section's own lines that begin with these words. Inherited lines are left out.
func (s *section) findLines(words ...string) (found []line) {
	for _, l := range s.lines[1:] {
		if l.beginsWith(words...) {
			found = append(found, l)
		}
	}
	return found
}

// findSetting returns the value of a keyword, such as "mode", in the section or in its defaults, or "" if it is not set.
func (s *section) findSetting(keyword string) string {
	if s == nil {
		return ""
	}
	value, known := s.cachedSettings[keyword]
	if known {
		return value
	}
	if l := s.findLines(keyword); l != nil {
		value = l[len(l)-1].wordAt(1)
	} else {
		value = s.defaults.findSetting(keyword)
	}
	if s.cachedSettings == nil {
		s.cachedSettings = map[string]string{}
	}
	s.cachedSettings[keyword] = value
	return value
}

// formatTitle returns the section's kind and name, as in the file.
func (s *section) formatTitle() string { return strings.TrimSpace(s.kind + " " + s.name) }

// findInsertionPoint returns the line below which a new line comes before all lines that begin with these words. If there
// are no such lines, it returns the last bind line, or else the section's first line.
func (s *section) findInsertionPoint(words ...string) line {
	after, hasMatch := s.lines[0], s.findLines(words...) != nil
	for _, l := range s.lines[1:] {
		if l.beginsWith(words...) {
			break
		}
		if !l.conditional && (hasMatch || l.beginsWith("bind")) {
			after = l
		}
	}
	return after
}
