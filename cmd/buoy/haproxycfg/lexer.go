package haproxycfg

import (
	"iter"
	"strings"
)

// word is one word of a line. text is the word as HAProxy reads it, and raw has its quotes and backslashes.
type word struct{ text, raw string }

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// cutWord returns the first word of a line, and what follows it. If the line has no word, w.raw is "", and rest is the
// comment including the #. cutWord allocates only for a word with quotes or backslashes.
func cutWord(s string) (w word, rest string) {
	for s != "" && isSpace(s[0]) {
		s = s[1:]
	}
	for i := range len(s) {
		switch c := s[i]; {
		case isSpace(c), c == '#':
			return word{s[:i], s[:i]}, s[i:]
		case c == '"', c == '\'', c == '\\':
			return cutQuotedWord(s)
		}
	}
	return word{s, s}, ""
}

// cutQuotedWord is cutWord for a line that begins with a word that has quotes or backslashes.
func cutQuotedWord(s string) (w word, rest string) {
	var text strings.Builder
	quote, i := byte(0), 0
	for ; i < len(s) && (quote != 0 || (!isSpace(s[i]) && s[i] != '#')); i++ {
		switch c := s[i]; {
		case quote != 0 && c == quote:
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
	return word{text.String(), s[:i]}, s[i:]
}

// line is a line of the file. Its words are split only when they are needed, because that takes many times the memory.
type line struct {
	text        string // as in the file, with the indentation and the comment
	index       int    // the number of lines above it
	conditional bool   // whether the line is within an .if block
}

// wordsFrom returns the words of the line, from the word with this index on.
func (l line) wordsFrom(first int) iter.Seq[word] {
	return func(yield func(word) bool) {
		rest := l.text
		for i := 0; ; i++ {
			var w word
			if w, rest = cutWord(rest); w.raw == "" || (i >= first && !yield(w)) {
				return
			}
		}
	}
}

// beginsWith reports whether the line begins with these words.
func (l line) beginsWith(with ...string) bool {
	rest := l.text
	for _, text := range with {
		var w word
		if w, rest = cutWord(rest); w.text != text {
			return false
		}
	}
	return true
}

// hasWord reports whether the line has this word, at the index first or later.
func (l line) hasWord(first int, text string) bool {
	for w := range l.wordsFrom(first) {
		if w.text == text {
			return true
		}
	}
	return false
}

// hasOption reports whether one of the words after the first two is the option.
func (l line) hasOption(option string) bool { return l.hasWord(2, option) }

// wordAt returns the text of the word with index i, or "" if the line is shorter.
func (l line) wordAt(i int) string {
	for w := range l.wordsFrom(i) {
		return w.text
	}
	return ""
}

// listValues returns the word after each occurrence of the option.
func (l line) listValues(option string) (values []string) {
	follows := false
	for w := range l.wordsFrom(0) {
		if follows {
			values = append(values, w.text)
		}
		follows = w.text == option
	}
	return values
}

// comment returns the line's comment including the #, or "".
func (l line) comment() string {
	w, rest := cutWord(l.text)
	for w.raw != "" {
		w, rest = cutWord(rest)
	}
	return rest
}

// indent returns the white space at the start of the line.
func (l line) indent() string { return l.text[:len(l.text)-len(strings.TrimLeft(l.text, " \t"))] }

// cursor is a position in the text of a file, at the start of a line.
type cursor struct {
	offset int // in bytes
	index  int // of the line
	depth  int // of the .if blocks around the line
}

// readLine returns the next line of text with its first word, and moves the cursor behind it. It skips comments, empty
// lines and directives such as .if. ok is false at the end.
func (c *cursor) readLine(text string) (l line, keyword string, ok bool) {
	for raw := range strings.Lines(text[c.offset:]) {
		l = line{text: raw, index: c.index, conditional: c.depth > 0}
		c.offset += len(raw)
		c.index++
		switch first, _ := cutWord(raw); {
		case first.text == ".if":
			c.depth++
		case first.text == ".endif":
			c.depth--
		case first.raw != "" && !strings.HasPrefix(first.text, "."):
			return l, first.text, true
		}
	}
	return line{}, "", false
}
