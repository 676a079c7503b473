package vrrpconf

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	_ "github.com/buoy-lb/buoy/test/testutil" // for its reaper of processes
)

// writeConf writes a keepalived.conf and further files, given as name, text, ….
func writeConf(t *testing.T, text string, others ...string) (path string) {
	t.Helper()
	dir := t.TempDir()
	for i, name := range append([]string{"keepalived.conf"}, everySecond(others, 0)...) {
		content := text
		if i > 0 {
			content = others[2*i-1]
		}
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "keepalived.conf")
}

func everySecond(list []string, from int) (out []string) {
	for i := from; i < len(list); i += 2 {
		out = append(out, list[i])
	}
	return out
}

// outline returns statements as text, blocks in braces.
func outline(statements []*Statement) string {
	var parts []string
	for _, n := range statements {
		text := strings.Join(n.Words, "|")
		if n.IsBlock {
			text += "{" + outline(n.Inner) + "}"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}

// The rules of keepalived.conf(5), mostly by its own examples.
func TestRead(t *testing.T) {
	for _, c := range []struct {
		name, text, want string
		others           []string
	}{
		{"comments", "a 1 # one\n! two\nb\\#c \"#!\" !x", `a|1; b#c|#!`, nil},
		{"quotes", `script "/a b" 'c d'`, `script|/a b|'c|d'`, nil},
		{"braces anywhere", "a {b 1\nc}\nd\n{\n}\n", "a{b|1; c}; d{}", nil},
		{"braces in quotes", `a "{" {` + "\n}", "a|{{}", nil},
		{"a missing {", "vrrp_instance V\nauthentication\na\n}\nb\n}", "vrrp_instance|V{authentication{a}; b}", nil},
		{"a name like a block", "track_script {\ngroup\na\n}", "track_script{group; a}", nil},
		{"Windows", "a {\r\n b\r\n}\r\n", "a{b}", nil},
		{"this host", "@lb1 a\n@lb2 b\n@^lb1 c\n@^lb2 d", "a; d", nil},
		{
			"variables are put in late",
			"$BASE=10.2.${SUB}\n$SUB=0\n${BASE}.100/32\n$SUB=10\n${BASE}.100/32", "10.2.0.100/32; 10.2.10.100/32", nil,
		},
		{"a variable needs an end", "$A=1\n$A $AB $A,x ${A}B $", "1|$AB|1,x|1B|$", nil},
		{"what is not defined stays", `notify "/x $HOME"`, "notify|/x $HOME", nil},
		{"a variable that chooses", "$IF=@lb1\n$IF a\n$IF=@lb2\n$IF b", "a", nil},
		{"its own name", "${_INSTANCE} ${_HASH}1", "lb1|#1", nil},
		{
			"several lines",
			"$VI= \\\n vrrp_instance VI_${N} { \\\n  id ${N} \\\n }\n$N=1\n$VI\n$N=2\n$VI", "vrrp_instance|VI_1{id|1}; vrrp_instance|VI_2{id|2}", nil,
		},
		{"an empty line ends a definition", "$A= \\\n b \\\n\n$A\nc", "b; c", nil},
		{"a sequence", "~SEQ(N, 0, 3) 10.0.${N}.1", "10.0.0.1; 10.0.1.1; 10.0.2.1; 10.0.3.1", nil},
		{"down to a number", "~SEQ(N, -2) ${N}", "-1; -2", nil},
		{"hexadecimal", "~SEQx(N, 0x90, 0x10, 0xb0) ::${N}", "::90; ::a0; ::b0", nil},
		{"a sequence of sequences", "~SEQ(A,1,2) ~SEQ(B,1,$A) ${A}.${B}", "1.1; 2.1; 2.2", nil},
		{"a list", "~LST(A, 1, x) ~SEQ(B, 2) ${A}${B}", "11; 12; x1; x2", nil},
		{"lists side by side", "~LST({A, B}, {1, 2}, {3, 4}) ${A}.${B}", "1.2; 3.4", nil},
		{"a comment after the backslash", "$A= \\\n b \\ # c\n d\n$A", "b; d", nil},
		{"UTF-16", "\xff\xfea\x00\n\x00b\x00", "a; b", nil},
		{"what follows a brace", "a { @lb2 b }\n}\nc { @lb1 d }", "a{}; c{d}", nil},
		{"a random number", "a ${_RANDOM 7 9} ${_RANDOM}", "a|7|0", nil},
		{"an include with a choice", "a { include {x,{y,z}}.conf\n}", "a{1; 2}", []string{"x.conf", "1", "z.conf", "2"}},
		{"the environment", "a { b ${_ENV C}/d }\ne ${_ENV F} {\n}", "a{b|${_ENV|C}/d}; e|${_ENV|F}{}", nil},
		{
			"hidden files", "include */*.conf\ninclude d/?old\ninclude d/[.]old", "shown",
			[]string{"d/a.conf", "shown", "d/.old.conf", "a", "d/.old", "b", ".git/a.conf", "c"},
		},
		{"hidden files by name", "include .d/*\ninclude {.a,.b*}", "d; a; b", []string{".d/x", "d", ".a", "a", ".bb", "b"}},
		{
			"includes", "a\ninclude d/*.conf\nincludea none\nb", "a; x; ./d/z; y; b",
			[]string{"d/1.conf", "x\ninclude ../z", "d/2.conf", "y", "z", "./d/z"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			file, err := Parse(writeConf(t, c.text, c.others...), "lb1")
			if err != nil {
				t.Fatal(err)
			}
			if got := outline(file.Root.Inner); got != c.want {
				t.Errorf("%q; want %q", got, c.want)
			}
		})
	}
}
