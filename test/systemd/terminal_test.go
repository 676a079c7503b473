//go:build machines

package systemd

import (
	"bytes"
	"context"
	"regexp"
	"strings"
)

// answer is what the simulated operator types when the terminal shows a matching question.
type answer struct {
	question *regexp.Regexp // in the last line that is not empty
	text     string
	secret   bool // no process must have it in its arguments, and the terminal must not show it
	shown    bool // the terminal may show it
}

var (
	escapes     = regexp.MustCompile(`\x1b(\[[0-9;?]*[A-Za-z]|[78])|\r+(\n)`) // colors, moves of the cursor, ends of lines
	overwritten = regexp.MustCompile(`[^\n]*\r`)
)

// visible returns the lines that a terminal shows in the end.
func visible(output string) string {
	return overwritten.ReplaceAllString(escapes.ReplaceAllString(output, "$2"), "")
}

// runInTerminal runs a command line in an 80-column terminal on the machine, types the answers when their questions appear, and
// returns the text that the terminal showed. It ends the test if the command fails.
func (m *machine) runInTerminal(line string, answers ...answer) string {
	m.t.Helper()
	m.t.Logf("%s# %s", m.name, line)
	ctx, cancel := contextWithWaitLimit(m.t)
	defer cancel()
	cmd := m.command(ctx, "exec script --quiet --flush --return --echo always --command 'stty columns 80; "+line+"' /dev/null")
	keyboard, err := cmd.StdinPipe()
	m.must(err)
	screen, err := cmd.StdoutPipe()
	m.must(err)
	m.must(cmd.Start())
	defer context.AfterFunc(ctx, func() { screen.Close() })()

	var shown string
	answered := 0 // how much of it was there at the last answer
	for buffer := make([]byte, 4096); err == nil; {
		var n int
		n, err = screen.Read(buffer)
		shown += string(buffer[:n])
		text := strings.TrimSpace(visible(shown[answered:]))
		last := text[strings.LastIndex(text, "\n")+1:]
		for _, a := range answers {
			if !a.question.MatchString(last) {
				continue
			}
			if a.secret && !a.shown {
				m.awaitOutput("the terminal hides what is typed", "stty --all </proc/$(pgrep --full --newest '^buoy ')/fd/0", " -echo ")
			}
			answered = len(shown)
			_, err = keyboard.Write([]byte(a.text + "\n"))
			break
		}
	}
	shown = visible(shown)
	if err := cmd.Wait(); err != nil || ctx.Err() != nil {
		m.t.Fatalf("%s: %s: %v\n%s", m.name, line, err, shown)
	}
	m.t.Log(shown)
	return shown
}

// watchProcesses reads the arguments and the environment of all processes ten times a second. The function that it
// returns ends that, and wants no secret answer to have been there.
func (m *machine) watchProcesses(answers []answer) (end func()) {
	m.t.Helper()
	var secrets strings.Builder
	for _, a := range answers {
		if a.secret {
			secrets.WriteString(a.text + "\n")
		}
	}
	m.writeFile("/root/watched", secrets.String())
	watch := m.command(context.Background(), `while [ -e watched ]; do
		if cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null | grep --text --fixed-strings --quiet --file=watched; then echo found; break; fi
		sleep 0.1
	done 2>/dev/null`)
	var out bytes.Buffer
	watch.Stdout = &out
	m.must(watch.Start())
	return func() {
		m.t.Helper()
		m.run("rm watched")
		m.must(watch.Wait())
		if out.Len() > 0 {
			m.t.Errorf("%s: a process had a secret in its arguments or its environment", m.name)
		}
	}
}
