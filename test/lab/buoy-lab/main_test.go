package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
)

func TestCommandLine(t *testing.T) {
	absent := filepath.Join(t.TempDir(), "absent")
	for _, c := range []struct {
		args []string
		code int
		want string // in what it prints
	}{
		{[]string{"list"}, 0, "haproxy-killed"},
		{[]string{"run", "earthquake"}, 2, `no fault "earthquake"`},
		{[]string{"run", "--how"}, 2, "unknown flag: --how"},
		{[]string{"check"}, 2, "accepts 1 arg(s)"},
		{[]string{"check", absent}, 1, absent},
		{[]string{"report", absent}, 1, absent},
	} {
		cmd := root()
		out := new(bytes.Buffer)
		cmd.SetOut(out)
		cmd.SetErr(out)
		cmd.SetArgs(c.args)
		if code := run(t.Context(), cmd); code != c.code || !strings.Contains(out.String(), c.want) {
			t.Errorf("buoy-lab %s: status %d, %q; want %d, %q", strings.Join(c.args, " "), code, out, c.code, c.want)
		}
	}
}
