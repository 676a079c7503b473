package textfile

import (
	"strings"
	"testing"
)

func TestDecode(t *testing.T) {
	for name, c := range map[string]struct{ file, want string }{
		"empty":                {"", ""},
		"one character":        {"a", "a"},
		"UTF-8":                {"a: ü\n", "a: ü\n"},
		"UTF-8 with a mark":    {"\xef\xbb\xbfa: ü\n", "a: ü\n"},
		"only a mark":          {"\xef\xbb\xbf", ""},
		"PowerShell":           {"\xff\xfea\x00:\x00 \x00\xfc\x00\r\x00\n\x00", "a: ü\n"},
		"UTF-16BE":             {"\xfe\xff\x00a\x00\n", "a\n"},
		"beyond 16 bits":       {"\xff\xfea\x00\x3d\xd8\x00\xde", "a😀"},
		"Windows":              {"a\r\n\r\nb\r\n", "a\n\nb\n"},
		"old Mac":              {"a\rb\r", "a\nb\n"},
		"Latin-1":              {"a: \xfc\n", "a: \xfc\n"},
		"Latin-1 after a mark": {"\xef\xbb\xbfa: \xfc\n", "a: \xfc\n"},
		"a later zero byte":    {"# a\x00\n", "# a\x00\n"},
	} {
		if got, err := Decode([]byte(c.file)); err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
	}
}

func TestDecodeRefusesUTF16ThatIsUnmarkedOrCut(t *testing.T) {
	for name, file := range map[string]string{
		"little-endian":   "a\x00\n\x00",
		"big-endian":      "\x00a\x00\n",
		"cut":             "a\x00b",
		"marked, and cut": "\xff\xfea\x00b",
		"UTF-32":          "\xff\xfe\x00\x00a\x00\x00\x00",
	} {
		if got, err := Decode([]byte(file)); err == nil || !strings.HasSuffix(err.Error(), "; save it as UTF-8") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
