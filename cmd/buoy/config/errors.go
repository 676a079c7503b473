package config

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/buoy-lb/buoy/internal/redact"
)

// Error holds all problems of one configuration file. [Load] and [Parse] return no other type of error, and commands
// exit with status 2 on it.
type Error struct {
	File     string
	Problems []Problem // in the order of the file
	Err      error     // why the file could not be read; Problems is then empty
}

// Problem is one mistake in a configuration file, with its position.
type Problem struct {
	Line, Column int    // counted from 1; both are 0 for a problem of the whole file
	Source       string // the text of the line
	Message      string // names the key, what was found and what is allowed
}

// Error returns "file:line:column: message" and the wrong line for each problem.
func (e *Error) Error() string {
	if e.Err != nil {
		return fmt.Sprintf("configuration %s: %v", e.File, e.Err)
	}
	var b strings.Builder
	for i, p := range e.Problems {
		if i > 0 {
			b.WriteByte('\n')
		}
		if p.Line == 0 {
			fmt.Fprintf(&b, "%s: %s", e.File, p.Message)
			continue
		}
		source, before := p.shortenSource()
		fmt.Fprintf(&b, "%s:%d:%d: %s\n%5d | %s\n      | %s^",
			e.File, p.Line, p.Column, p.Message, p.Line, source, strings.Repeat(" ", before))
	}
	return b.String()
}

// shortenSource returns the part of a long line that surrounds the problem, and the number of its characters that precede
// the problem.
func (p Problem) shortenSource() (source string, before int) {
	const near = 100 // characters to keep on each side
	line, before := []rune(p.Source), p.Column-1
	if end := before + near; len(line) > end {
		line = append(line[:end], '…')
	}
	if skip := before - near; skip > 0 && skip < len(line) {
		line, before = line[skip:], near
		line[0] = '…'
	}
	return string(line), before
}

// Unwrap returns why the file could not be read.
func (e *Error) Unwrap() error { return e.Err }

// Printable returns text without secrets and control characters. Operators paste secrets in place of a file name, and
// errors are logged.
func Printable(text string) string { return Printablef("%s", text) }

// Printablef formats a message without control characters, and without the secrets that its arguments may hold.
func Printablef(format string, args ...any) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsPrint(r):
			return r
		case r == '\t':
			return ' '
		}
		return '?'
	}, redact.Sprintf(format, args...))
}

// findSimilarName returns the name that is most similar to word, or "" if no name is similar enough.
func findSimilarName(word string, names []string) string {
	word = strings.ReplaceAll(strings.ToLower(word), "-", "_")
	best, bestDistance := "", min(len(word)/3, 2)+1
	for _, name := range names {
		distance := countDifferingLetters(word, name)
		if len(word) >= 3 && (strings.HasPrefix(name, word) || strings.HasSuffix(name, word)) {
			distance = min(distance, 1)
		}
		if distance < bestDistance {
			best, bestDistance = name, distance
		}
	}
	return best
}

// countDifferingLetters returns the length of the longer word after removing the prefix and the suffix that both words
// share.
func countDifferingLetters(a, b string) int {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return max(len(a), len(b))
}
