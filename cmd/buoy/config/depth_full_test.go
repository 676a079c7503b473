//go:build full

package config

import (
	"strings"
	"testing"
)

// TestDeepNesting: a file that would occupy the parser for minutes gets a short error at once.
func TestDeepNesting(t *testing.T) {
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
