package haproxycfg

import (
	"fmt"
	"slices"

	"github.com/buoy-lb/buoy/internal/oneline"
)

// DescribeUncheckedServers returns a note about the servers that have no health check, or "" if there are none.
func (r *Running) DescribeUncheckedServers() string {
	var names []string
	for _, s := range parseFile(r.content, r.env).sections {
		names = append(names, s.listUncheckedServers()...)
	}
	switch len(names) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("server %s has no `check` in haproxy.cfg, so buoy treats it as working even when it is down. "+
			"Add `check` to its line, unless the server runs only now and then, as certbot's does", names[0])
	}
	return fmt.Sprintf("%d servers, such as %s, have no `check` in haproxy.cfg, so buoy treats them as working even when they are down. "+
		"Add `check` to their lines, except for servers that run only now and then, as certbot's does", len(names), names[0])
}

// listUncheckedServers returns the section's servers that have no health check, as backend/server.
func (s *section) listUncheckedServers() (names []string) {
	isBackend := s.kind == "backend" || s.kind == "listen"
	if !isBackend || s.findLines("disabled") != nil {
		return nil
	}
	var inherited []word // A default-server line applies only to the servers below it.
	for d := s.defaults; d != nil; d = d.defaults {
		for _, l := range slices.Backward(d.findLines("default-server")) {
			inherited = slices.Concat(l.words, inherited)
		}
	}
	for _, l := range s.lines {
		switch l.wordAt(0) {
		case "default-server":
			inherited = append(inherited, l.words...)
		case "server", "server-template":
			if len(l.words) > 2 && !hasHealthCheck(slices.Concat(inherited, l.words[2:])) {
				names = append(names, oneline.Of(s.name+"/"+l.wordAt(1)))
			}
		}
	}
	return names
}

// hasHealthCheck reports whether a server with these options is checked, or tracks a server that is. The last option wins.
func hasHealthCheck(options []word) bool {
	isChecked := false
	for _, option := range options {
		switch option.text {
		case "track":
			return true
		case "check":
			isChecked = true
		case "no-check":
			isChecked = false
		}
	}
	return isChecked
}
