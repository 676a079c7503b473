package haproxycfg

import (
	"fmt"
	"iter"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// DescribeUncheckedServers returns a note about the servers that have no health check, or "" if there are none.
func (r *Running) DescribeUncheckedServers() string {
	count, first := 0, ""
	for s := range r.parse().readSections() {
		for server := range s.findUncheckedServers() {
			if count == 0 {
				first = oneline.Of(s.name + "/" + server)
			}
			count++
		}
	}
	switch count {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("server %s has no `check` in haproxy.cfg, so buoy treats it as working even when it is down. "+
			"Add `check` to its line, unless the server runs only now and then, as certbot's does", first)
	}
	return fmt.Sprintf("%d servers, such as %s, have no `check` in haproxy.cfg, so buoy treats them as working even when they are down. "+
		"Add `check` to their lines, except for servers that run only now and then, as certbot's does", count, first)
}

// findUncheckedServers returns the names of the section's servers that have no health check.
func (s *section) findUncheckedServers() iter.Seq[string] {
	return func(yield func(string) bool) {
		if !s.isBackend() || s.isDisabled || !s.hasServers {
			return
		}
		inherited := s.defaults.readDefaultServer()
		for l := range s.readLines() {
			switch l.wordAt(0) {
			case "default-server": // It applies only to the servers below it.
				inherited = inherited.apply(l)
			case "server", "server-template":
				if l.wordAt(2) != "" && inherited.apply(l) == (serverChecks{}) && !yield(l.wordAt(1)) {
					return
				}
			}
		}
	}
}

// serverChecks says whether a server is checked, or tracks a server that is.
type serverChecks struct{ isChecked, tracks bool }

// readDefaultServer returns what the default-server lines of a defaults section, which may be nil, say about checks.
func (s *section) readDefaultServer() (checks serverChecks) {
	if s == nil {
		return checks
	}
	checks = s.defaults.readDefaultServer()
	for l := range s.readLines("default-server") {
		checks = checks.apply(l)
	}
	return checks
}

// apply returns the checks after the options of a server or default-server line. The last option wins.
func (c serverChecks) apply(l line) serverChecks {
	first := 2
	if l.beginsWith("default-server") {
		first = 1
	}
	for option := range l.wordsFrom(first) {
		switch option.text {
		case "track":
			c.tracks = true
		case "check":
			c.isChecked = true
		case "no-check":
			c.isChecked = false
		}
	}
	return c
}
