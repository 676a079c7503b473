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

	// Files have tens of thousands of sections, so nothing searches all of them for each one.
	byName      map[sectionName]*section  // the first one of each name
	defaults    map[string]*section       // the last defaults section of each name; "": of any name
	byAddress   map[netip.AddrPort][]bind // the binds of one port
	rangedBinds []bind                    // the binds of several ports
}

type sectionName struct{ kind, name string }

// section is a section of the file.
type section struct {
	kind, name string
	in         *file
	lines      []line            // the first one names the section
	defaults   *section          // from which it inherits; may be nil
	values     map[string]string // what value has found
	binds      []bind            // the TCP addresses where it gets clients; none if it is disabled
}

var kinds = strings.Fields("global defaults frontend listen backend peers resolvers mailers userlist program cache " +
	"http-errors ring log-forward log-profile fcgi-app crt-store traces acme")

func parse(text string, env []string) *file {
	f := &file{
		lines: strings.SplitAfter(text, "\n"), env: env,
		byName: map[sectionName]*section{}, defaults: map[string]*section{}, byAddress: map[netip.AddrPort][]bind{},
	}
	var current *section
	depth := 0
	for at, raw := range f.lines {
		w, _ := split(raw)
		l := line{at: at, words: w, nested: depth > 0}
		switch {
		case len(w) == 0:
		case l.begins(".if"):
			depth++
		case l.begins(".endif"):
			depth--
		case slices.Contains(kinds, w[0].text):
			current = f.addSection(l)
		case current != nil && !strings.HasPrefix(w[0].text, "."):
			current.lines = append(current.lines, l)
		}
	}
	for _, s := range f.sections {
		if (s.kind == "frontend" || s.kind == "listen") && s.own("disabled") == nil {
			s.binds = s.readBinds()
			f.indexBinds(s.binds)
		}
	}
	return f
}

// addSection adds the section that begins with head. It inherits from the defaults that head names, or from the last ones.
func (f *file) addSection(head line) *section {
	s := &section{kind: head.word(0), name: head.word(1), in: f, lines: []line{head}}
	from := ""
	if i := slices.IndexFunc(head.words, func(w word) bool { return w.text == "from" }); i > 0 {
		from = head.word(i + 1)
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

// variable returns the value of an environment variable of HAProxy, or its name if it is not known.
func (f *file) variable(name string) string {
	for _, v := range f.env {
		if value, ok := strings.CutPrefix(v, name+"="); ok {
			return value
		}
	}
	return "$" + name
}

// named returns the section of this kind and name; nil if there is none.
func (f *file) named(name string, kinds ...string) *section {
	for _, kind := range kinds {
		if s := f.byName[sectionName{kind, name}]; s != nil {
			return s
		}
	}
	return nil
}

// own returns the lines of the section itself that begin with these words.
func (s *section) own(words ...string) (found []line) {
	for _, l := range s.lines[1:] {
		if l.begins(words...) {
			found = append(found, l)
		}
	}
	return found
}

// value returns the word after this one in the section or in what it inherits; "" if there is none.
func (s *section) value(of string) string {
	if s == nil {
		return ""
	}
	value, known := s.values[of]
	if known {
		return value
	}
	if l := s.own(of); l != nil {
		value = l[len(l)-1].word(1)
	} else {
		value = s.defaults.value(of)
	}
	if s.values == nil {
		s.values = map[string]string{}
	}
	s.values[of] = value
	return value
}

// title returns the section's kind and name, as in the file.
func (s *section) title() string { return strings.TrimSpace(s.kind + " " + s.name) }

// before returns the line after which a new one is before all that begin with these words, but after the bind lines if
// there are none.
func (s *section) before(words ...string) line {
	after, some := s.lines[0], s.own(words...) != nil
	for _, l := range s.lines[1:] {
		if l.begins(words...) {
			break
		}
		if !l.nested && (some || l.begins("bind")) {
			after = l
		}
	}
	return after
}
