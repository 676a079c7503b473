package keepalived

import (
	"net"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	command "github.com/buoy-lb/buoy/internal/program"
	"github.com/buoy-lb/buoy/internal/redact"
	"github.com/buoy-lb/buoy/internal/vrrpconf"
)

// stripShell returns the check's command without its shell, redirections and wrappers, if the command means the same
// without them: sh -c "pidof haproxy >/dev/null" becomes pidof haproxy. text is the stripped command as one string.
func (ch check) stripShell() (argv []string, text string) {
	text = ch.text
	if vrrpconf.IsShell(ch.argv) {
		text = ch.argv[2]
	}
	text = wrapperPattern.ReplaceAllString(text, "")
	if argv, err := command.Split(text); err == nil && len(argv) > 0 && !strings.ContainsAny(text, shellCharacters) {
		return argv, text
	}
	return ch.argv, text
}

// shellCharacters are the characters that have a meaning only in a shell.
const shellCharacters = "|&;<>$`"

var (
	// wrapperPattern matches what does not change the meaning of a check: redirections of its output, and programs that run it.
	wrapperPattern = regexp.MustCompile(` *[0-9&]?> *(&1|/dev/null)|^(\S*/)?(sudo|timeout \S+) `)
	// isRunningTemplate is a pattern for commands that test whether the daemon NAME runs, such as kill -0 $(cat
	// /run/haproxy.pid). Most of these commands always fail under buoy, because signal 0 needs root.
	isRunningTemplate = "^(\\S*/)?((killall|pkill)( -\\S+)* -0( -\\S+)* (\\S*/)?NAME|(pidof|pgrep)( -[a-z]+)* (\\S*/)?NAME|" +
		"ps -C ?NAME( -\\S+)*|kill -0 [`$(]+cat \\S*NAME[^ /]*[`)]|systemctl( -\\S+)* (is-active|status)( -\\S+)* NAME(\\.service)?|" +
		"((rc-)?service )?NAME status)$"
	haproxyRunningPattern    = regexp.MustCompile(strings.ReplaceAll(isRunningTemplate, "NAME", "haproxy"))
	keepalivedRunningPattern = regexp.MustCompile(strings.ReplaceAll(isRunningTemplate, "NAME", "keepalived"))
	// exactNameCommands lists the programs, joined with their options, that look for a process by its whole name. Without -x,
	// pgrep and pkill look for a pattern.
	exactNameCommands = []string{"pidof", "pidof-s", "pidof-q", "killall-0", "killall-0-q", "killall-q-0", "pgrep-x", "pkill-0-x", "pkill-x-0"}
	processName       = regexp.MustCompile(`^[\w.+@-]+$`)
)

// findCheckedProcess returns the name of the process that a command looks for, or "" if the command does something else.
func findCheckedProcess(argv []string, text string) string {
	if haproxyRunningPattern.MatchString(text) {
		return "haproxy"
	}
	var command strings.Builder
	command.WriteString(path.Base(argv[0])) // with the options appended, as in exactNameCommands
	var names []string
	for _, word := range argv[1:] {
		if strings.HasPrefix(word, "-") {
			command.WriteString(word)
		} else {
			names = append(names, path.Base(word))
		}
	}
	isExact := slices.Contains(exactNameCommands, command.String())
	if len(names) != 1 || !processName.MatchString(names[0]) || !isExact || names[0] == "." {
		return ""
	}
	const maxNameLength = 15 // bytes of a name that the kernel stores, and that pgrep and pkill compare
	acceptsLongNames := strings.HasPrefix(command.String(), "pidof") || strings.HasPrefix(command.String(), "killall")
	if len(names[0]) > maxNameLength && !acceptsLongNames {
		return ""
	}
	return names[0][:min(len(names[0]), maxNameLength)]
}

// passwordPattern matches passwords on command lines: --password=x, token: x, curl -u name:x, mysqladmin -px.
var passwordPattern = regexp.MustCompile(`(?i)(pass|pwd|token|secret|api.?key)[a-z]*[=:] *[^ /]|-(pass|pwd|token|secret|api.?key)[a-z]* [^ /-]|` +
	`bearer |-(u|-user) ?[^ ]+:[^ /]|(mysql|maria).* (?-i:-p)[^ ]|redis.* -a`)

// holdsSecret reports whether a command seems to contain a secret.
func holdsSecret(argv []string) bool {
	text := strings.Join(argv, " ")
	return redact.HasSecretForm(text) || passwordPattern.MatchString(text)
}

// tcpRedirectionPattern matches a command that only makes bash open a connection, such as bash -c '< /dev/tcp/HOST/PORT'.
var tcpRedirectionPattern = regexp.MustCompile(`^(?:\S*\b(?:ba|da)?sh -c )?(?:(?::|true|exec) )?< */dev/tcp/([^/ $]+)/([0-9]+)$`)

// findCheckedAddress returns the host:port of a command that only opens a TCP connection, or "" if the command does
// something else.
func findCheckedAddress(argv []string) string {
	host, port := "", ""
	if found := tcpRedirectionPattern.FindStringSubmatch(strings.Join(skipWrappers(argv), " ")); found != nil {
		host, port = found[1], found[2]
	} else if len(argv) == 4 && path.Base(argv[0]) == "nc" && argv[1] == "-z" {
		host, port = argv[2], argv[3]
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
		return ""
	}
	return net.JoinHostPort(host, port)
}
