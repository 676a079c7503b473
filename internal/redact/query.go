package redact

import (
	"regexp"
	"strings"

	"github.com/buoy-lb/buoy/internal/oneline"
)

var (
	// anyQueryPattern matches a question mark with the rest of its word, if that is a query: the word has a slash
	// before the question mark, or a parameter follows. So it also finds the query in the first line of a request.
	anyQueryPattern = regexp.MustCompile(`/[^\s"?]*\?([^\s"]+)|\?([\w.-]+=[^\s"]*)`)
	// httpQueryPattern matches a whole HTTP URL that has a query.
	httpQueryPattern = regexp.MustCompile(`(?i)https?://[^\s"?]*\?[^\s"]+`)
)

func (m *markedText) markQueries() {
	for _, at := range anyQueryPattern.FindAllStringSubmatchIndex(m.text, -1) {
		start := max(at[2], at[4]) // One of the two groups has matched.
		m.mark(start, start+len(trimPunctuation(m.text[start:at[1]])))
	}
}

// WithoutQueries returns text without the queries of its HTTP URLs. It changes nothing else, so it suits any text that
// a member has sent or stored.
func WithoutQueries(text string) string {
	if !strings.Contains(text, "?") { // Most texts have none, and this is much faster than the pattern.
		return text
	}
	return httpQueryPattern.ReplaceAllStringFunc(text, func(match string) string {
		address, query, _ := strings.Cut(match, "?")
		if strings.HasPrefix(query, Placeholder) {
			return match
		}
		return address + query[len(trimPunctuation(query)):]
	})
}

// RemoveQueries applies WithoutQueries to each string in the value that pointer points at.
func RemoveQueries(pointer any) { oneline.CleanFields(pointer, WithoutQueries) }

// URL returns the form of a configured URL that may be shown. It has no query, because that is the only place where the
// configuration allows a password.
func URL(address string) string {
	shown, _, _ := strings.Cut(address, "?")
	return shown
}
