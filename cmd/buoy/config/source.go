package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// source is the text of a configuration that is being edited. If a method cannot find the place to change, it returns the
// text unchanged, and differsOnlyBy then rejects the edit.
type source string

// parse returns the top-level mapping, or nil if the text has no such mapping.
func (s source) parse() *ast.MappingNode { return new(document).parseYAML([]byte(s)) }

// findEntry returns the entry of key, or nil if n is not a mapping or lacks the key.
func findEntry(n ast.Node, key string) *ast.MappingValueNode {
	if m, ok := n.(*ast.MappingNode); ok && m != nil {
		for _, e := range m.Values {
			if e.Key.GetToken().Value == key {
				return e
			}
		}
	}
	return nil
}

// setInCheck sets a key of the haproxy check with this index.
func (s source) setInCheck(index int, p pair) source {
	top := s.parse()
	var list *ast.SequenceNode
	if checks := findEntry(top, "checks"); checks != nil {
		list, _ = checks.Value.(*ast.SequenceNode)
	}
	keys := fmt.Sprintf("{%s: %s}", p.key, formatFlow(p.value))
	if list == nil { // The file relies on the default check.
		return s.setKey(top, pair{"checks", literal("[{haproxy: " + keys + "}]")})
	}
	if index >= len(list.Values) {
		return s
	}
	check := findEntry(list.Values[index], "haproxy")
	if check == nil {
		return s
	}
	if m, ok := check.Value.(*ast.MappingNode); ok && len(m.Values) > 0 {
		return s.setKey(m, p)
	}
	return s.replaceValue(check, keys, true)
}

// formatFlow formats a value for use between brackets. It quotes every string, because some YAML parsers take a colon
// there for the end of a key.
func formatFlow(value any) string {
	if text, ok := value.(string); ok {
		return fmt.Sprintf("%q", text)
	}
	return formatInline(value)
}

// setKey gives a key of m a value, and adds the key if it is missing.
func (s source) setKey(m *ast.MappingNode, p pair) source {
	if m == nil || len(m.Values) == 0 {
		return s
	}
	value := formatInline(p.value)
	if m.IsFlowStyle {
		value = formatFlow(p.value)
	}
	if e := findEntry(m, p.key); e != nil {
		old, _ := e.Value.(*ast.SequenceNode)
		if items, ok := p.value.([]any); ok && old != nil && !old.IsFlowStyle {
			return s.replaceItems(old, items)
		}
		return s.replaceValue(e, value, m.IsFlowStyle)
	}
	first := s.findKey(m.Values[0])
	if m.IsFlowStyle {
		return s[:first] + source(p.key+": "+value+", ") + s[first:]
	}
	indent := strings.Repeat(" ", first-s.findLine(findPosition(m.Values[0].Key).Line))
	return s.insertLine(s.findBlockEnd(m, indent), indent+p.key+": "+value)
}

// findLine returns the offset of the line with this number, or the length of s if there are fewer lines.
func (s source) findLine(number int) (offset int) {
	for line := range strings.Lines(string(s)) {
		number--
		if number <= 0 {
			break
		}
		offset += len(line)
	}
	return offset
}

// findKey returns the offset of an entry's key. The parser's columns can be a few letters off after a quoted string, so
// it takes the occurrence of the key that is nearest to the parser's column.
func (s source) findKey(e *ast.MappingValueNode) int {
	key := e.Key.GetToken()
	start := s.findLine(key.Position.Line)
	line := string(s[start:s.findLine(key.Position.Line+1)])
	distance := func(place []int) int {
		return max(place[0]+1-key.Position.Column, key.Position.Column-place[0]-1)
	}
	places := regexp.MustCompile(`["']?\b`+regexp.QuoteMeta(key.Value)+`["']?\s*:`).FindAllStringIndex(line, -1)
	if places == nil {
		return start
	}
	return start + slices.MinFunc(places, func(a, b []int) int { return distance(a) - distance(b) })[0]
}

// findBlockEnd returns the offset behind the last line of a mapping whose keys have this indentation. Comments below that
// line belong to what follows.
func (s source) findBlockEnd(m *ast.MappingNode, indent string) int {
	end := s.findLine(findPosition(m.Values[len(m.Values)-1].Key).Line + 1)
	offset := end
	for line := range strings.Lines(string(s[end:])) {
		offset += len(line)
		switch text := strings.TrimSpace(line); {
		case text == "" || text[0] == '#':
			continue // Blank lines and comments do not extend the mapping.
		case !strings.HasPrefix(line, indent) || text == "..." || text == "---":
			return end
		default:
			end = offset
		}
	}
	return end
}

// insertLine adds a line at offset, with the line ending of the file.
func (s source) insertLine(offset int, line string) source {
	ending := "\n"
	if strings.Contains(string(s), "\r\n") {
		ending = "\r\n"
	}
	if offset > 0 && s[offset-1] != '\n' { // The last line has no ending.
		return s + source(ending+line)
	}
	return s[:offset] + source(line+ending) + s[offset:]
}

// keyAndValue and the patterns built from it match a key, the space after its colon, and its value, which may be missing.
const keyAndValue = `^[^:]+:([ \t]*|(?:\s|#.*)+)("(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|\[(?:#.*|[^\]])*\]|\{\s*\}|`

var (
	blockEntry = regexp.MustCompile(keyAndValue + `[^\s#]\S*)`)
	flowEntry  = regexp.MustCompile(keyAndValue + `[^\s#,}\]]+)`)
	emptyEntry = regexp.MustCompile(`^[^:]+:()([ \t]+(?:~|null|Null|NULL))?`)
)

// replaceValue replaces the value of an entry: a scalar, a list in brackets, an empty mapping or nothing.
func (s source) replaceValue(e *ast.MappingValueNode, value string, inFlow bool) source {
	pattern := blockEntry
	switch {
	case dropNull(e.Value) == nil:
		pattern, value = emptyEntry, " "+value
	case inFlow:
		pattern = flowEntry
	}
	key := s.findKey(e)
	place := pattern.FindStringSubmatchIndex(string(s[key:]))
	if place == nil {
		return s
	}
	return s[:key+place[3]] + source(value) + s[key+place[1]:]
}

// replaceItems replaces the items of a list that has one item on each line. Items that stay keep their lines, and new
// items take the lines of removed items.
func (s source) replaceItems(old *ast.SequenceNode, items []any) source {
	var missing []string
	for _, item := range items {
		if !slices.ContainsFunc(old.Values, func(n ast.Node) bool { return n.GetToken().Value == formatInline(item) }) {
			missing = append(missing, formatInline(item))
		}
	}
	first := findPosition(old.Values[0]).Line
	indent, _, _ := strings.Cut(string(s[s.findLine(first):]), "-")
	lines := strings.SplitAfter(string(s), "\n")
	for _, n := range old.Values {
		i, value := findPosition(n).Line-1, n.GetToken().Value
		switch {
		case i >= len(lines): // The parser can miscount lines after a text of several lines.
			return s
		case slices.ContainsFunc(items, func(item any) bool { return formatInline(item) == value }):
			continue // The item stays.
		case len(missing) > 0:
			lines[i], missing = strings.Replace(lines[i], value, missing[0], 1), missing[1:]
		default:
			lines[i] = ""
		}
	}
	s = source(strings.Join(lines, ""))
	for i, value := range missing { // No line has been removed if items are still missing.
		s = s.insertLine(s.findLine(findPosition(old.Values[len(old.Values)-1]).Line+1+i), indent+"- "+value)
	}
	return s
}
