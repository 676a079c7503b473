package variant

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

const root = "../../.."

// TestEveryVariantFitsTheSource builds nothing, so a mutant that no longer applies shows at once.
func TestEveryVariantFitsTheSource(t *testing.T) {
	testutil.SlowWithRace(t)
	names, used := map[string]bool{}, map[string]bool{}
	others := []Variant{SlowRescueMutant(), SteppedClock(), Next(), HungLoop()}
	for _, v := range slices.Concat(Mutants(), ReachMutants(), WalkMutants(), others) {
		if names[v.Name] || v.Name == "" || v.Breaks == "" || v.Scene == "" {
			t.Errorf("incomplete, or its name is taken: %+v", v)
		}
		names[v.Name] = true
		for _, e := range v.Edits {
			used[e.At] = true
		}
	}
	if err := Check(root); err != nil {
		t.Error(err)
	}
	if _, err := Apply(t.Context(), SteppedClock(), root, t.TempDir()); err != nil {
		t.Error(err)
	}
	places, err := findPlaces(root)
	if err != nil {
		t.Fatal(err)
	}
	for name, p := range places {
		if !used[name] {
			t.Errorf("%s: no mutant uses %s%s; remove the comment", p.file, mark, name)
		}
	}
}

func TestEveryPropertyHasAMutant(t *testing.T) {
	caught := map[string]bool{}
	for _, v := range Mutants() {
		caught[v.Property] = true
	}
	// P8 has none: the daemon has no hand in HAProxy, and none that lets go of the address.
	for _, p := range []string{"P1", "P2", "P3", "P4", "P5", "P6", "P7", "P9"} {
		if !caught[p] {
			t.Errorf("no mutant breaks %s", p)
		}
		delete(caught, p)
	}
	if len(caught) > 0 {
		t.Errorf("unknown properties: %v", caught)
	}
}

const program = `package main

import "strings"

type note struct{ text string }

func main() {
	n := note{
		text: "one", //lab:field
	}
	if strings.Contains(n.text, "o") { //lab:condition
		println(n.text)
	}
	switch {
	case n.text == "two": //lab:case
		println("a case")
	}
	say(n) //lab:call
}

func say(n note) { println("say", n.text) }
`

// module makes a tiny module of the given main file.
func module(t *testing.T, text string) string {
	t.Helper()
	dir := t.TempDir()
	for file, text := range map[string]string{"go.mod": "module tiny\n\ngo 1.27\n", "cmd/buoy/main.go": text} {
		path := filepath.Join(dir, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// applied returns the main file as v changes it.
func applied(t *testing.T, v Variant, text string) (string, error) {
	t.Helper()
	dir := module(t, text)
	changed, err := edit(dir, v.Edits)
	return string(changed[filepath.Join(dir, "cmd/buoy/main.go")]), err
}

func TestEdits(t *testing.T) {
	for _, c := range []struct {
		edit Edit
		want string
	}{
		{Edit{At: "field", New: `$ + "two"`}, `text: "one" + "two", //`},
		{Edit{At: "condition", New: never}, `if (strings.Contains(n.text, "o")) && false {`},
		{Edit{At: "case", New: always}, `case (n.text == "two") || true: //`},
		{Edit{At: "call", New: "println()"}, "\tprintln() //"},
		{Edit{At: "call", Before: "$; return"}, "\tsay(n); return\nsay(n) //"},
		{Edit{At: "condition", Before: "say(n)"}, "\tsay(n)\nif strings.Contains("},
	} {
		got, err := applied(t, Variant{Edits: []Edit{c.edit}}, program)
		if err != nil || !strings.Contains(got, c.want) {
			t.Errorf("%+v: %v; want %s in\n%s", c.edit, err, c.want, got)
		}
	}
}

// TestAnEditSurvivesARename: the mark moves with the code, and what the edit does not name may
// have any name.
func TestAnEditSurvivesARename(t *testing.T) {
	renamed := strings.NewReplacer("say", "tell", "note", "message", "text", "words", "n.", "m.", "n :=", "m :=", "(n)", "(m)", "(n ", "(m ").Replace(program)
	got, err := applied(t, Variant{Edits: []Edit{{At: "condition", New: never}, {At: "call", Before: "$"}}}, renamed)
	if err != nil || !strings.Contains(got, "&& false") || !strings.Contains(got, "tell(m)\ntell(m)") {
		t.Errorf("%v:\n%s", err, got)
	}
}

func TestAnEditThatDoesNotFitIsAnError(t *testing.T) {
	for _, c := range []struct {
		name, program string
		edits         []Edit
		want          []string // in the error
	}{
		{"no mark", program, []Edit{{At: "gone", New: "true"}}, []string{"//lab:gone"}},
		{"two marks", program + "\nvar _ = func() { return } //lab:call\n", []Edit{{At: "call", New: "true"}}, []string{"main.go:23", "//lab:call", "already"}},
		{"a mark on nothing", program + "\n//lab:comment\n", []Edit{{At: "call", New: "true"}}, []string{"main.go:23", "//lab:comment", "begins on this line"}},
		{"a name that is gone", program, []Edit{{At: "call", New: "shout(n)"}}, []string{"main.go", "undefined: shout"}},
		{"a field that is gone", program, []Edit{{At: "call", New: "println(n.words)"}}, []string{"main.go", "n.words undefined"}},
		{"no Go", program, []Edit{{At: "call", New: "say("}}, []string{"main.go"}},
		{"no change", program, []Edit{{At: "call"}}, []string{"//lab:call", "either New or Before"}},
		{"nothing", program, nil, []string{"changes nothing"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := Apply(t.Context(), Variant{Name: "mutant-x", Edits: c.edits}, module(t, c.program), t.TempDir())
			if err == nil {
				t.Fatal("it was applied")
			}
			for _, want := range append(c.want, "variant mutant-x: ") {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("error %q, want %q in it", err, want)
				}
			}
		})
	}
}

func TestAVariantIsBuiltBesideTheModule(t *testing.T) {
	v := Variant{Name: "mutant-x", Edits: []Edit{{At: "field", New: `"two"`}}}
	dir, out := module(t, program), filepath.Join(t.TempDir(), "out")
	if err := Build(t.Context(), v, dir, out); err != nil {
		t.Fatal(err)
	}
	if said, err := exec.Command(out).CombinedOutput(); err != nil || string(said) != "two\na case\nsay two\n" {
		t.Errorf("it says %q, %v", said, err)
	}
	after, err := os.ReadFile(filepath.Join(dir, "cmd/buoy/main.go"))
	if err != nil || string(after) != program {
		t.Errorf("the module has changed: %q, %v", after, err)
	}
	v.Edits[0].New = "strings.Undefined" // only the compiler knows the package strings
	err = Build(t.Context(), v, dir, os.DevNull)
	if err == nil || !strings.Contains(err.Error(), "undefined: strings.Undefined") || !strings.Contains(err.Error(), "mutant-x") {
		t.Errorf("a build that fails says %v", err)
	}
}
