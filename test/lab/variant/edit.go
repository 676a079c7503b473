package variant

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// mark begins the comment that names a place in the source.
const mark = "//lab:"

// Edit changes one place of the product: the line that ends in the comment //lab:At. The
// comment moves with the code, so the edit survives when something is renamed or moved.
type Edit struct {
	At string
	// New replaces the expression on the line: the condition of an if or a case, the value
	// of a field, what is assigned, returned or called. $ stands for the present one.
	New string
	// Before is put before the statement on the line. $ has the same meaning.
	Before string
}

const (
	always = "($) || true"
	never  = "($) && false"
)

// place is a marked line of a file: the offsets of its statement and its expression.
type place struct {
	file           string
	stmt, from, to int
}

// splice puts text in place of what is between two offsets.
type splice struct {
	from, to int
	text     string
}

// edit returns the changed files of the module at root, by path.
func edit(root string, edits []Edit) (map[string][]byte, error) {
	changed := map[string][]byte{}
	if len(edits) == 0 {
		return changed, nil
	}
	places, err := findPlaces(root)
	if err != nil {
		return nil, err
	}
	splices := map[string][]splice{}
	for _, e := range edits {
		p, ok := places[e.At]
		if !ok {
			return nil, fmt.Errorf("no line of the source ends in %s%s; put the comment where the edit belongs, or remove the edit", mark, e.At)
		}
		if (e.New == "") == (e.Before == "") {
			return nil, fmt.Errorf("%s%s: an edit has either New or Before", mark, e.At)
		}
		text, err := os.ReadFile(p.file)
		if err != nil {
			return nil, err
		}
		present := string(text[p.from:p.to])
		s := splice{p.from, p.to, strings.ReplaceAll(e.New, "$", present)}
		if e.Before != "" {
			s = splice{p.stmt, p.stmt, strings.ReplaceAll(e.Before, "$", present) + "\n"}
		}
		splices[p.file] = append(splices[p.file], s)
	}
	for file, all := range splices {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		slices.SortStableFunc(all, func(a, b splice) int { return b.from - a.from })
		for _, s := range all { // from the end, so that the offsets stay right
			text = slices.Concat(text[:s.from], []byte(s.text), text[s.to:])
		}
		changed[file] = text
	}
	return changed, typeCheck(changed)
}

// findPlaces returns the marked lines of the module at root, by name.
func findPlaces(root string) (map[string]place, error) {
	found := map[string]place{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "testdata"):
			return fs.SkipDir
		case entry.IsDir() || !strings.HasSuffix(path, ".go"):
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil || !bytes.Contains(text, []byte(mark)) {
			return err
		}
		return placesIn(path, text, found)
	})
	return found, err
}

func placesIn(path string, text []byte, found map[string]place) error {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			name, ok := strings.CutPrefix(comment.Text, mark)
			if !ok {
				continue
			}
			at := files.Position(comment.Pos())
			if other, ok := found[name]; ok {
				return fmt.Errorf("%s: %s%s is in %s already; give it another name", at, mark, name, other.file)
			}
			p, ok := placeOn(files, file, at.Line)
			if !ok {
				return fmt.Errorf("%s: %s%s: no statement, case or field begins on this line", at, mark, name)
			}
			found[name] = p
		}
	}
	return nil
}

// placeOn finds the outermost thing that begins on the line and has an expression.
func placeOn(files *token.FileSet, file *ast.File, line int) (p place, ok bool) {
	ast.Inspect(file, func(n ast.Node) bool {
		if ok || n == nil {
			return false
		}
		if at := files.Position(n.Pos()); at.Line == line {
			if from, to := expressionOf(n); from.IsValid() {
				p = place{at.Filename, at.Offset, files.Position(from).Offset, files.Position(to).Offset}
				ok = true
			}
		}
		return !ok
	})
	return p, ok
}

func expressionOf(n ast.Node) (from, to token.Pos) {
	var all []ast.Expr
	switch n := n.(type) {
	case *ast.IfStmt:
		all = []ast.Expr{n.Cond}
	case *ast.CaseClause:
		all = n.List
	case *ast.KeyValueExpr:
		all = []ast.Expr{n.Value}
	case *ast.AssignStmt:
		all = n.Rhs
	case *ast.ReturnStmt:
		all = n.Results
	case *ast.ExprStmt:
		all = []ast.Expr{n.X}
	}
	if len(all) == 0 {
		return token.NoPos, token.NoPos
	}
	return all[0].Pos(), all[len(all)-1].End()
}

// typeCheck returns an error for what the changed packages do not declare, or no longer use.
// What they import is not loaded, so both the source and its changed copy have errors: those
// that both have do not count.
func typeCheck(changed map[string][]byte) error {
	packages := map[string]bool{}
	for file := range changed {
		packages[filepath.Dir(file)] = true
	}
	var errs error
	for dir := range packages {
		present, err := typeErrors(dir, nil)
		if err != nil {
			return err
		}
		now, err := typeErrors(dir, changed)
		if err != nil {
			return err
		}
		for message, at := range now {
			if _, ok := present[message]; !ok {
				errs = errors.Join(errs, fmt.Errorf("%s: %s", at, message))
			}
		}
	}
	return errs
}

// typeErrors returns what is wrong with the package in dir, and where.
func typeErrors(dir string, changed map[string][]byte) (map[string]token.Position, error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	set, files := token.NewFileSet(), []*ast.File(nil)
	for _, name := range names {
		fits, err := build.Default.MatchFile(dir, filepath.Base(name))
		if strings.HasSuffix(name, "_test.go") || err != nil || !fits {
			continue
		}
		var text any // nil: what is on disk
		if replacement, ok := changed[name]; ok {
			text = replacement
		}
		file, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	found := map[string]token.Position{}
	config := types.Config{Importer: nothing{}, Error: func(err error) {
		if e, ok := errors.AsType[types.Error](err); ok {
			found[e.Msg] = set.Position(e.Pos)
		}
	}}
	_, _ = config.Check(dir, set, files, nil) // Error has had them all
	return found, nil
}

// nothing imports no package.
type nothing struct{}

func (nothing) Import(string) (*types.Package, error) { return nil, errors.New("not loaded") }
