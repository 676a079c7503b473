package program

import (
	"reflect"
	"testing"
)

// A command that is one text is split like in keepalived, and never by a shell.
func TestCommandsInOneText(t *testing.T) {
	for line, want := range map[string][]string{
		"":                              nil,
		" \t ":                          nil,
		"/bin/x":                        {"/bin/x"},
		"  /bin/x  a\tb ":               {"/bin/x", "a", "b"},
		`/bin/x "a b" 'c "d"' ""`:       {"/bin/x", "a b", `c "d"`, ""},
		`/bin/x a"b c"d\ e "\"" '\'`:    {"/bin/x", "ab cd e", `"`, `\`},
		"/bin/x $HOME | y > z && `w` ;": {"/bin/x", "$HOME", "|", "y", ">", "z", "&&", "`w`", ";"},
	} {
		if got, err := Split(line); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %q, %v, want %q", line, got, err, want)
		}
	}
	for _, line := range []string{`/bin/x "a`, `/bin/x 'a`, `/bin/x a\`} {
		if got, err := Split(line); err == nil {
			t.Errorf("%s: %q", line, got)
		}
	}
}
