package keepalived

import (
	"slices"

	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// statement is a line of the configuration, and the statements of its block if it has one.
type statement struct {
	at    vrrpconf.Position
	text  string   // as written
	words []string // text split like keepalived does: "..." is one word
	block bool
	inner []*statement

	read      bool // A setting of buoy depends on the statement.
	isSection bool // The statements in the block are marked as read one by one.
}

// findAll returns the statements with one of the keywords in the block of s.
func (s *statement) findAll(keywords ...string) []*statement {
	var found []*statement
	for _, n := range s.inner {
		if slices.Contains(keywords, n.words[0]) {
			found = append(found, n)
		}
	}
	return found
}

// readAll is like findAll, and marks the statements as read.
func (s *statement) readAll(keywords ...string) []*statement {
	found := s.findAll(keywords...)
	for _, n := range found {
		n.read = true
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

// newStatement returns a statement of the parser, with all that it contains, as unread.
func newStatement(parsed *vrrpconf.Statement) *statement {
	s := &statement{at: parsed.At, text: parsed.Text, words: parsed.Words, block: parsed.IsBlock}
	for _, inner := range parsed.Inner {
		s.inner = append(s.inner, newStatement(inner))
	}
	return s
}
