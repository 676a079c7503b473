package keepalived

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	command "github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/textfile"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// program is what a statement runs.
type program struct {
	at         vrrpconf.Position
	name       string       // the script or program that does the work: /a/script in bash -x /a/script
	flaw       command.Flaw // why keepalived could not run the program as intended
	argv       []string     // the command with its flaw repaired; nil if the statement runs nothing
	text       string       // the command and, if they can be read here, its scripts without their comments
	unreadable bool         // its script cannot be read here
	ownerOnly  bool         // the script's mode keeps other users from running it
	binary     bool         // no script text was found, so only the command is known
}

// inspectProgram returns the program that the statement n runs.
func inspectProgram(n *statement) program {
	argv, unquotedArgs := vrrpconf.ParseCommand(n.text)
	return newProgram(n.at, argv, unquotedArgs)
}

// unquoted is a flaw that only keepalived.conf can have.
const unquoted command.Flaw = "has arguments without quotation marks"

// needsShell is the flaw of a line such as "a && b", which newProgram gives a shell.
const needsShell = command.NeedsShell

// newProgram repairs the command argv, and reads the scripts that it names. unquotedArgs are the arguments that stand
// outside of the quotation marks in keepalived.conf.
func newProgram(at vrrpconf.Position, argv, unquotedArgs []string) program {
	if len(argv) == 0 {
		return program{at: at}
	}
	p := program{at: at, name: findMainProgram(argv), binary: true}
	p.flaw, p.argv = command.Repair(argv)
	if vrrpconf.IsShell(p.argv) {
		p.argv[2] = killallSignal0Pattern.ReplaceAllString(p.argv[2], "pidof $2")
	}
	chooseBashIfNeeded(p.argv)
	p.text = formatCommandLine(p.argv)
	switch {
	case strings.HasPrefix(argv[0], "<"):
		p.flaw = "" // A command that begins with "<" is the only kind that keepalived runs with a shell.
	case p.flaw == "" && unquotedArgs != nil:
		p.flaw = unquoted
	}
	if info, err := os.Stat(p.name); err == nil && info.Mode().IsRegular() {
		othersMayRead, othersMayRun := info.Mode()&0o004 != 0, info.Mode()&0o001 != 0
		isRunDirectly := p.flaw == "" && p.name == argv[0]
		p.ownerOnly = !othersMayRead || (isRunDirectly && !othersMayRun)
	}
	for i, word := range strings.Fields(p.text) {
		if path := strings.Trim(word, `'";`); strings.HasPrefix(path, "/") {
			own := i == 0 || path == p.name
			text, err := readScript(path, own)
			p.text += "\n" + text
			p.binary = p.binary && text == ""
			p.unreadable = p.unreadable || (err != nil && own && !packagedPathPattern.MatchString(path))
		}
	}
	return p
}

// networkDevicePattern matches the paths with which bash opens a connection. Debian's sh does not know them.
var networkDevicePattern = regexp.MustCompile(`/dev/(tcp|udp)/`)

// wrapperWordPattern matches env, nice and timeout, and their options, variables, signals and durations.
var wrapperWordPattern = regexp.MustCompile(`^((\S*/)?(env|nice|timeout)|-\S+|\w+=\S*|[A-Z]+|[0-9.]+[smhd]?)$`)

// skipWrappers returns the end of argv that env, nice and timeout run.
func skipWrappers(argv []string) []string {
	for len(argv) > 1 && wrapperWordPattern.MatchString(argv[0]) {
		argv = argv[1:]
	}
	return argv
}

// chooseBashIfNeeded replaces sh with bash in argv if its text opens a connection.
func chooseBashIfNeeded(argv []string) {
	argv = skipWrappers(argv)
	if slices.Contains([]string{"sh", "dash"}, path.Base(argv[0])) && slices.ContainsFunc(argv, networkDevicePattern.MatchString) {
		argv[0] = "/bin/bash"
	}
}

// killallSignal0Pattern matches `killall -0`, which needs root to find another user's process.
var killallSignal0Pattern = regexp.MustCompile(`(\S*/)?killall -0 (\w)`)

// formatCommandLine joins argv into one line. It quotes arguments that contain spaces, except the command that follows a
// shell's -c.
func formatCommandLine(argv []string) string {
	words := slices.Clone(argv)
	for i, word := range words {
		if strings.Contains(word, " ") && (i == 0 || !strings.HasSuffix(argv[i-1], "c")) {
			words[i] = `"` + word + `"`
		}
	}
	return strings.Join(words, " ")
}

// packagedPathPattern matches programs of the system's packages, which need not be installed here.
var packagedPathPattern = regexp.MustCompile(`^/(usr/)?s?bin/`)

// scriptCommentPattern matches the comments of shells and of languages like JavaScript.
var scriptCommentPattern = regexp.MustCompile(`(?m)(^|\s)(#([^!\n].*)?|//.*)$`)

// readScript returns the text of a script without its comments, or "" if the file is not a script. A script needs a #!
// line, unless program says that the file is the program that is run.
func readScript(path string, program bool) (string, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > textfile.MaxKeepalived {
		return "", err
	}
	data, err := textfile.Read(path, textfile.MaxKeepalived)
	if err != nil {
		return "", err
	}
	text, err := textfile.Decode(data)
	isText := err == nil && !strings.Contains(text, "\x00")
	if !isText || (!program && !strings.HasPrefix(text, "#!")) {
		return "", nil
	}
	return scriptCommentPattern.ReplaceAllString(text, ""), nil
}

var interpreters = regexp.MustCompile(`^(\S*/)?((ba|da|k|z)?sh|env|sudo|perl|php|ruby|node|python[0-9.]*)$`)

// findMainProgram returns the first word of argv that is neither an interpreter nor an option. For `sh -c`, and if there
// is no such word, it returns argv[0].
func findMainProgram(argv []string) string {
	i := slices.IndexFunc(argv, func(word string) bool { return !interpreters.MatchString(word) && !strings.HasPrefix(word, "-") })
	if vrrpconf.IsShell(argv) || i < 0 {
		return argv[0]
	}
	return argv[i]
}

// explainFlaw writes a comment on what keepalived did with a program that it could not run as intended.
func (c *conversion) explainFlaw(indent int, p program, isCheck bool) {
	did := "cannot start it"
	switch {
	case p.flaw == "", p.flaw == needsShell: // explainLimits speaks of the shell, if the command is taken over.
		return
	case p.flaw == command.NotInstalled:
		did = "cannot run it, either. TODO: install it"
	case p.flaw == unquoted && isCheck:
		did = "runs it without them"
	case p.flaw == unquoted:
		did = "takes the first for a user, and does not run it"
	case p.flaw == command.NotExecutable && isCheck:
		did = "ignores this check. TODO: try it, because here it counts"
	case isCheck:
		did = "cannot start it, and counts this check as passed. TODO: try it, because here it counts"
	}
	c.writeComment(indent, "%s %s (%s): keepalived %s", p.name, p.flaw, c.formatPosition(p.at), did)
}

// outsideCallPattern matches a call over the network, or a call of another script. A script without such a call cannot
// move an address.
var outsideCallPattern = regexp.MustCompile(`\b(ip|ifconfig|curl|wget|https?|nc|ssh|import|require|use)\b|\.(sh|py|pl|rb|php)\b|\./`)

// actsOnlyLocally reports whether the program surely moves no address: its script calls nothing that could, or its
// command is only local.
func (p program) actsOnlyLocally() bool {
	_, script, _ := strings.Cut(p.stripMessages(), "\n")
	if !p.binary && !outsideCallPattern.MatchString(script) && !moveCallPattern.MatchString(script) {
		return true
	}
	return vrrpconf.IsLocalCommand(p.argv)
}

// makeAbsolute returns a command that does not depend on the daemon's PATH.
func makeAbsolute(argv []string) []string {
	if path.IsAbs(argv[0]) {
		return slices.Clone(argv)
	}
	return append([]string{"/usr/bin/env"}, argv...)
}
