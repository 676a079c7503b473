package view

import (
	"slices"
	"time"
)

// This file has the arithmetic of stretches of time.

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// measureSpans returns the sum of the lengths of the spans.
func measureSpans(spans []Span) (total time.Duration) {
	for _, span := range spans {
		total += span.Until.Sub(span.At)
	}
	return total
}

// uniteSpans returns the times that any of the spans covers, the oldest first.
func uniteSpans(spans []Span) (united []Span) {
	for _, span := range slices.SortedFunc(slices.Values(spans), compareSpans) {
		if n := len(united); n > 0 && !span.At.After(united[n-1].Until) {
			united[n-1].Until = latest(united[n-1].Until, span.Until)
		} else {
			united = append(united, span)
		}
	}
	return united
}

func compareSpans(a, b Span) int { return a.At.Compare(b.At) }

// subtractSpans returns the parts of whole that none of the others covers, the oldest first.
func subtractSpans(whole Span, others []Span) (rest []Span) {
	for _, other := range uniteSpans(others) {
		if before := earliest(other.At, whole.Until); before.After(whole.At) {
			part := whole
			part.Until = before
			rest = append(rest, part)
		}
		whole.At = latest(whole.At, other.Until)
	}
	if whole.Until.After(whole.At) {
		rest = append(rest, whole)
	}
	return rest
}
