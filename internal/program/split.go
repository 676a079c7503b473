package program

import (
	"errors"
	"strings"
	"unicode"
)

// Split splits a line at its spaces, except within '...' and "...". Outside of '...', a backslash escapes the
// next character. No other character has a meaning, because there is no shell.
func Split(line string) (argv []string, err error) {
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
