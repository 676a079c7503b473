package haproxycfg

import (
	"slices"
	"strings"
)

// word is one word of a line. text is the word as HAProxy reads it, and raw has its quotes and backslashes.
type word struct{ text, raw string }

// splitWords returns the words of a line, and its comment including the #.
func splitWords(s string) (words []word, comment string) {
	var text strings.Builder
	quote, start := byte(0), -1
	endWord := func(i int) {
		if start >= 0 {
			words = append(words, word{text.String(), s[start:i]})
		}
		text.Reset()
		start = -1
	}
	for i := 0; i < len(s); i++ {
		c := s[i]
		if quote == 0 && strings.IndexByte(" \t\r\n", c) >= 0 {
			endWord(i)
			continue
		}
		if quote == 0 && c == '#' {
			endWord(i)
			return words, s[i:]
		}
		if start < 0 {
			start = i
		}
		switch {
		case c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case c == '\\' && quote != '\'' && i+1 < len(s):
			i++
			text.WriteByte(s[i])
		default:
			text.WriteByte(c)
		}
	}
	endWord(len(s))
	return words, ""
}

// line is a line of the file that is not empty.
type line struct {
	index       int // the line's index in file.lines
	words       []word
	conditional bool // whether the line is within an .if block
}

// beginsWith reports whether the line begins with these words.
func (l line) beginsWith(with ...string) bool {
	return len(l.words) >= len(with) && slices.EqualFunc(l.words[:len(with)], with, func(w word, s string) bool { return w.text == s })
}

// hasOption reports whether one of the words after the first two is the option.
func (l line) hasOption(option string) bool {
	return len(l.words) > 2 && slices.ContainsFunc(l.words[2:], func(w word) bool { return w.text == option })
}

// wordAt returns the text of the word with index i, or "" if the line is shorter.
func (l line) wordAt(i int) string {
	if i < len(l.words) {
		return l.words[i].text
	}
	return ""
}
