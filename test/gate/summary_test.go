// Package gate tests the scripts in .ci.
package gate

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// failingTests fail in several ways, each in the middle of a long log.
const failingTests = `package failing

import (
	"strings"
	"testing"
)

func logMuch(t *testing.T) {
	for i := range 1000 {
		t.Log("line", i)
	}
}

func TestAsserts(t *testing.T) {
	logMuch(t)
	t.Error("the address is at lb3\nbut lb2 was expected")
	logMuch(t)
}

func TestScript(t *testing.T) {
	t.Log(strings.Repeat("> exec buoy status\n", 1000) + "FAIL: script.txtar:7: no match")
	t.FailNow()
}

func TestPasses(t *testing.T) {
	t.Log("all is well")
}

func TestPanics(t *testing.T) {
	done := make(chan bool)
	go func() { panic("the loop has crashed") }()
	<-done
}
`

func TestSummaryShowsWhatHasFailed(t *testing.T) {
	testutil.Slow(t)
	module := t.TempDir()
	testutil.WriteFile(t, filepath.Join(module, "go.mod"), "module failing\n\ngo 1.27\n", 0o644)
	testutil.WriteFile(t, filepath.Join(module, "failing_test.go"), failingTests, 0o644)
	const goTest = `go test -C "$MODULE" -trimpath -vet=off `
	fromGo := []string{"the address is at lb3", "but lb2 was expected", "script.txtar:7: no match", "the loop has crashed"}
	const withAssertions = goTest + `-json >events; jq -j '.Output // empty' events; .ci/assertions events`
	for name, tc := range map[string]struct {
		command string
		want    []string
	}{
		"go test":       {goTest, fromGo},
		"go test -v":    {goTest + "-v", fromGo},
		"go test -json": {withAssertions, fromGo},
		"the lab":       {`printf 'FAIL  a closed port: no move\n  within 20 s\n'`, []string{"a closed port: no move", "within 20 s"}},
		"a linter":      {`echo 'fsm/state.go:3:2: unused variable'`, []string{"unused variable"}},
	} {
		t.Run(name, func(t *testing.T) {
			summary := summarize(t, module, "seq 1000; "+tc.command+"; seq 1000; exit 1")
			for _, want := range tc.want {
				if !strings.Contains(summary, want) {
					t.Errorf("the summary lacks %q:\n%s", want, summary)
				}
			}
			if strings.Count(summary, "\n") > 300 || strings.Contains(summary, "all is well") {
				t.Errorf("the summary has more than what has failed:\n%s", summary)
			}
			if tc.command == withAssertions && strings.Contains(summary, "line 999") {
				t.Errorf("the summary has the log of a test whose assertion is known:\n%s", summary)
			}
		})
	}
}

// summarize runs command as the only part of a gate, in a folder of its own, and returns the gate's output.
func summarize(t *testing.T, module, command string) string {
	t.Helper()
	scripts := filepath.Join(t.TempDir(), ".ci")
	if err := os.CopyFS(scripts, os.DirFS("../../.ci")); err != nil {
		t.Fatal(err)
	}
	const gate = `source "$(dirname "$0")/parts"; part only bash -c 'eval "$COMMAND"'; finish`
	cmd := exec.CommandContext(t.Context(), "bash", "-c", gate, filepath.Join(scripts, "run"))
	cmd.Env = append(os.Environ(), "MODULE="+module, "COMMAND="+command)
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Errorf("the gate has passed:\n%s", out)
	}
	return string(out)
}
