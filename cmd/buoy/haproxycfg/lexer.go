package haproxycfg

import (
	"slices"
	"strings"
)

// word is a word of a line: as HAProxy reads it, and as the file spells it.
type word struct{ text, raw string }

// split returns the words of a line, without its comment, and the comment with its #.
func split(s string) (words []word, comment string) {
	var text strings.Builder
	quote, start := byte(0), -1
	end := func(i int) {
		if start >= 0 {
			words = append(words, word{text.String(), s[start:i]})
		}
		text.Reset()
		start = -1
	}
	for i := 0; i < len(s); i++ {
		c := s[i]
		if quote == 0 && strings.IndexByte(" \t\r\n", c) >= 0 {
			end(i)
			continue
		}
		if quote == 0 && c == '#' {
			end(i)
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
	end(len(s))
	return words, ""
}

// line is a line of the file that is not empty.
type line struct {
	at     int // its index in the file
	words  []word
	nested bool // within .if
}

// begins reports whether the line begins with these words.
func (l line) begins(with ...string) bool {
	return len(l.words) >= len(with) && slices.EqualFunc(l.words[:len(with)], with, func(w word, s string) bool { return w.text == s })
}

// has reports whether one of the words after the first two is the option.
func (l line) has(option string) bool {
	return len(l.words) > 2 && slices.ContainsFunc(l.words[2:], func(w word) bool { return w.text == option })
}

// word returns the text of a word; "" if the line is shorter.
func (l line) word(i int) string {
	if i < len(l.words) {
		return l.words[i].text
	}
	return ""
}
