package config

import (
	"cmp"
	"slices"
	"strings"
)

// validateKeys records the problems that show only after all sections have been read: unknown keys and missing keys. A
// misspelled or misplaced key is reported once, as unknown, and not again as missing.
func (d *document) validateKeys() {
	var meant []string // the full names of the keys that the unknown keys probably stand for
	for _, s := range d.sections {
		unknown := slices.DeleteFunc(slices.Clone(s.keysInFile), func(key string) bool { return slices.Contains(s.knownKeys, key) })
		given := slices.DeleteFunc(slices.Clone(s.kinds), func(kind string) bool { return !s.hasKey(kind) })
		switch {
		case s.nonMapping != nil:
			s.addNotMappingProblem()
			continue
		case len(s.kinds) > 0 && len(given) == 0: // The unknown keys may belong to the missing kind.
			s.addMissingKindProblem(unknown)
			continue
		case len(given) > 1:
			s.addProblem(s.start, "%s: found %s; required: exactly one of %s", s.path, strings.Join(given, " and "), strings.Join(s.kinds, ", "))
		}
		for _, key := range unknown {
			name, advice := s.suggestKey(key)
			s.addProblem(s.findKeyPosition(key), "%s: unknown key; %s", s.qualifyKey(key), advice)
			meant = append(meant, name)
		}
	}
	for _, s := range d.sections {
		for _, r := range s.required {
			given := func(name string) bool { return strings.HasPrefix(name+".", s.qualifyKey(r.key)+".") }
			if s.nonMapping == nil && !s.hasValue(r.key) && !slices.ContainsFunc(meant, given) {
				s.addProblem(s.findKeyPosition(r.key), "%s: missing; required: %s", s.qualifyKey(r.key), r.allowed)
			}
		}
	}
}

// addNotMappingProblem records that the value of the section is not a mapping.
func (s *section) addNotMappingProblem() {
	allowed := "a mapping (key: value); keys: " + strings.Join(s.knownKeys, ", ")
	if text, _ := asString(s.nonMapping); slices.Contains(s.knownKeys, text) {
		allowed = "a mapping, such as {" + text + ": }"
	} else if s.mappingExample != "" {
		allowed = "a mapping, such as " + s.mappingExample
	}
	s.addProblem(findPosition(s.nonMapping), "%s: found %s; allowed: %s", s.path, describeNode(s.nonMapping), allowed)
}

// addMissingKindProblem records that the section has none of the keys in s.kinds. If an unknown key resembles a kind, the
// problem suggests that kind.
func (s *section) addMissingKindProblem(unknown []string) {
	first := ""
	for _, key := range slices.Backward(unknown) {
		if near := findSimilarName(key, s.kinds); near != "" {
			s.addProblem(s.findKeyPosition(key), "%s: unknown key; did you mean %s?", s.qualifyKey(key), near)
			return
		}
		first = key
	}
	s.addProblem(s.findKeyPosition(first), "%s: found %s; required: exactly one of %s",
		s.path, cmp.Or(strings.Join(unknown, " and "), "none"), strings.Join(s.kinds, ", "))
}

// suggestKey returns the full name of the key that an unknown key probably stands for, or "" if there is no candidate.
// advice tells the operator what to write.
func (s *section) suggestKey(key string) (name, advice string) {
	flat := func(name string) string { return strings.ReplaceAll(name, ".", "_") }
	for _, inner := range s.sections {
		for _, k := range inner.knownKeys {
			if inner != s && strings.HasPrefix(inner.path, s.path) && (k == key || flat(inner.qualifyKey(k)) == flat(s.qualifyKey(key))) {
				return inner.qualifyKey(k), "write " + k + " inside " + inner.path
			}
		}
	}
	for _, outer := range slices.Backward(s.sections) {
		if outer != s && strings.HasPrefix(s.path, outer.path) && slices.Contains(outer.knownKeys, key) {
			where := "at the top level"
			if outer.path != "" {
				where = "one level up, next to " + s.path[len(outer.path)+1:]
			}
			return outer.qualifyKey(key), "write " + key + " " + where
		}
	}
	if near := findSimilarName(key, s.knownKeys); near != "" {
		return s.qualifyKey(near), "did you mean " + near + "?"
	}
	return "", "allowed here: " + strings.Join(s.knownKeys, ", ")
}
