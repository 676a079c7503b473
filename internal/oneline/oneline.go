// Package oneline makes text that others have written fit for a terminal, a log, a mail and a status. Callers clean
// such text where it enters.
package oneline

import (
	"slices"
	"strings"
)

// longest is how many characters of a text are shown.
const longest = 300

// Of returns s in one line, without unprintable characters and cut to 300 characters.
func Of(s string) string { return Within(s, longest) }

// Within is like Of, with another number of characters.
func Within(s string, length int) string {
	s = strings.Join(strings.Fields(Clean(s)), " ")
	if r := []rune(s); len(r) > length {
		return string(r[:length]) + "…"
	}
	return s
}

// WithoutNumbers returns text without the words that contain digits: request numbers and times differ although the
// error is the same.
func WithoutNumbers(text string) string {
	words := strings.Fields(text)
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return strings.ContainsAny(w, "0123456789") }), " ")
}
