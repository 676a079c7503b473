package output

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"
)

const (
	// minTextWidth is the narrowest column for text beside a label. With less room, the terminal breaks the lines.
	minTextWidth = 20
	// helpWidth is the width of help texts, except on a terminal that is narrower.
	helpWidth = 80
)

// verbatimLine matches lines that must not be wrapped: the lines of a diff, and numbered lines of a configuration.
var verbatimLine = regexp.MustCompile(`^( |\d+ \| )`)

// unbreakableWord matches a word or a quoted text. A quoted command stays on one line, so that it can be copied.
var unbreakableWord = regexp.MustCompile("(?:\"[^\"]*\"|`[^`]*`|\\S)+")

// wrapText breaks the lines of text between words, so that no line is longer than width (0 means unlimited). The text
// begins after indent letters, and so does each further line, unless its first word needs the whole width. Lines that are
// quoted from files stay as they are.
func wrapText(text string, indent, width int) string {
	if width-indent < minTextWidth {
		return text
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if indent+utf8.RuneCountInString(line) > width && !verbatimLine.MatchString(line) {
			lines[i] = wrapLine(line, indent, width)
		}
	}
	return strings.Join(lines, "\n")
}

func wrapLine(text string, indent, width int) string {
	var words []string
	for _, next := range unbreakableWord.FindAllString(text, -1) {
		if utf8.RuneCountInString(next) > width {
			words = append(words, strings.Fields(next)...)
		} else {
			words = append(words, next)
		}
	}
	var b strings.Builder
	column := indent
	for i, next := range words {
		n := utf8.RuneCountInString(next)
		switch {
		case i > 0 && column+1+n <= width:
			b.WriteString(" ")
			column++
		case indent+n > width:
			b.WriteString("\n")
			column = 0
		case i > 0:
			b.WriteString("\n" + strings.Repeat(" ", indent))
			column = indent
		}
		b.WriteString(next)
		column += n
	}
	return b.String()
}

// Help prints a help text. It wraps paragraphs, and keeps each description beside its flag or command.
func Help(w io.Writer, text string) {
	fmt.Fprint(w, formatHelp(text, min(cmp.Or(Width(w), helpWidth), helpWidth)))
}

// descriptionLine matches a flag or a command, the spaces after it and its description, but not an example with a comment.
var descriptionLine = regexp.MustCompile(`^( +\S+(?: \S+)*  +)([^ #].*)$`)

// formatHelp wraps the paragraphs and descriptions of a help text to width.
func formatHelp(text string, width int) string {
	var lines []string
	inParagraph := false // the previous line belongs to a paragraph
	for line := range strings.SplitSeq(text, "\n") {
		if d := descriptionLine.FindStringSubmatch(line); d != nil {
			line = d[1] + wrapText(d[2], len(d[1]), width)
		}
		isProse := line != "" && line[0] != ' '
		if isProse && inParagraph {
			lines[len(lines)-1] += " " + line
		} else {
			lines = append(lines, line)
		}
		inParagraph = isProse
	}
	return wrapText(strings.Join(lines, "\n"), 0, width)
}
