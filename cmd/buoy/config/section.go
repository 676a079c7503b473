package config

import (
	"fmt"
	"slices"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

// section is one YAML mapping that is being read. Its read methods record each key that they look up, so validateKeys can
// tell which keys of the file are unknown.
type section struct {
	*document
	path       string          // such as "checks[0].haproxy"; empty at the top level
	start      *token.Position // the position of problems with absent keys
	nonMapping ast.Node        // the value, if it is not a mapping
	// mappingExample is shown for nonMapping if the operator chooses the keys.
	mappingExample string
	entries        map[string]entry
	keysInFile     []string // keys in the order of the file
	knownKeys      []string // keys that the read methods have looked up
	required       []requirement
	kinds          []string // exactly one of these keys is required
}

// requirement is a key that must have a value, and the description of that value for the error.
type requirement struct{ key, allowed string }

// entry is the position of a key, and its value.
type entry struct {
	key   *token.Position
	value ast.Node // nil if the key has no value
}

// newSection returns the section for the mapping n. If n is nil, as for `digitalocean:` without a value, all keys have
// their defaults. If n is not a mapping, the section is empty too, and validateKeys reports the problem.
func (d *document) newSection(path string, n ast.Node, start *token.Position) *section {
	s := &section{document: d, path: path, start: start, entries: map[string]entry{}}
	d.sections = append(d.sections, s)
	m, ok := n.(*ast.MappingNode)
	if !ok {
		s.nonMapping = n
		return s
	}
	for _, pair := range m.Values {
		key := pair.Key.GetToken()
		if first, twice := s.entries[key.Value]; twice {
			d.addProblem(key.Position, "%s: given twice, first on line %d; keep one", s.qualifyKey(key.Value), first.key.Line)
			continue
		}
		s.entries[key.Value] = entry{key.Position, dropNull(pair.Value)}
		s.keysInFile = append(s.keysInFile, key.Value)
	}
	return s
}

// qualifyKey returns the full name of key, such as node.listen.
func (s *section) qualifyKey(key string) string {
	if s.path == "" {
		return key
	}
	return s.path + "." + key
}

// readValueNode returns the value of key, or nil if the key is absent. It records the key as known.
func (s *section) readValueNode(key string) ast.Node {
	if !slices.Contains(s.knownKeys, key) {
		s.knownKeys = append(s.knownKeys, key)
	}
	return s.entries[key].value
}

// hasKey reports whether key is present, with a value or without.
func (s *section) hasKey(key string) bool {
	_, given := s.entries[key]
	return given
}

// hasValue reports whether key has a value other than "" and [].
func (s *section) hasValue(key string) bool {
	n := s.entries[key].value
	if list, ok := n.(*ast.SequenceNode); ok {
		return len(list.Values) > 0
	}
	return n != nil && n.GetToken().Value != ""
}

// findKeyPosition returns the position of key, or the position of the section if the key is absent.
func (s *section) findKeyPosition(key string) *token.Position {
	if e, ok := s.entries[key]; ok {
		return e.key
	}
	return s.start
}

// rejectValue records a problem with the value of key. allowed describes the valid values.
func (s *section) rejectValue(key, allowed string) {
	n := s.entries[key].value
	s.addProblem(findPosition(n), "%s: found %s; allowed: %s", s.qualifyKey(key), describeNode(n), allowed)
}

// requireKey makes validateKeys record a problem if key is absent or empty. The method that reads the key reports invalid
// values.
func (s *section) requireKey(key, allowed string) {
	s.required = append(s.required, requirement{key, allowed})
}

// readSection returns the mapping under key. If the key is absent, all read methods of the result return their defaults.
func (s *section) readSection(key string) *section {
	return s.newSection(s.qualifyKey(key), s.readValueNode(key), s.findKeyPosition(key))
}

// readKind returns the first key of kinds that the section has, or "". validateKeys records a problem unless the section
// has exactly one of these keys.
func (s *section) readKind(kinds []string) string {
	s.kinds = kinds
	s.knownKeys = append(s.knownKeys, kinds...)
	if i := slices.IndexFunc(kinds, s.hasKey); i >= 0 {
		return kinds[i]
	}
	return ""
}

// readListNodes returns the elements of key. given is false if the key is absent or has no value.
func (s *section) readListNodes(key string) (nodes []ast.Node, given bool) {
	n := s.readValueNode(key)
	if n == nil {
		return nil, false
	}
	seq, ok := n.(*ast.SequenceNode)
	if !ok {
		s.rejectValue(key, "a list: items in [ ], or one a line after \"- \"")
		return nil, true
	}
	return seq.Values, true
}

// dropNull returns n, or nil if n is a null value, so that its key counts as absent.
func dropNull(n ast.Node) ast.Node {
	if _, null := n.(*ast.NullNode); null {
		return nil
	}
	return n
}

// findPosition returns the position of n. For a block mapping it returns the position of the first key, because the
// mapping's own token is the colon after that key.
func findPosition(n ast.Node) *token.Position {
	if m, ok := n.(*ast.MappingNode); ok && !m.IsFlowStyle && len(m.Values) > 0 {
		return m.Values[0].Key.GetToken().Position
	}
	return n.GetToken().Position
}

// describeNode returns the words for n that follow "found" in an error message.
func describeNode(n ast.Node) string {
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
