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

// Flaw is the reason why a command does not do what its author meant, usually because the kernel runs a program and not a
// line of a shell. Its text continues a sentence that begins with the program's name. "" means that there is no flaw.
type Flaw string

// All flaws but NeedsShell keep the program from starting.
const (
	NeedsShell    Flaw = "is run without a shell"
	NotExecutable Flaw = "is not executable"
	NoInterpreter Flaw = `does not begin with "#!"`
	NotInstalled  Flaw = "needs an interpreter that is not installed"
	WindowsLines  Flaw = "has the line ends of Windows"
)

// Repair returns the flaw of a command, and a command that does what was meant. It finds no flaw in the content of a file
// that it cannot read.
func Repair(argv []string) (Flaw, []string) {
	if len(argv) == 0 {
		return "", nil
	}
	flaw, argv := repairScript(argv)
	if word := findShellSyntax(argv); word != "" {
		text := make([]string, len(argv))
		for i, arg := range argv {
			text[i] = quoteForShell(arg)
		}
		argv = []string{"/bin/sh", "-c", strings.Join(text, " ")}
		if flaw == "" {
			flaw = NeedsShell
		}
	}
	return flaw, argv
}

// Inspect returns the flaw of a command as an error with a remedy, or nil. The error omits the command's arguments, which
// may be secret.
func Inspect(argv []string) error {
	flaw, _ := Repair(argv)
	if flaw == "" {
		return nil
	}
	name := argv[0]
	err := fmt.Errorf("%s %s, so it cannot be started", name, flaw)
	switch flaw {
	case NeedsShell:
		err = fmt.Errorf("%s %s, so %s is only an argument", name, flaw, operatorPattern.FindString(findShellSyntax(argv)))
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

// repairScript returns the flaw that keeps the kernel from running a script, and a command that calls the script's
// interpreter directly. If there is no flaw or no repair, it returns argv unchanged.
func repairScript(argv []string) (Flaw, []string) {
	script := argv[0]
	info, err := os.Stat(script)
	if err != nil || !info.Mode().IsRegular() || !filepath.IsAbs(script) {
		return "", argv
	}
	head, text := readFirstLine(script)
	line, hasInterpreter := strings.CutPrefix(head, "#!")
	interpreter := strings.Fields(line)
	flaw := Flaw("")
	switch {
	case !text && info.Mode()&0o111 == 0:
		return NotExecutable, argv // A binary has no interpreter that could run it instead.
	case !text:
		return "", argv
	case !hasInterpreter || len(interpreter) == 0:
		flaw, interpreter = NoInterpreter, []string{"/bin/bash"} // People usually try their scripts in bash.
	case strings.HasSuffix(line, "\r"):
		flaw = WindowsLines
	case !isInterpreterInstalled(interpreter):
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

// isInterpreterInstalled reports whether the interpreter of a #! line is on this machine. For "env NAME", it looks for NAME.
func isInterpreterInstalled(interpreter []string) bool {
	if len(interpreter) == 2 && path.Base(interpreter[0]) == "env" {
		interpreter = interpreter[1:]
	}
	_, err := exec.LookPath(interpreter[0])
	return err == nil
}

// readFirstLine returns the first line of a file without its "\n", and whether the file is readable and holds text.
func readFirstLine(name string) (line string, text bool) {
	f, err := textfile.Open(name)
	if err != nil {
		return "", false
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 512))
	line, _, _ = strings.Cut(string(head), "\n")
	return line, err == nil && !bytes.Contains(head, []byte{0})
}

// shellSyntaxPattern matches an argument that only a shell understands: an operator, a redirection, a variable, or a command
// substitution.
var shellSyntaxPattern = regexp.MustCompile("^([0-9&]?[<>]{1,3}(&[0-9-]|[/$]\\S*)?|&&?|\\|[|&]?|;;?|\\S+;|\\S*(&&|\\|\\|)\\S*|" +
	"\\$\\{?[A-Z_][A-Z0-9_]*\\}?|`[^`]*|(?s:.*)\\$\\([a-z/](?s:.*))$")

var (
	operatorPattern    = regexp.MustCompile("[|&;<>$`]+")
	shellOptionPattern = regexp.MustCompile(`^-\w*c$`)             // the next argument is for a shell
	shellAwarePattern  = regexp.MustCompile(`^(\S*/)?(ssh|find)$`) // programs that take shell syntax as arguments
)

// findShellSyntax returns the first argument that only a shell would understand, or "" if there is none.
func findShellSyntax(argv []string) string {
	for i, arg := range argv {
		if shellSyntaxPattern.MatchString(arg) && (i == 0 || !shellOptionPattern.MatchString(argv[i-1])) && !shellAwarePattern.MatchString(argv[0]) {
			return arg
		}
	}
	return ""
}

// plainArgPattern matches an argument that needs no quotes. It may end with ) or `, which close a command substitution.
var plainArgPattern = regexp.MustCompile("^[A-Za-z0-9_@%+=:,./\\[\\]{}-]+[)`]?$")

// quoteForShell quotes arg for a shell, unless arg needs no quotes or is meant as shell syntax.
func quoteForShell(arg string) string {
	if plainArgPattern.MatchString(arg) || shellSyntaxPattern.MatchString(arg) {
		return arg
	}
	return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
}
