package keepalived

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	command "github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/textfile"
)

// program is what a statement runs.
type program struct {
	at     position
	name   string       // the script or program that matters: that of bash -x /a/script is /a/script
	flaw   command.Flaw // why keepalived has not run it as it was meant
	argv   []string     // nil: nothing. Without the flaw
	text   string       // the command and, if they can be read here, its scripts without their comments
	unread bool         // its script cannot be read here
	closed bool         // its script is only for its owner
	binary bool         // nothing is known but the command
}

func inspect(n *statement) program {
	argv, loose := n.command()
	return newProgram(n.at, argv, loose)
}

// unquoted is a flaw that only keepalived.conf can have.
const unquoted command.Flaw = "has arguments without quotation marks"

func newProgram(at position, argv, loose []string) program {
	if len(argv) == 0 {
		return program{at: at}
	}
	p := program{at: at, name: mainProgram(argv), binary: true}
	p.flaw, p.argv = command.Repair(argv)
	if isShell(p.argv) {
		p.argv[2] = signal0.ReplaceAllString(p.argv[2], "pidof $2")
	}
	p.text = commandLine(p.argv)
	switch {
	case strings.HasPrefix(argv[0], "<"):
		p.flaw = "" // keepalived runs only these commands with a shell
	case p.flaw == "" && loose != nil:
		p.flaw = unquoted
	}
	if info, err := os.Stat(p.name); err == nil && info.Mode().IsRegular() {
		p.closed = info.Mode()&0o004 == 0 || p.flaw == "" && info.Mode()&0o001 == 0 && p.name == argv[0]
	}
	for i, word := range strings.Fields(p.text) {
		if path := strings.Trim(word, `'";`); strings.HasPrefix(path, "/") {
			own := i == 0 || path == p.name
			text, err := scriptText(path, own)
			p.text += "\n" + text
			p.binary = p.binary && text == ""
			p.unread = p.unread || err != nil && own && !packaged.MatchString(path)
		}
	}
	return p
}

// signal0 matches a look for a process that needs root.
var signal0 = regexp.MustCompile(`(\S*/)?killall -0 (\w)`)

// commandLine returns argv as text, with quotation marks around sentences, but not around the commands for a shell.
func commandLine(argv []string) string {
	words := slices.Clone(argv)
	for i, word := range words {
		if strings.Contains(word, " ") && (i == 0 || !strings.HasSuffix(argv[i-1], "c")) {
			words[i] = `"` + word + `"`
		}
	}
	return strings.Join(words, " ")
}

// packaged matches programs of the system's packages, which need not be installed here.
var packaged = regexp.MustCompile(`^/(usr/)?s?bin/`)

// comments matches those of shells, and those of languages like JavaScript.
var comments = regexp.MustCompile(`(?m)(^|\s)(#([^!\n].*)?|//.*)$`)

// scriptText returns the text of a script without comments; "" if it is another kind of file. The program itself may be
// a script without a #! line.
func scriptText(path string, program bool) (string, error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > textfile.MaxKeepalived {
		return "", err
	}
	data, err := textfile.Read(path, textfile.MaxKeepalived)
	text := textfile.Decode(data)
	if err != nil || strings.Contains(text, "\x00") || !program && !strings.HasPrefix(text, "#!") {
		return "", err
	}
	return comments.ReplaceAllString(text, ""), nil
}

var (
	shells       = regexp.MustCompile(`^(\S*/)?(ba|da|k|z)?sh$`)
	interpreters = regexp.MustCompile(`^(\S*/)?((ba|da|k|z)?sh|env|sudo|perl|php|ruby|node|python[0-9.]*)$`)
)

// isShell reports whether argv is a shell with a text to run, as in sh -c "a; b".
func isShell(argv []string) bool {
	return len(argv) > 2 && shells.MatchString(argv[0]) && argv[1] == "-c"
}

func mainProgram(argv []string) string {
	i := slices.IndexFunc(argv, func(word string) bool { return !interpreters.MatchString(word) && !strings.HasPrefix(word, "-") })
	if isShell(argv) || i < 0 {
		return argv[0]
	}
	return argv[i]
}

// sayFlaw says what keepalived has done with a program that it could not run as it was meant.
func (c *conversion) sayFlaw(indent int, p program, isCheck bool) {
	did := "cannot start it"
	switch {
	case p.flaw == "":
		return
	case p.flaw == command.NeedsShell:
		did = "gives it the rest of the line as arguments"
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
	c.say(indent, "%s %s (%s): keepalived %s", p.name, p.flaw, c.cite(p.at), did)
}

// local matches commands that do not move an address: they log, send mail, announce it, or control the balancer.
var local = regexp.MustCompile(`^(\S*/)?(logger|echo|printf|date|touch|rm|sleep|true|exit|mail|mailx|sendmail|arping|conntrackd|primary-backup\.sh)( |$)|` +
	`^\S*(systemctl|service|/init\.d/)\S* .*(haproxy|nginx|apache2|httpd|conntrackd)|^\S*/init\.d/(haproxy|nginx|apache2|httpd) `)

// reaches matches what a script that moves an address has at least: a call over the network, or of another program.
var reaches = regexp.MustCompile(`\b(ip|ifconfig|curl|wget|https?|nc|ssh|import|require|use)\b|\.(sh|py|pl|rb|php)\b|\./`)

// isLocal reports whether the program does none but such things.
func (p program) isLocal() bool {
	_, script, _ := strings.Cut(p.calls(), "\n")
	if !p.binary && !reaches.MatchString(script) && !moves.MatchString(script) {
		return true
	}
	text := strings.Join(p.argv, " ")
	if isShell(p.argv) {
		text = p.argv[2]
	}
	for _, command := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(";|&\n", r) }) {
		if command = strings.TrimSpace(command); command != "" && !local.MatchString(command) {
			return false
		}
	}
	return !strings.ContainsAny(text, "`$(")
}

// absolute returns a command that does not depend on the daemon's PATH.
func absolute(argv []string) []string {
	if path.IsAbs(argv[0]) {
		return slices.Clone(argv)
	}
	return append([]string{"/usr/bin/env"}, argv...)
}
