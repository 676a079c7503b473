package config

import (
	"fmt"
	"slices"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

// section is one mapping. Each key is read once by a getter of values.go, so finish knows which keys exist.
type section struct {
	*document
	path     string          // "checks[0].haproxy"; "": top level
	start    *token.Position // the position of problems with absent keys
	other    ast.Node        // the value, if it is no mapping
	entries  map[string]entry
	order    []string // keys in the order of the file
	known    []string // keys that getters have read
	required []requirement
	kinds    []string // exactly one of these keys is required
}

type requirement struct{ key, allowed string }

type entry struct {
	key   *token.Position
	value ast.Node // nil: no value
}

// section returns the mapping n. It has no keys if n is something else, which finish reports, or nil: no value
// (`digitalocean:`) means all defaults.
func (d *document) section(path string, n ast.Node, start *token.Position) *section {
	s := &section{document: d, path: path, start: start, entries: map[string]entry{}}
	d.sections = append(d.sections, s)
	m, ok := n.(*ast.MappingNode)
	if !ok {
		s.other = n
		return s
	}
	for _, pair := range m.Values {
		key := pair.Key.GetToken()
		if first, twice := s.entries[key.Value]; twice {
			d.fail(key.Position, "%s: given twice, first on line %d; keep one", s.name(key.Value), first.key.Line)
			continue
		}
		s.entries[key.Value] = entry{key.Position, notNull(pair.Value)}
		s.order = append(s.order, key.Value)
	}
	return s
}

func (s *section) name(key string) string {
	if s.path == "" {
		return key
	}
	return s.path + "." + key
}

// get returns the value of key, nil if it is absent, and records that the key exists.
func (s *section) get(key string) ast.Node {
	if !slices.Contains(s.known, key) {
		s.known = append(s.known, key)
	}
	return s.entries[key].value
}

// given reports whether key is present, with a value or without.
func (s *section) given(key string) bool {
	_, given := s.entries[key]
	return given
}

// has reports whether key has a value other than "" and [].
func (s *section) has(key string) bool {
	n := s.entries[key].value
	if list, ok := n.(*ast.SequenceNode); ok {
		return len(list.Values) > 0
	}
	return n != nil && n.GetToken().Value != ""
}

// at returns the position of key, or that of the section if the key is absent.
func (s *section) at(key string) *token.Position {
	if e, ok := s.entries[key]; ok {
		return e.key
	}
	return s.start
}

// wrong records that the value of key is not what is allowed.
func (s *section) wrong(key, allowed string) {
	n := s.entries[key].value
	s.fail(at(n), "%s: found %s; allowed: %s", s.name(key), describe(n), allowed)
}

// require makes finish record a problem if key is absent or empty. Its getter reports other problems.
func (s *section) require(key, allowed string) {
	s.required = append(s.required, requirement{key, allowed})
}

// child returns the mapping of key. If it is absent, all getters of the child return their defaults.
func (s *section) child(key string) *section {
	return s.section(s.name(key), s.get(key), s.at(key))
}

// kind returns which of the keys in kinds is given. finish records a problem unless it is exactly one.
func (s *section) kind(kinds []string) string {
	s.kinds, s.known = kinds, append(s.known, kinds...)
	if i := slices.IndexFunc(kinds, s.given); i >= 0 {
		return kinds[i]
	}
	return ""
}

// list returns the elements of key. given is false if the key is absent or has no value.
func (s *section) list(key string) (nodes []ast.Node, given bool) {
	n := s.get(key)
	if n == nil {
		return nil, false
	}
	seq, ok := n.(*ast.SequenceNode)
	if !ok {
		s.wrong(key, "a list: items in [ ], or one a line after \"- \"")
		return nil, true
	}
	return seq.Values, true
}

// notNull returns nil for a null value, so that the key counts as absent.
func notNull(n ast.Node) ast.Node {
	if _, null := n.(*ast.NullNode); null {
		return nil
	}
	return n
}

// at returns the position of n. The token of a block mapping is the colon after its first key, so that key counts.
func at(n ast.Node) *token.Position {
	if m, ok := n.(*ast.MappingNode); ok && !m.IsFlowStyle && len(m.Values) > 0 {
		return m.Values[0].Key.GetToken().Position
	}
	return n.GetToken().Position
}

// describe returns what was found, for an error message.
func describe(n ast.Node) string {
	tk := n.GetToken()
	switch n.(type) {
	case *ast.IntegerNode, *ast.FloatNode, *ast.InfinityNode, *ast.NanNode:
		return "the number " + tk.Value
	case *ast.BoolNode:
		return tk.Value
	case *ast.SequenceNode:
		return "a list"
	case *ast.LiteralNode:
		return "a block of text"
	case *ast.MappingNode:
		return "a mapping"
	case *ast.NullNode:
		return "nothing"
	case *ast.AnchorNode, *ast.AliasNode, *ast.TagNode:
		return fmt.Sprintf("%q (anchors, aliases and tags are not supported: write the value out)", n.String())
	}
	return fmt.Sprintf("%q", tk.Value)
}
