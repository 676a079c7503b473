package config

import (
	"errors"
	"strings"
	"testing"
)

// TestManyProblems: an error names some of the problems, because each has a copy of its line.
func TestManyProblems(t *testing.T) {
	for _, key := range []string{"ports", "alerts"} {
		_, err := Parse("buoy.yaml", []byte(key+": ["+strings.Repeat("a-secret, ", 500)+"a]"))
		if wrong, ok := errors.AsType[*Error](err); !ok || len(wrong.Problems) > 50 || len(wrong.Error()) > 50_000 {
			t.Errorf("%.1000v", err)
		}
	}
}

// TestBracketsInText: brackets in strings and comments do not count.
func TestBracketsInText(t *testing.T) {
	brackets := strings.Repeat("[{", 1000)
	for _, text := range []string{
		"# " + brackets, "a: b # " + brackets, `a: "` + brackets + `"`, "a: '" + brackets + "'", "a: b" + brackets, "a: |\n  " + brackets + "\n  " + brackets,
		"a: >\n  " + brackets, "a: \"b\n  " + brackets + "\"", "a: ['" + brackets + "', \"" + brackets + "\"]", "a:\n" + strings.Repeat("  - []\n  - {}\n", 1000),
	} {
		if _, tooDeep := tokenizeWithLimits(text); tooDeep != nil {
			t.Errorf("%.40q: refused at %v", text, tooDeep.Position)
		}
	}
}
