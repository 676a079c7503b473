package program

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/buoy-lb/buoy/internal/remedy"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// Flaw is why a command does not do what its author meant, as what is said about its program. The kernel runs a
// program, and not a line of a shell; "": there is no flaw.
type Flaw string

// All flaws but NeedsShell keep the program from starting.
const (
	NeedsShell    Flaw = "is run without a shell"
	NotExecutable Flaw = "is not executable"
	NoInterpreter Flaw = `does not begin with "#!"`
	NotInstalled  Flaw = "needs an interpreter that is not installed"
	WindowsLines  Flaw = "has the line ends of Windows"
)

// Repair returns the flaw of a command, and a command that does what was meant. It judges only files that it can read.
func Repair(argv []string) (Flaw, []string) {
	if len(argv) == 0 {
		return "", nil
	}
	flaw, argv := repairScript(argv)
	if word := shellWord(argv); word != "" {
		text := make([]string, len(argv))
		for i, arg := range argv {
			text[i] = quote(arg)
		}
		argv = []string{"/bin/sh", "-c", strings.Join(text, " ")}
		if flaw == "" {
			flaw = NeedsShell
		}
	}
	return flaw, argv
}

// Inspect returns the flaw of a command as an error with its remedy. It has no arguments, which may be secret.
func Inspect(argv []string) error {
	flaw, _ := Repair(argv)
	if flaw == "" {
		return nil
	}
	name := argv[0]
	err := fmt.Errorf("%s %s, so it cannot be started", name, flaw)
	switch flaw {
	case NeedsShell:
		err = fmt.Errorf("%s %s, so %s is only an argument", name, flaw, operator.FindString(shellWord(argv)))
		return remedy.Add(err, `write [/bin/sh, -c, "%s ..."], with the whole line between the quotation marks`, name)
	case NotExecutable:
		return remedy.Add(err, "chmod +x %s", name)
	case WindowsLines:
		return remedy.Add(err, `sed -i 's/\r$//' %s`, name)
	case NotInstalled:
		return remedy.Add(err, "install the one that this shows, or write another: head -1 %s", name)
	default:
		return remedy.Add(err, "write #!/bin/bash in its first line")
	}
}

// repairScript lets the interpreter of a script run it if the kernel would not.
func repairScript(argv []string) (Flaw, []string) {
	script := argv[0]
	info, err := os.Stat(script)
	if err != nil || !info.Mode().IsRegular() || !filepath.IsAbs(script) {
		return "", argv
	}
	head, text := firstLine(script)
	line, hasInterpreter := strings.CutPrefix(head, "#!")
	interpreter := strings.Fields(line)
	flaw := Flaw("")
	switch {
	case !text && info.Mode()&0o111 == 0:
		return NotExecutable, argv // and only that can be changed
	case !text:
		return "", argv
	case !hasInterpreter || len(interpreter) == 0:
		flaw, interpreter = NoInterpreter, []string{"/bin/bash"} // in which people try their scripts
	case strings.HasSuffix(line, "\r"):
		flaw = WindowsLines
	case !installed(interpreter):
		return NotInstalled, argv
	}
	if info.Mode()&0o111 == 0 {
		flaw = NotExecutable
	}
	switch {
	case flaw == "":
		return "", argv
	case strings.HasSuffix(head, "\r") && strings.HasSuffix(path.Base(interpreter[0]), "sh"):
		const run = `. <(tr -d '\r' <"$0")` // other interpreters accept these line ends
		return flaw, append([]string{"/bin/bash", "-c", run}, argv...)
	}
	return flaw, append(interpreter, argv...)
}

// installed reports whether the interpreter of a #! line, which env may have to find, is on this machine.
func installed(interpreter []string) bool {
	if len(interpreter) == 2 && path.Base(interpreter[0]) == "env" {
		interpreter = interpreter[1:]
	}
	_, err := exec.LookPath(interpreter[0])
	return err == nil
}

// firstLine returns the first line of a file without its "\n", and whether the file is a text that can be read.
func firstLine(name string) (line string, text bool) {
	f, err := textfile.Open(name)
	if err != nil {
		return "", false
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 512))
	line, _, _ = strings.Cut(string(head), "\n")
	return line, err == nil && !bytes.Contains(head, []byte{0})
}

// forShells matches an argument that only a shell understands: an operator, a redirection, a variable, or a command
// whose output should stand there.
var forShells = regexp.MustCompile("^([0-9&]?[<>]{1,3}(&[0-9-]|[/$]\\S*)?|&&?|\\|[|&]?|;;?|\\S+;|\\S*(&&|\\|\\|)\\S*|" +
	"\\$\\{?[A-Z_][A-Z0-9_]*\\}?|`[^`]*|(?s:.*)\\$\\([a-z/](?s:.*))$")

var (
	operator    = regexp.MustCompile("[|&;<>$`]+")
	shellOption = regexp.MustCompile(`^-\w*c$`)             // the next argument is for a shell
	passOn      = regexp.MustCompile(`^(\S*/)?(ssh|find)$`) // programs that understand such arguments
)

// shellWord returns the first such argument; "" if there is none.
func shellWord(argv []string) string {
	for i, arg := range argv {
		if forShells.MatchString(arg) && (i == 0 || !shellOption.MatchString(argv[i-1])) && !passOn.MatchString(argv[0]) {
			return arg
		}
	}
	return ""
}

// plain matches an argument that a shell leaves as it is. The last two characters end a command within an argument.
var plain = regexp.MustCompile("^[A-Za-z0-9_@%+=:,./\\[\\]{}-]+[)`]?$")

func quote(arg string) string {
	if plain.MatchString(arg) || forShells.MatchString(arg) {
		return arg
	}
	return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
}
