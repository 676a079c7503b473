package vrrpconf

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// File is a configuration with all that it includes, as one host sees it.
type File struct {
	// Root is the whole configuration as one block.
	Root *Statement
	// Host is the name that has chosen the @host lines, and Hosts has the names in all such lines.
	Host  string
	Hosts map[string]bool
	// MissingIncludes are the includes that matched no file.
	MissingIncludes []Position
	// IsPartial says that an include may have more files than this process can see.
	IsPartial bool
	// ChangedAt is the time of the newest file.
	ChangedAt time.Time
	// TouchedAt is when one of the files, or the folder of an include, was last changed in any way. Unlike ChangedAt, it
	// shows that a file was deleted, or replaced by an older one.
	TouchedAt time.Time
}

// Statement is a line of the configuration, and the statements of its block if it has one.
type Statement struct {
	At      Position
	Text    string   // as written
	Words   []string // Text split like keepalived does: "..." is one word
	IsBlock bool
	Inner   []*Statement
}

// DefaultHost returns the name by which keepalived chooses @host lines unless it is given another: the short name of this machine.
func DefaultHost() string {
	name, _ := os.Hostname() // Without a name, no such line is for this machine.
	name, _, _ = strings.Cut(name, ".")
	return name
}

// Parse reads the configuration at path as host sees it, or DefaultHost if host is "". The error is an [*Error] for the first
// mistake. The File then has what could be understood.
func Parse(path, host string) (*File, error) {
	host = cmp.Or(host, DefaultHost())
	file := &File{Root: &Statement{At: Position{File: path}}, Host: host, Hosts: map[string]bool{}}
	b := builder{open: []*Statement{file.Root}}
	s := &source{
		File: file, emit: b.addLine,
		variables: map[string][]string{"_INSTANCE": {host}, "_HASH": {"#"}, "_BANG": {"!"}, "_RANDOM": {"0"}},
	}
	s.noteMistake(s.expandFile(path, 0))
	if open := b.open[len(b.open)-1]; open != file.Root {
		if block := b.firstBraceless; block != nil {
			s.noteMistake(block.At.Errorf("%s: found no {; write its lines between { and }", block.Words[0]))
		}
		s.noteMistake(open.At.Errorf("%s: found { without its }", open.Words[0]))
	}
	return file, s.mistake
}

// builder assembles lines into a tree of statements.
type builder struct {
	open []*Statement // the blocks that are not closed yet, beginning with the file itself
	last *Statement   // the statement whose block a { would begin

	firstBraceless *Statement // the first block that has begun without a {
}

// addLine adds a statement, or begins or ends a block.
func (b *builder) addLine(at Position, text string) error {
	switch {
	case strings.TrimSpace(text) == "": // A line of no-break spaces has no word, and each Statement has one.
	case text == "{" && b.last == nil:
		return at.Errorf("found { where a word is expected")
	case text == "{":
		b.beginBlock()
	case text == "}" && len(b.open) == 1:
		return at.Errorf("found } without its {%s", b.describeLastSection())
	case text == "}":
		b.open = b.open[:len(b.open)-1]
		b.last = nil
	default:
		if b.lacksBrace() { // keepalived forgives that.
			b.firstBraceless = cmp.Or(b.firstBraceless, b.last)
			b.beginBlock()
		}
		in := b.open[len(b.open)-1]
		b.last = &Statement{At: at, Text: text, Words: splitWords(text)}
		in.Inner = append(in.Inner, b.last)
	}
	return nil
}

// describeLastSection returns a clause that names the last section, unless another block has begun after it. If a } is
// left over, that section probably lacks a {.
func (b *builder) describeLastSection() string {
	for _, s := range slices.Backward(b.open[0].Inner) {
		if slices.Contains(sections, s.Words[0]) {
			return fmt.Sprintf(", after the end of the %s that begins in line %d", s.Words[0], s.At.Line)
		}
		if s.IsBlock {
			break
		}
	}
	return ""
}

// beginBlock begins the block of the last statement.
func (b *builder) beginBlock() {
	b.last.IsBlock = true
	b.open = append(b.open, b.last)
	b.last = nil
}

// innerBlocks are the keywords that begin a block inside of one of the sections.
var innerBlocks = strings.Fields(`auth_hmac authentication group track_bfd track_file track_interface track_process
	track_script unicast_peer virtual_ipaddress virtual_ipaddress_excluded virtual_routes virtual_rules`)

// lacksBrace reports whether the last statement begins a section or one of the innerBlocks, so that a { must follow.
// Inside of one of the innerBlocks, their keywords are only names.
func (b *builder) lacksBrace() bool {
	if b.last == nil {
		return false
	}
	keyword, in := b.last.Words[0], b.open[len(b.open)-1]
	isInList := len(in.Words) > 0 && slices.Contains(innerBlocks, in.Words[0])
	isInnerBlock := len(b.last.Words) == 1 && slices.Contains(innerBlocks, keyword) && !isInList
	return isInnerBlock || slices.Contains(sections, keyword)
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
