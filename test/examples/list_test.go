package examples

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestListOfExamples wants each of them in README.md, and nothing else.
func TestListOfExamples(t *testing.T) {
	text, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{"README.md": true}
	for _, m := range readmeLink.FindAllStringSubmatch(string(text), -1) {
		path, _, _ := strings.Cut(m[1], "#")
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
		listed[path] = true
	}
	examples, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, example := range examples {
		if name := example.Name(); !listed[name] && filepath.Ext(name) != ".go" {
			t.Errorf("README.md does not list %s", name)
		}
	}
}
