package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestQuotedErrorsExist: each message that errors.md quotes in the first column of a table is a text
// of the program. Words in capitals stand for what the program puts in, … for the rest of the text.
func TestQuotedErrorsExist(t *testing.T) {
	testutil.SlowWithRace(t)
	said := readTexts(t)
	quotes := 0
	for _, cell := range firstColumn.FindAllStringSubmatch(read(t, "errors.md"), -1) {
		for _, quote := range span.FindAllStringSubmatch(cell[1], -1) {
			quotes++
			if !isSaid(said, quote[1]) {
				t.Errorf("errors.md quotes %q, which the program does not say: change the page to the present words, or remove the row", quote[1])
			}
		}
	}
	if quotes < 30 {
		t.Errorf("%d quotes: this test no longer reads the page", quotes)
	}
}

// readTexts returns the shapes of all texts of the program.
func readTexts(t *testing.T) map[string]bool {
	t.Helper()
	said := map[string]bool{}
	for _, folder := range []string{"assigner", "cluster", "cmd", "fsm", "healthcheck", "internal"} {
		if err := filepath.WalkDir(filepath.Join("..", folder), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			return addTexts(said, path)
		}); err != nil {
			t.Fatal(err)
		}
	}
	return said
}

var (
	firstColumn = regexp.MustCompile(`(?m)^\| (.+?) \| `)
	tenses      = regexp.MustCompile(`\[([a-z ]+)\|[a-z ]+\]`) // as in fsm/sentences.go
	placeholder = regexp.MustCompile(`"?(%[-+#0]*(\[\d+\])?[0-9.]*[a-zA-Z]|\{[a-z]+\}|\b[A-Z][A-Z0-9_]*\b)+"?`)
)

// shape is a text with * for what the program puts in. %.0w puts in nothing.
func shape(text string) string {
	return placeholder.ReplaceAllString(strings.ReplaceAll(text, "%.0w", ""), "*")
}

func isSaid(said map[string]bool, quote string) bool {
	beginning, cut := strings.CutSuffix(quote, "…")
	wanted := shape(strings.TrimSuffix(strings.TrimSpace(beginning), ";")) // a remedy follows, which is a text of its own
	if said[wanted] {
		return true
	}
	for text := range said {
		if cut && strings.HasPrefix(text, wanted) {
			return true
		}
	}
	return false
}

// addTexts adds the shapes of all texts in a file of Go.
func addTexts(said map[string]bool, path string) error {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	constants := map[string]string{}
	ast.Inspect(file, func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok && len(v.Names) == len(v.Values) {
			for i, name := range v.Names {
				constants[name.Name] = textOf(v.Values[i], constants)
			}
		}
		return true
	})
	ast.Inspect(file, func(n ast.Node) bool {
		switch e := n.(type) {
		case *ast.BasicLit, *ast.BinaryExpr:
			if text := textOf(e.(ast.Expr), constants); strings.ContainsFunc(text, unicode.IsSpace) {
				said[shape(tenses.ReplaceAllString(text, "$1"))] = true
			}
		}
		return true
	})
	return nil
}

// textOf is what an expression of texts and constants says, with %v for what else is added.
func textOf(e ast.Expr, constants map[string]string) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil && e.Kind == token.STRING {
			return text
		}
	case *ast.BinaryExpr:
		return textOf(e.X, constants) + textOf(e.Y, constants)
	case *ast.Ident:
		if text, ok := constants[e.Name]; ok {
			return text
		}
	}
	return "%v"
}
