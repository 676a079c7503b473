package examples

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/buoy-lb/buoy/test/testutil"
)

// TestOneMachine types the commands of one-machine/README.md into one shell. As the page says, it repeats a command whose output
// differs. Only the loopback network is changed, because a reader's own nodes may be running.
func TestOneMachine(t *testing.T) {
	testutil.Slow(t)
	t.Parallel()
	network := fmt.Sprintf("127.251.%d.", rand.IntN(256))
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join("one-machine", name))
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), "127.0.0.", network)
	}
	repo := t.TempDir()
	err := errors.Join(
		os.Symlink(filepath.Dir(testutil.Buoy(t)), repo+"/bin"),
		os.MkdirAll(repo+"/examples/one-machine", 0o700),
		os.WriteFile(repo+"/examples/one-machine/write-files", []byte(read("write-files")), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	typeCommand := startShell(t, repo)

	var session string
	for _, block := range readmeBlock.FindAllStringSubmatch(read("README.md"), -1) {
		session += block[3]
	}
	steps := regexp.MustCompile(`(?m)^\$ `).Split(session, -1)[1:]
	if len(steps) == 0 {
		t.Fatal("the page has no commands")
	}
	for _, step := range steps {
		command, shown, _ := strings.Cut(step, "\n")
		pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(shown), `\[…\]`+"\n", "(?s:.*)") + "$")
		testutil.Eventually(t, command, func(context.Context) error {
			got, status := typeCommand(command)
			if status == "0" && pattern.MatchString(got) {
				return nil
			}
			err := fmt.Errorf("%s: exit status %s, and the output\n%s\nbut the page shows\n%s", command, status, got, shown)
			if shown == "" { // Such a command starts or kills something, and must not be repeated.
				t.Fatal(err)
			}
			return err
		})
	}
}

// startShell starts a shell in dir. The function that it returns runs a command there.
func startShell(t *testing.T, dir string) func(command string) (output, status string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 5*testutil.Patience)
	t.Cleanup(cancel)
	shell := exec.CommandContext(ctx, "bash")
	shell.Dir, shell.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir()}
	in, inErr := shell.StdinPipe()
	out, outErr := shell.StdoutPipe()
	if err := errors.Join(inErr, outErr, shell.Start()); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(in, `trap 'kill -9 $(jobs -p) $(cat "$TMPDIR"/*/*.pid)' EXIT`)
	t.Cleanup(func() {
		_ = in.Close()
		_ = shell.Wait() // Each command has been judged already.
	})
	answers := bufio.NewReader(out)
	return func(command string) (output, status string) {
		t.Helper()
		fmt.Fprintf(in, "{ %s; } 2>&1 </dev/null; printf '\\1%%s\\0' $?\n", command)
		answer, err := answers.ReadString(0)
		if err != nil {
			t.Fatalf("%s: the shell has ended: %v", command, err)
		}
		output, status, _ = strings.Cut(strings.TrimSuffix(answer, "\x00"), "\x01")
		return jobNotice.ReplaceAllString(output, ""), status
	}
}

// jobNotice matches what the shell prints, at a time of its choice, about a job that was killed.
var jobNotice = regexp.MustCompile(`(?m)^bash: line \d+: +\d+ Killed.*\n`)
