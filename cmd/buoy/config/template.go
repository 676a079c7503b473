package config

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/buoy-lb/buoy/packaging"
)

// IsTemplate reports whether text is the buoy.yaml that the package installs, with the addresses not yet filled in. The
// operator may have changed other keys.
func IsTemplate(text []byte) bool {
	node := new(document).parseYAML(text)
	if node == nil {
		return false
	}
	top := buildTree(node).(mapping)
	addresses, isList := top.findValue("floating_ips").([]any)
	return isList && len(addresses) == 0 && top.findValue("node", "listen") == nil
}

// Template is what an operator has added to the package's template.
type Template struct {
	Additions []Addition
	IsEdited  bool // whether the text differs from the package's in any way

	comments []comment
}

// ReadTemplate returns the additions in text, for which [IsTemplate] is true. name is the name of its file. If an
// addition is not valid, the error is an *Error.
func ReadTemplate(name string, text []byte) (Template, error) {
	d := &document{name: name, host: "template"} // Setup finds the machine's name.
	node := d.parseYAML(text)
	top := buildTree(node).(mapping)
	packaged := buildTree(new(document).parseYAML([]byte(packaging.Template))).(mapping)

	// The package's own values are not read, because setup replaces them. Nor is bootstrap_expect, which counts the
	// addresses.
	node.Values = slices.DeleteFunc(node.Values, func(entry *ast.MappingValueNode) bool {
		key := entry.Key.GetToken().Value
		isPackaged := packaged.findKey(key) >= 0 && reflect.DeepEqual(buildTree(entry.Value), packaged.findValue(key))
		// A repeated key is a mistake, which readConfig has to see.
		isRepeated := len(slices.Clone(top).withoutKeys(key)) < len(top)-1
		return (isPackaged || key == "bootstrap_expect") && !isRepeated
	})
	d.newSection("", node, findPosition(node)).readConfig()
	for _, s := range d.sections {
		if s.path == "" || s.path == "node" {
			s.required = nil
		}
	}
	d.validateKeys()
	if err := d.buildError(); err != nil {
		return Template{}, err
	}
	source := strings.Join(d.lines, "\n")
	return Template{
		Additions: findAdditions(nil, indexChecks(top), indexChecks(packaged)),
		IsEdited:  source != packaging.Template,
		comments:  findAddedComments(source),
	}, nil
}

// FindText returns the text that the operator has written for key, such as node.id, or "".
func (t Template) FindText(key string) string {
	for _, a := range t.Additions {
		if text, isText := a.value.(string); isText && a.Key() == key {
			return text
		}
	}
	return ""
}

// comment is a comment of the operator, with the top-level key to which it belongs. key is "" at the end of the file.
type comment struct{ key, line string }

// findAddedComments returns the comments of source that the package's template lacks. A comment that begins its line
// belongs to the next top-level key, and any other to the key in whose section it stands.
func findAddedComments(source string) (comments []comment) {
	var key string
	assigned := 0                           // The later comments wait for the next key.
	tokens, _ := tokenizeWithLimits(source) // The file has been parsed.
	for _, t := range tokens {
		line := "#" + strings.TrimRight(t.Value, " \t")
		switch {
		case t.Type == token.StringType && t.Position.Column == 1:
			for key = t.Value; assigned < len(comments); assigned++ {
				comments[assigned].key = cmp.Or(comments[assigned].key, key)
			}
		case t.Type != token.CommentType || strings.Contains(packaging.Template, line+"\n"):
			continue
		case t.Position.Column == 1:
			comments = append(comments, comment{"", line})
		default:
			comments = append(comments, comment{key, line})
		}
	}
	return comments
}

// formatWithComments returns top as YAML, with the operator's comments above their keys. The comments whose key is gone
// come last.
func (t Template) formatWithComments(top mapping) string {
	above := make([]string, len(top)+1)
	for _, c := range t.comments {
		i := top.findKey(c.key)
		if i < 0 {
			i = len(top)
		}
		above[i] += c.line + "\n"
	}
	var b strings.Builder
	for i, p := range top {
		b.WriteString(above[i] + mapping{p}.String())
	}
	return b.String() + above[len(top)]
}
