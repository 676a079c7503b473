package vrrpconf

import (
	"regexp"
	"strconv"
	"strings"
)

var variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*`)

// randomPattern matches ${_RANDOM MIN MAX}. MIN is as good as any other result.
var randomPattern = regexp.MustCompile(`\$\{_RANDOM +([0-9]+)[ 0-9]*\}`)

// environmentPattern matches ${_ENV NAME}. It stays in the text, because only keepalived has that environment.
var environmentPattern = regexp.MustCompile(`\$\{_ENV\s+\w+\s*\}`)

// FindEnvironmentReference returns the first ${_ENV NAME} in text, or "" if there is none.
func FindEnvironmentReference(text string) string { return environmentPattern.FindString(text) }

// EnvironmentErrorFormat says that the value of the reference %s is needed.
const EnvironmentErrorFormat = "found %s: buoy cannot see keepalived's environment; write the value in its place " +
	"or, if it is a secret, let a script read it from a file"

// parseDefinition splits $NAME=VALUE.
func parseDefinition(line string) (name, value string, ok bool) {
	rest, ok := strings.CutPrefix(line, "$")
	if !ok {
		return "", "", false
	}
	name = variableName.FindString(rest)
	value, ok = strings.CutPrefix(rest[len(name):], "=")
	return name, strings.TrimSpace(value), ok && name != ""
}

// expandVariables returns the lines that result from expanding the variables in line, or nil if line has no defined
// variable. Undefined variables stay as they are. A variable of several lines is expanded only at the end of the line.
func (s *source) expandVariables(line string) []string {
	var b strings.Builder
	var more []string
	found := false
	for rest := line; rest != ""; {
		before, after, dollar := strings.Cut(rest, "$")
		b.WriteString(before)
		if !dollar {
			break
		}
		name, tail := parseReference(after)
		value, defined := s.variables[name]
		if name == "" || !defined || (len(value) > 1 && tail != "") {
			b.WriteByte('$')
			rest = after
			continue
		}
		found = true
		if len(value) > 0 {
			b.WriteString(value[0])
			more = value[1:]
		}
		rest = tail
	}
	if !found {
		return nil
	}
	return append([]string{strings.TrimSpace(b.String())}, more...)
}

// parseReference splits the text after a $ into the name, written as NAME or {NAME}, and the rest. name is "" if the text
// is no reference to a variable.
func parseReference(text string) (name, tail string) {
	inner, braces := strings.CutPrefix(text, "{")
	name = variableName.FindString(inner)
	tail = inner[len(name):]
	switch {
	case braces && strings.HasPrefix(tail, "}"):
		return name, tail[1:]
	case !braces && (tail == "" || strings.ContainsRune(" \t,)", rune(tail[0]))):
		return name, tail
	}
	return "", text
}

const repetitionSyntax = "~SEQ(NAME, FIRST, STEP, LAST), ~SEQx(...) or ~LST(NAME, VALUE, ...), and the text to repeat"

// listItemPattern matches a word of a list, or several in braces.
var listItemPattern = regexp.MustCompile(`\{[^{}]*\}|[^,{}\s]+`)

// expandRepetition expands ~SEQ(NAME, [[FIRST, [STEP,]] LAST) REST and ~LST(NAME, VALUE, ...) REST: REST once for each value.
func (s *source) expandRepetition(at Position, line string, depth, steps int) error {
	head, rest, closed := strings.Cut(line, ")")
	kind, inner, opened := strings.Cut(head, "(")
	kind = strings.TrimSpace(kind)
	if put := s.expandVariables(inner); put != nil {
		inner = put[0]
	}
	items := listItemPattern.FindAllString(inner, -1)
	if !closed || !opened || len(items) < 2 {
		return at.Errorf("found %s; understood: %s", head, repetitionSyntax)
	}
	values := items[1:]
	if kind != "~LST" {
		var ok bool
		values, ok = expandSequence(kind, values)
		if !ok {
			return at.Errorf("found %s; understood: %s", head, repetitionSyntax)
		}
	}
	names := splitBracedList(items[0])
	for _, value := range values {
		words := splitBracedList(value)
		if len(words) != len(names) {
			return at.Errorf("found %s; understood: as many values as names, such as ~LST({A, B}, {1, 2}, {3, 4})", head)
		}
		for i, name := range names {
			s.variables[name] = []string{words[i]}
		}
		if err := s.expandLine(at, strings.TrimSpace(rest), depth, steps+1); err != nil {
			return err
		}
	}
	return nil
}

// splitBracedList returns the words of {A, B}, or the one word without braces.
func splitBracedList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("{}, \t", r) })
}

// expandSequence returns the numbers that the arguments of ~SEQ or ~SEQx describe. It stops after more than maxLines
// numbers, which no configuration may exceed.
func expandSequence(kind string, words []string) (all []string, ok bool) {
	bases := map[string]int{"~SEQ": 10, "~SEQx": 16}
	base := bases[kind]
	var n []int64
	for _, word := range words {
		v, err := strconv.ParseInt(word, 0, 32)
		if err != nil {
			return nil, false
		}
		n = append(n, v)
	}
	first, step, last, ok := parseRange(n)
	if !ok || base == 0 {
		return nil, false
	}
	isInRange := func(v int64) bool { return (step > 0 && v <= last) || (step < 0 && v >= last) }
	for v := first; isInRange(v) && len(all) <= maxLines; v += step {
		all = append(all, strconv.FormatInt(v, base))
	}
	return all, true
}

// parseRange returns the range that one to three numbers mean: LAST; FIRST and LAST; FIRST, STEP and LAST.
func parseRange(n []int64) (first, step, last int64, ok bool) {
	first, step = 1, 1
	last = n[len(n)-1]
	switch len(n) {
	case 1:
		if last < 0 {
			first = -1
		}
	case 2:
		first = n[0]
	case 3:
		return n[0], n[1], last, n[1] != 0
	default:
		return 0, 0, 0, false
	}
	if first > last {
		step = -1
	}
	return first, step, last, true
}
