package config

import (
	"errors"
	"path"
	"strings"
	"unicode"

	"github.com/goccy/go-yaml/ast"
)

const argvAllowed = `[/absolute/path/of/the/program, argument, ...], or the same as one text with spaces; it runs without a shell`

// readArgv reads a command and its arguments. They are written as a list or, as in keepalived, as one string.
func (s *section) readArgv(key string) (argv []string) {
	switch n := s.readValueNode(key).(type) {
	case nil:
		return nil
	case *ast.SequenceNode:
		argv = readList(s, key, func(n ast.Node) (text, allowed string) {
			text, ok := asString(n)
			if !ok {
				allowed = "text" + suggestQuotes(n)
			}
			return text, allowed
		})
	case *ast.StringNode:
		var err error
		argv, err = SplitCommand(n.Value)
		if err != nil {
			s.addProblem(findPosition(n), "%s: found %s: %v; allowed: %s", s.qualifyKey(key), describeNode(n), err, argvAllowed)
		}
	default:
		s.rejectValue(key, argvAllowed)
	}
	if len(argv) > 0 && !path.IsAbs(argv[0]) {
		s.addProblem(s.findKeyPosition(key), "%s: found %q; allowed: %s", s.qualifyKey(key), argv, argvAllowed)
	}
	return argv
}

// SplitCommand splits a line at its spaces, except within '...' and "...". Outside of '...', a backslash escapes the
// next character. No other character has a meaning, because there is no shell.
func SplitCommand(line string) (argv []string, err error) {
	var word strings.Builder
	var quote rune   // the open quotation mark, or 0
	inside := false  // within a word
	literal := false // after a backslash
	for _, r := range line {
		switch {
		case literal:
			word.WriteRune(r)
			literal = false
		case r == '\\' && quote != '\'':
			literal, inside = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote, inside = r, true
		case quote == 0 && unicode.IsSpace(r):
			if inside {
				argv = append(argv, word.String())
			}
			word.Reset()
			inside = false
		default:
			word.WriteRune(r)
			inside = true
		}
	}
	if literal || quote != 0 {
		return nil, errors.New("a quotation mark is not closed")
	}
	if inside {
		argv = append(argv, word.String())
	}
	return argv, nil
}
