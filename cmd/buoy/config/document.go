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

	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// document is the state of reading one file. After a problem, reading continues with the key's default, so that one run
// finds all problems.
type document struct {
	name              string
	host              string // this machine's name
	lines             []string
	sections          []*section
	priority          int // the node's priority, which decides whether a check's weight has an effect
	problems          []Problem
	lookalikeProblems []Problem // lines with characters that look like others, such as a no-break space
	warnings          []error
	secretValues      []string // values that no error may quote
}

// maxProblems limits the size of an error: each problem holds a copy of its line, which may be long.
const maxProblems = 50

// addProblem records a problem at pos. If pos is nil, the problem concerns the file as a whole.
func (d *document) addProblem(pos *token.Position, format string, args ...any) {
	if len(d.problems) == maxProblems {
		return
	}
	p := Problem{Message: Printablef(format, args...)}
	if pos != nil && pos.Line >= 1 && pos.Line <= len(d.lines) {
		p.Line, p.Column = pos.Line, max(pos.Column, 1)
		if i := slices.IndexFunc(d.problems, func(other Problem) bool { return other.Line == p.Line }); i >= 0 {
			p.Source = d.problems[i].Source // Redacting a long line takes time.
		} else {
			p.Source = Printable(d.lines[pos.Line-1])
		}
		code, _, _ := strings.Cut(d.lines[pos.Line-1], " #")
		if char := textfile.Lookalike(code); char != "" {
			p.Message = "contains " + char + "; type this line again"
			d.lookalikeProblems = append(d.lookalikeProblems, p)
		}
	}
	d.problems = append(d.problems, p)
}

// addWarning records a warning at pos. advice is the warning's remedy, and may be empty.
func (d *document) addWarning(pos *token.Position, advice, format string, args ...any) {
	err := fmt.Errorf("%s:%d:%d: %s", d.name, pos.Line, pos.Column, Printablef(format, args...))
	if advice != "" {
		err = remedy.Add(err, "%s", advice)
	}
	d.warnings = append(d.warnings, err)
}

// buildError returns an *Error with all problems in the order of the file and without secrets, or nil if there are no
// problems.
func (d *document) buildError() error {
	problems := d.problems
	if len(d.lookalikeProblems) > 0 {
		problems = d.lookalikeProblems // The other problems may be mere consequences of these characters.
	}
	if len(problems) == 0 {
		return nil
	}
	slices.SortStableFunc(problems, func(a, b Problem) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
	problems = slices.CompactFunc(problems, func(a, b Problem) bool { return a.Line == b.Line && a.Message == b.Message })
	var secrets []string
	for _, secret := range d.secretValues {
		if len(secret) > len("smtp://") { // A shorter text may be part of a harmless word.
			secrets = append(secrets, secret, redact.Placeholder)
		}
	}
	hide := strings.NewReplacer(secrets...)
	for i := range problems {
		p := &problems[i]
		p.Message, p.Source = hide.Replace(p.Message), hide.Replace(p.Source)
	}
	return &Error{File: d.name, Problems: problems}
}

// parseYAML parses data and returns its top-level mapping. If there is no such mapping, it records a problem and returns
// nil.
func (d *document) parseYAML(data []byte) *ast.MappingNode {
	text, err := textfile.Decode(data)
	if err != nil {
		d.addProblem(nil, "%v", err)
		return nil
	}
	d.lines = strings.Split(text, "\n")
	if i := slices.IndexFunc(d.lines, func(line string) bool { return !utf8.ValidString(line) }); i >= 0 {
		d.addProblem(nil, "is not UTF-8 text, first on line %d; save it as UTF-8", i+1)
		return nil
	}

	tokens, tooDeep := tokenizeWithLimits(text)
	if tooDeep != nil {
		d.addProblem(tooDeep.Position, "found more than %d nested lists or mappings, or %d keys; "+
			"allowed: those of /usr/share/doc/buoy/examples/buoy.yaml; look for an unclosed [ or {", maxDepth, maxKeys)
		return nil
	}
	// Duplicate keys are left to newSection, which reports them together with the other problems.
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		d.addSyntaxProblem(err)
		return nil
	}
	var bodies []ast.Node
	for _, doc := range file.Docs {
		if _, directive := doc.Body.(*ast.DirectiveNode); !directive && dropNull(doc.Body) != nil {
			bodies = append(bodies, doc.Body)
		}
	}
	switch {
	case len(bodies) == 0:
		d.addProblem(nil, "is empty; cluster, node, floating_ips and provider are required: start from /usr/share/doc/buoy/examples/buoy.yaml")
		return nil
	case len(bodies) > 1:
		d.addProblem(findPosition(bodies[1]), "a second YAML document; only one is allowed")
		return nil
	}
	top, ok := bodies[0].(*ast.MappingNode)
	if !ok {
		d.addProblem(findPosition(bodies[0]), "found %s; allowed: keys with values, as in /usr/share/doc/buoy/examples/buoy.yaml", describeNode(bodies[0]))
	}
	return top
}

// addSyntaxProblem records an error of the YAML parser, with advice on its usual causes.
func (d *document) addSyntaxProblem(err error) {
	var syntax yaml.Error
	if !errors.As(err, &syntax) || syntax.GetToken() == nil {
		d.addProblem(nil, "not valid YAML: %v", err)
		return
	}
	position := syntax.GetToken().Position
	message := strings.ReplaceAll(syntax.GetMessage(), "character '\t'", "a tab") // A printed tab looks like a space.
	if strings.HasPrefix(message, "mapping value is not allowed") && position.Line < len(d.lines) &&
		countIndent(d.lines[position.Line]) > countIndent(d.lines[position.Line-1]) {
		message = "the next line is indented further, and so continues the value of this one"
	}
	d.addProblem(position, "not valid YAML: %s; check the indentation (spaces, no tabs), the space after each colon, and quotes", message)
}

func countIndent(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }
