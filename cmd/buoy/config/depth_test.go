package config

import (
	"errors"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestManyProblems: an error names some of the problems, because each has a copy of its line.
func TestManyProblems(t *testing.T) {
	testutil.SlowWithRace(t)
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

// TestDeepNesting: a file that would occupy the parser for minutes gets a short error at once.
func TestDeepNesting(t *testing.T) {
	testutil.Slow(t)
	testutil.SlowWithRace(t)
	const n = 30_000
	for name, text := range map[string]string{
		"lists":       strings.Repeat("[", n) + strings.Repeat("]", n),
		"lines":       strings.Repeat("[\n", n),
		"not closed":  "ports: " + strings.Repeat("[", n),
		"ends first":  strings.Repeat("]", n/2) + strings.Repeat("[", n/2),
		"mappings":    strings.Repeat("{a: ", n/2) + strings.Repeat("}", n/2),
		"entries":     strings.Repeat("- ", n) + "a",
		"keys":        strings.Repeat("? ", n) + "a",
		"tags":        strings.Repeat("- !t ", n/3) + "a",
		"after a key": "cluster: web\nfloating_ips:\n  - " + strings.Repeat("[", n),
		"one key":     strings.Repeat("a: 1\n", n/3),
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Parse("buoy.yaml", []byte(text))
			if err == nil || !strings.Contains(err.Error(), "found more than 20 nested lists or mappings") || len(err.Error()) > 1000 {
				t.Errorf("%.1000v", err)
			}
			if _, err := parseToken([]byte(text)); err == nil || IsTemplate([]byte(text)) {
				t.Error("other readers of YAML accept it")
			}
		})
	}
}
