package redact

import (
	"fmt"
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

// Sprintf is like fmt.Sprintf for a message of buoy that quotes other text. It removes the secrets from the arguments,
// as [Texts] does. The format stays whole: a word of buoy such as "authentication:" is not the label of a secret.
func Sprintf(format string, args ...any) string {
	var values []string
	collectors := make([]any, len(args))
	for i, arg := range args {
		collectors[i] = collector{arg, &values}
	}
	rest := fmt.Sprintf(format, collectors...)
	var message strings.Builder
	for _, value := range Texts(values...) {
		var own string
		own, rest, _ = strings.Cut(rest, gap)
		message.WriteString(own + value)
	}
	return message.String() + rest
}

// gap marks the place of an argument in a message. No format contains it.
const gap = "\x00"

// collector is an argument that appends its formatted text to values, and leaves a gap in the message.
type collector struct {
	arg    any
	values *[]string
}

func (c collector) Format(message fmt.State, verb rune) {
	*c.values = append(*c.values, fmt.Sprintf(fmt.FormatString(message, verb), c.arg))
	fmt.Fprint(message, gap)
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
