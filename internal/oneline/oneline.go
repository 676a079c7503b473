// Package oneline makes text from other programs and machines safe to show in a terminal, a log, a mail or a status. Callers
// clean the text where it enters buoy.
package oneline

import (
	"slices"
	"strings"
)

// maxLength is how many characters of a text are shown.
const maxLength = 300

// Of returns s in one line, without unprintable characters and cut to 300 characters.
func Of(s string) string { return Within(s, maxLength) }

// Within is like Of, but cuts s to length characters.
func Within(s string, length int) string {
	s = strings.Join(strings.Fields(Clean(s)), " ")
	if r := []rune(s); len(r) > length {
		return string(r[:length]) + "…"
	}
	return s
}

// WithoutNumbers returns text without the words that contain digits. It lets callers recognise the same error again although
// its request numbers and times differ.
func WithoutNumbers(text string) string {
	words := strings.Fields(text)
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return strings.ContainsAny(w, "0123456789") }), " ")
}
