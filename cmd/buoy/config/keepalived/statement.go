package keepalived

import (
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/cmd/buoy/config"
)

// statement is a line of the configuration, and the statements of its block if it has one.
type statement struct {
	at    position
	text  string   // as written
	words []string // text split like keepalived does: "..." is one word
	block bool
	inner []*statement

	read      bool // A setting of buoy depends on the statement.
	isSection bool // The statements in the block are marked as read one by one.
}

// readAll returns the statements with one of the keywords in the block of s, and marks them as read.
func (s *statement) readAll(keywords ...string) []*statement {
	var found []*statement
	for _, n := range s.inner {
		if slices.Contains(keywords, n.words[0]) {
			n.read = true
			found = append(found, n)
		}
	}
	return found
}

// readLast returns the last statement that readAll finds, or nil. For most keywords, keepalived uses the last statement.
func (s *statement) readLast(keywords ...string) *statement {
	return lastStatement(s.readAll(keywords...))
}

func lastStatement(statements []*statement) *statement {
	if len(statements) == 0 {
		return nil
	}
	return statements[len(statements)-1]
}

// listInnerLines returns the lines inside of blocks.
func listInnerLines(blocks []*statement) []*statement {
	var all []*statement
	for _, b := range blocks {
		all = append(all, b.inner...)
	}
	return all
}

// findUnread returns the statements on which no setting of buoy depends.
func (s *statement) findUnread() []*statement {
	var found []*statement
	for _, n := range s.inner {
		switch {
		case n.isSection:
			found = append(found, n.findUnread()...)
		case !n.read:
			found = append(found, n)
		}
	}
	return found
}

// arg returns the i-th word after the keyword. It returns "" if there is no such word, or if s is nil.
func (s *statement) arg(i int) string {
	if s == nil || i >= len(s.words) {
		return ""
	}
	return s.words[i]
}

// keyword returns the first word, or "" if s is nil.
func (s *statement) keyword() string { return s.arg(0) }

// isOn reports whether the statement turns a switch on. A switch without a value is on.
func (s *statement) isOn() bool {
	return s != nil && slices.Contains([]string{"", "on", "true", "yes"}, s.arg(1))
}

// userName matches the user that may follow the program of a notify.
var userName = regexp.MustCompile(`^[a-z_][a-z0-9_-]*$`)

// parseCommand returns the program that the statement runs, with its arguments. argv is nil if there is no program, or if
// a quotation is not closed. unquotedArgs are the trailing arguments that stand outside of the quotation marks, which
// keepalived does not pass: it reads only one word.
func (s *statement) parseCommand() (argv, unquotedArgs []string) {
	all, err := config.SplitCommand(s.text)
	if err != nil || len(all) < 2 {
		return nil, nil
	}
	argv, _ = config.SplitCommand(all[1])
	states := []string{"master", "backup", "fault", "stop", "start", "up", "down"} // These words are arguments, not user names.
	if len(all) > 2 && (s.words[0] == "script" || !userName.MatchString(all[2]) || slices.Contains(states, all[2])) {
		unquotedArgs = all[2:]
	}
	return append(argv, unquotedArgs...), unquotedArgs
}

// parseConfig parses the configuration at path as the given host sees it. It returns the whole file as one block, and the
// source that expanded it.
func parseConfig(path, host string) (file *statement, s *source, err error) {
	file = &statement{at: position{file: path}}
	b := builder{open: []*statement{file}}
	s = &source{
		host: host, emit: b.addLine, hosts: map[string]bool{},
		variables: map[string][]string{"_INSTANCE": {host}, "_HASH": {"#"}, "_BANG": {"!"}, "_RANDOM": {"0"}},
	}
	if err := s.expandFile(path, 0); err != nil {
		return nil, nil, err
	}
	if open := lastStatement(b.open); open != file {
		return nil, nil, open.at.errorf("%s: found { without its }", open.words[0])
	}
	return file, s, nil
}

// builder assembles lines into a tree of statements.
type builder struct {
	open []*statement // the blocks that are not closed yet, beginning with the file itself
	last *statement   // the statement whose block a { would begin
}

// addLine adds a statement, or begins or ends a block.
func (b *builder) addLine(at position, text string) error {
	in := lastStatement(b.open)
	switch {
	case text == "{" && b.last == nil:
		return at.errorf("found { where a word is expected")
	case text == "{":
		b.last.block = true
		b.open = append(b.open, b.last)
		b.last = nil
	case text == "}" && len(b.open) == 1:
		return at.errorf("found } without its {")
	case text == "}":
		b.open = b.open[:len(b.open)-1]
		b.last = nil
	default:
		b.last = &statement{at: at, text: text, words: splitWords(text)}
		in.inner = append(in.inner, b.last)
	}
	return nil
}

// splitWords splits text at spaces, except within "...". A missing closing " is assumed at the end of the line.
func splitWords(text string) []string {
	var out []string
	for {
		text = strings.TrimSpace(text)
		if text == "" {
			return out
		}
		if inner, quoted := strings.CutPrefix(text, `"`); quoted {
			word, rest, _ := strings.Cut(inner, `"`)
			out, text = append(out, word), rest
			continue
		}
		end := strings.IndexAny(text, " \t\f\v\r\"")
		if end < 0 {
			end = len(text)
		}
		out, text = append(out, text[:end]), text[end:]
	}
}
