package setup

import "testing"

func TestDiffLines(t *testing.T) {
	for name, tc := range map[string]struct{ before, after, want string }{
		"no change":      {"a\nb\n", "a\nb\n", ""},
		"a changed line": {"a\nb\nc\n", "a\nB\nc\n", "  - b\n  + B\n"},
		"a removed line that recurs later": {
			"one:\n  fall: 3\ntwo:\n  rise: 2\n  fall: 3\n", "one:\ntwo:\n  rise: 2\n  fall: 3\n", "  -   fall: 3\n",
		},
		"distant changes":         {"a\n1\n2\n3\n4\n5\n6\n7\nb\n", "A\n1\n2\n3\n4\n5\n6\n7\n", "  - a\n  + A\n  - b\n"},
		"lines like a diff's":     {"---\n- a\n@@\n", "- a\n- b\n@@\n", "  - ---\n  + - b\n"},
		"Windows":                 {"a\r\nb\r\n", "a\r\nB\r\n", "  - b\n  + B\n"},
		"no end of the last line": {"a", "a\npair: true", "  + pair: true\n"},
	} {
		if got := diffLines(tc.before, tc.after); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
