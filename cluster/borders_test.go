package cluster

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestOnlyAddressChangesItsFields: the compiler cannot guard fields that the whole package reads.
func TestOnlyAddressChangesItsFields(t *testing.T) {
	source := loadSource(t)
	source.inspectAllBut("address.go", func(node ast.Node) {
		for _, expr := range source.listWritten(node) {
			if source.isPartOfAddress(expr) {
				t.Errorf("%s: only a method in address.go may change %s",
					source.positions.Position(expr.Pos()), types.ExprString(expr))
			}
		}
	})
}

// TestOnlyModeAsksForTheProvider: a branch on Local or on a provider's name would not say which meaning it needs.
func TestOnlyModeAsksForTheProvider(t *testing.T) {
	source := loadSource(t)
	source.inspectAllBut("mode.go", func(node ast.Node) {
		expr, isSelector := node.(*ast.SelectorExpr)
		if !isSelector || source.info.Selections[expr] == nil {
			return
		}
		isLocal := expr.Sel.Name == "Local" && source.info.Selections[expr].Kind() == types.FieldVal
		if isLocal || slices.Contains([]string{"Provider", "UsesLayer2", "HasLocalProvider"}, expr.Sel.Name) {
			t.Errorf("%s: ask a function in mode.go instead of %s",
				source.positions.Position(expr.Pos()), types.ExprString(expr))
		}
	})
}

// packageSource is the code of this package, without its tests.
type packageSource struct {
	positions *token.FileSet
	files     []*ast.File
	info      types.Info
	scope     *types.Scope
}

// loadSource parses this package and checks its types. The types of its imports come from the build cache.
func loadSource(t *testing.T) *packageSource {
	t.Helper()
	testutil.SlowWithRace(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := build.ImportDir(".", 0)
	must(err)
	source := &packageSource{positions: token.NewFileSet(), info: types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Selections: map[*ast.SelectorExpr]*types.Selection{},
	}}
	for _, name := range dir.GoFiles {
		file, err := parser.ParseFile(source.positions, name, nil, parser.SkipObjectResolution)
		must(err)
		source.files = append(source.files, file)
	}

	list := exec.Command("go", append([]string{"list", "-trimpath", "-export", "-f", "{{.Export}}"}, dir.Imports...)...)
	list.Stderr = t.Output()
	output, err := list.Output()
	must(err)
	exports := strings.Split(string(output), "\n") // in the order of dir.Imports
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[slices.Index(dir.Imports, path)]) }
	config := types.Config{Importer: importer.ForCompiler(source.positions, "gc", open)}
	checked, err := config.Check(dir.Name, source.positions, source.files, &source.info)
	must(err)
	source.scope = checked.Scope()
	return source
}

// inspectAllBut calls visit for each node of each file, except in the file called name.
func (s *packageSource) inspectAllBut(name string, visit func(ast.Node)) {
	for _, file := range s.files {
		if s.positions.Position(file.Pos()).Filename != name {
			for node := range ast.Preorder(file) {
				visit(node)
			}
		}
	}
}

// listWritten returns the expressions that node changes, or to which it takes a pointer.
func (s *packageSource) listWritten(node ast.Node) []ast.Expr {
	switch node := node.(type) {
	case *ast.AssignStmt:
		return node.Lhs
	case *ast.IncDecStmt:
		return []ast.Expr{node.X}
	case *ast.RangeStmt:
		return []ast.Expr{node.Key, node.Value}
	case *ast.UnaryExpr:
		if node.Op == token.AND {
			return []ast.Expr{node.X}
		}
	case *ast.CallExpr:
		if slices.Contains([]string{"clear", "copy", "delete"}, types.ExprString(node.Fun)) {
			return node.Args[:1]
		}
	case *ast.SelectorExpr:
		if selection := s.info.Selections[node]; selection != nil && selection.Kind() == types.MethodVal {
			receiver := selection.Obj().(*types.Func).Signature().Recv().Type()
			if _, isPointer := receiver.(*types.Pointer); isPointer && !s.isAddress(receiver) {
				return []ast.Expr{node}
			}
		}
	}
	return nil
}

// isPartOfAddress reports whether expr is a field of an address, a part of such a field, or all that an *address
// points to.
func (s *packageSource) isPartOfAddress(expr ast.Expr) bool {
	switch expr := ast.Unparen(expr).(type) {
	case *ast.SelectorExpr:
		return s.isAddress(s.info.TypeOf(expr.X)) || s.isPartOfAddress(expr.X)
	case *ast.StarExpr:
		return s.isAddress(s.info.TypeOf(expr.X)) || s.isPartOfAddress(expr.X)
	case *ast.IndexExpr:
		return s.isPartOfAddress(expr.X)
	}
	return false
}

// isAddress reports whether typ is address or *address.
func (s *packageSource) isAddress(typ types.Type) bool {
	if pointer, isPointer := typ.(*types.Pointer); isPointer {
		typ = pointer.Elem()
	}
	return typ == s.scope.Lookup("address").Type()
}
