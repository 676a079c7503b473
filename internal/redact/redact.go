package redact

import (
	"slices"
	"strings"
)

// Placeholder stands where a secret was.
const Placeholder = "[redacted]"

// maxFollowed is how many labelled secrets are looked for in the rest of a text. Each takes one more pass.
const maxFollowed = 32

// Text returns text with Placeholder in place of each secret.
func Text(text string) string { return Texts(text)[0] }

// Texts is like Text for texts that belong together, such as the two outputs of a program. A secret that has a label in
// one text is removed from all.
func Texts(texts ...string) []string {
	var marked []*markedText
	var labelled []string
	for _, text := range texts {
		m := newMarkedText(text)
		marked = append(marked, m)
		for _, value := range m.markLabelled() {
			if len(value) >= minLength && len(labelled) < maxFollowed && !slices.Contains(labelled, value) {
				labelled = append(labelled, value)
			}
		}
	}
	// An earlier Placeholder counts as a secret, so that it merges with a new one.
	secrets := slices.Concat(listRemembered(), listEnvironmentSecrets(), labelled, []string{Placeholder})
	var results []string
	for _, m := range marked {
		for _, secret := range secrets {
			m.markOccurrences(secret)
		}
		m.markForms()
		m.markQueries()
		results = append(results, m.replaceMarked())
	}
	return results
}

// markedText is a text with a mark on each byte that belongs to a secret. All rules read the original text, so that one
// rule cannot hide a label or a part of a secret from another.
type markedText struct {
	text     string
	isSecret []bool
}

func newMarkedText(text string) *markedText {
	return &markedText{text: text, isSecret: make([]bool, len(text))}
}

// mark marks text[start:end] as a secret.
func (m *markedText) mark(start, end int) {
	for i := start; i < end; i++ {
		m.isSecret[i] = true
	}
}

// replaceMarked returns the text with one Placeholder for each run of marked bytes.
func (m *markedText) replaceMarked() string {
	var b strings.Builder
	for i, isSecret := range m.isSecret {
		if !isSecret {
			b.WriteByte(m.text[i])
		} else if i == 0 || !m.isSecret[i-1] {
			b.WriteString(Placeholder)
		}
	}
	return b.String()
}

// trimPunctuation returns word without the punctuation, quotation marks and brackets that end it in a sentence.
func trimPunctuation(word string) string { return strings.TrimRight(word, `.,:;)]}>"'\`) }
