package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// document is one file that is being read. After a problem, reading continues with the default, to find all problems at
// once.
type document struct {
	name     string
	host     string // this machine's name
	lines    []string
	sections []*section
	priority int // the node's; the weights of its checks depend on it
	problems []Problem
	disguise []Problem // lines with characters that look like others, such as a no-break space
	warnings []error
	hidden   []string // values that no error may quote
}

// fail records a problem at pos; nil means the file as a whole.
func (d *document) fail(pos *token.Position, format string, args ...any) {
	if len(d.problems) == 50 {
		return // each has a copy of its line, which may be long
	}
	p := Problem{Message: Printable(fmt.Sprintf(format, args...))}
	if pos != nil && pos.Line >= 1 && pos.Line <= len(d.lines) {
		p.Line, p.Column = pos.Line, max(pos.Column, 1)
		p.Source = Printable(d.lines[pos.Line-1])
		code, _, _ := strings.Cut(d.lines[pos.Line-1], " #")
		if char := textfile.Lookalike(code); char != "" {
			p.Message = "contains " + char + "; type this line again"
			d.disguise = append(d.disguise, p)
		}
	}
	d.problems = append(d.problems, p)
}

// warn records a warning about pos. todo, its remedy, may be empty.
func (d *document) warn(pos *token.Position, todo, format string, args ...any) {
	err := fmt.Errorf("%s:%d:%d: %s", d.name, pos.Line, pos.Column, Printable(fmt.Sprintf(format, args...)))
	if todo != "" {
		err = remedy.Add(err, "%s", todo)
	}
	d.warnings = append(d.warnings, err)
}

// err returns all problems in the order of the file, or nil.
func (d *document) err() error {
	problems := d.problems
	if len(d.disguise) > 0 {
		problems = d.disguise // the others may only follow from these
	}
	if len(problems) == 0 {
		return nil
	}
	slices.SortStableFunc(problems, func(a, b Problem) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
	problems = slices.CompactFunc(problems, func(a, b Problem) bool { return a.Line == b.Line && a.Message == b.Message })
	var secrets []string
	for _, secret := range d.hidden {
		if len(secret) > len("smtp://") { // a shorter text may occur in other words
			secrets = append(secrets, secret, "[redacted]")
		}
	}
	hide := strings.NewReplacer(secrets...)
	for i := range problems {
		p := &problems[i]
		p.Message, p.Source = hide.Replace(p.Message), hide.Replace(p.Source)
	}
	return &Error{File: d.name, Problems: problems}
}

// mapping parses the text and returns its top-level mapping. If there is none, it records a problem and returns nil.
func (d *document) mapping(data []byte) *ast.MappingNode {
	text := textfile.Decode(data)
	d.lines = strings.Split(text, "\n")
	if i := slices.IndexFunc(d.lines, func(line string) bool { return !utf8.ValidString(line) }); i >= 0 {
		d.fail(nil, "is not UTF-8 text, first on line %d; save it as UTF-8", i+1)
		return nil
	}
	// finish finds duplicate keys, and reports them together with other problems.
	tokens, tooDeep := tokenize(text)
	if tooDeep != nil {
		d.fail(tooDeep.Position, "found more than %d nested lists or mappings, or %d keys; "+
			"allowed: those of /usr/share/doc/buoy/examples/buoy.yaml; look for an unclosed [ or {", maxDepth, maxKeys)
		return nil
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		d.failSyntax(err)
		return nil
	}
	var bodies []ast.Node
	for _, doc := range file.Docs {
		if _, directive := doc.Body.(*ast.DirectiveNode); !directive && notNull(doc.Body) != nil {
			bodies = append(bodies, doc.Body)
		}
	}
	switch {
	case len(bodies) == 0:
		d.fail(nil, "is empty; cluster, node, floating_ips and provider are required: start from /usr/share/doc/buoy/examples/buoy.yaml")
		return nil
	case len(bodies) > 1:
		d.fail(at(bodies[1]), "a second YAML document; only one is allowed")
		return nil
	}
	top, ok := bodies[0].(*ast.MappingNode)
	if !ok {
		d.fail(at(bodies[0]), "found %s; allowed: keys with values, as in /usr/share/doc/buoy/examples/buoy.yaml", describe(bodies[0]))
	}
	return top
}

func (d *document) failSyntax(err error) {
	var syntax yaml.Error
	if !errors.As(err, &syntax) || syntax.GetToken() == nil {
		d.fail(nil, "not valid YAML: %v", err)
		return
	}
	position := syntax.GetToken().Position
	message := strings.ReplaceAll(syntax.GetMessage(), "character '\t'", "a tab") // printed, a tab looks like a space
	if strings.HasPrefix(message, "mapping value is not allowed") && position.Line < len(d.lines) &&
		indentation(d.lines[position.Line]) > indentation(d.lines[position.Line-1]) {
		message = "the next line is indented further, and so continues the value of this one"
	}
	d.fail(position, "not valid YAML: %s; check the indentation (spaces, no tabs), the space after each colon, and quotes", message)
}

func indentation(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }
