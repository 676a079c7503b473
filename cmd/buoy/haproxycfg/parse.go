package haproxycfg

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// file is what buoy needs to know about a haproxy.cfg. Only text has all rules and backends, and nothing else refers to
// its memory, so that a [Cache] can drop it.
type file struct {
	text string
	size int      // of text, even after it has been dropped
	env  []string // HAProxy's environment

	sections  []*section // those that have kept lines, and all global sections, in the order of the file
	binds     []bind     // of all sections, in the order of the file
	hostNames string     // from findHostNames

	// Files may have tens of thousands of binds. These indexes save a search through all binds for each bind.
	singleBinds []*bind // the binds with a single port, by port and address
	rangedBinds []*bind // the binds with a range of ports
}

// parseFile reads the text of a haproxy.cfg. env is HAProxy's environment.
func parseFile(text string, env []string) *file {
	f := &file{text: text, size: len(text), env: env, hostNames: findHostNames(text)}
	onlyStatistics := map[string]bool{} // by the name of the backend
	for s := range f.readSections() {
		if s.isBackend() && s.hasStats && !s.servesDirectly() {
			onlyStatistics[s.name] = true
		}
		if s.kind == "global" || len(s.kept) > 0 {
			f.sections = append(f.sections, s)
		}
	}
	for _, s := range f.sections {
		s.detach()
		if (s.kind == "frontend" || s.kind == "listen") && !s.isDisabled {
			s.binds = s.readBinds()
			s.hasSite = s.servesDirectly() || s.usesBackendOtherThan(onlyStatistics)
		}
	}
	f.indexBinds()
	return f
}

// isSectionKind reports whether a line with this first word begins a section.
func isSectionKind(keyword string) bool {
	switch keyword {
	case "global", "defaults", "frontend", "listen", "backend", "peers", "resolvers", "mailers", "userlist", "program",
		"cache", "http-errors", "ring", "log-forward", "log-profile", "fcgi-app", "crt-store", "traces", "acme":
		return true
	}
	return false
}

// readSections returns all sections of the text. Each inherits from the defaults section that it names with `from`, or
// else from the last defaults section.
func (f *file) readSections() iter.Seq[*section] {
	return func(yield func(*section) bool) {
		defaults := map[string]*section{} // the last section of each name; the key "" has the last of all
		var s *section
		var at cursor
		for {
			l, keyword, ok := at.readLine(f.text)
			if ok && !isSectionKind(keyword) {
				if s != nil {
					s.noteLine(l, keyword)
				}
				continue
			}
			if (s != nil && !yield(s)) || !ok {
				return
			}
			s = &section{kind: keyword, name: l.wordAt(1), file: f, head: l, body: at}
			if from := cmp.Or(l.listValues("from")...); s.kind != "defaults" || from != "" {
				s.defaults = defaults[from]
			}
			if s.defaults != nil {
				s.settings = s.defaults.settings
			}
			if s.kind == "defaults" {
				defaults[s.name], defaults[""] = s, s
			}
		}
	}
}

// noteLine records what a line of the section says. keyword is its first word.
func (s *section) noteLine(l line, keyword string) {
	switch keyword {
	case "bind", "ssl-f-use", "load":
		s.kept = append(s.kept, l)
	case "mode":
		s.mode = l.wordAt(1)
	case "monitor-uri":
		s.monitorURI = l.wordAt(1)
	case "default_backend":
		s.defaultBackend = l.wordAt(1)
	case "crt-base":
		s.certificateBase = l.wordAt(1)
	case "disabled":
		s.isDisabled = true
	case "server", "server-template", "dispatch":
		s.hasServers = true
	case "redirect":
		s.answers = true
	case "http-request":
		action := l.wordAt(1)
		s.answers = s.answers || action == "redirect" || action == "return"
		s.usesService = s.usesService || action == "use-service"
	case "stats":
		s.hasStats = true
		if s.kind == "global" && l.wordAt(1) == "socket" {
			s.kept = append(s.kept, l)
		}
	case "tcp-request":
		s.hasTCPRules = true
		if level := slices.Index(ruleLevels[:], l.wordAt(1)); level >= 0 {
			action := l.wordAt(2)
			s.refuses[level] = s.refuses[level] || action == "reject" || action == "silent-drop"
			s.acceptsLoopback[level] = s.acceptsLoopback[level] || (action == "accept" && l.hasOption(loopbackNetwork))
		}
	}
}

// detach copies the strings of the section and its defaults. A part of the file's text would keep all of it in memory.
func (s *section) detach() {
	for ; s != nil && !s.isDetached; s = s.defaults {
		s.isDetached = true
		for _, text := range []*string{
			&s.kind, &s.name, &s.head.text, &s.mode, &s.monitorURI, &s.defaultBackend, &s.certificateBase,
		} {
			*text = strings.Clone(*text)
		}
		for i := range s.kept {
			s.kept[i].text = strings.Clone(s.kept[i].text)
		}
	}
}

// servesDirectly reports whether the section has servers of its own, or answers requests itself with something other
// than statistics.
func (s *section) servesDirectly() bool {
	return s.hasServers || (s.answers && !s.hasStats && !s.usesService)
}

// usesBackendOtherThan reports whether the section passes requests to a backend whose name is not in the set. A name
// without a section is an expression, which may choose any backend.
func (s *section) usesBackendOtherThan(excluded map[string]bool) bool {
	isOther := func(name string) bool { return name != "" && !excluded[name] }
	if !s.hasStats && isOther(s.defaultBackend) { // An inherited default_backend does not count beside statistics.
		return true
	}
	for l := range s.readLines() {
		if (l.beginsWith("default_backend") || l.beginsWith("use_backend")) && isOther(l.wordAt(1)) {
			return true
		}
	}
	return false
}
