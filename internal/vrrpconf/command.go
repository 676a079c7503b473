package vrrpconf

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/buoy-lb/buoy/internal/program"
)

// userName matches the user that may follow the program of a notify.
var userName = regexp.MustCompile(`^[a-z_][a-z0-9_-]*$`)

// ParseCommand returns the program that the text of a statement runs, with its arguments. argv is nil if there is no program, or if
// a quotation is not closed. unquotedArgs are the trailing arguments that stand outside of the quotation marks, which
// keepalived does not pass: it reads only one word.
func ParseCommand(text string) (argv, unquotedArgs []string) {
	all, err := program.Split(text)
	if err != nil || len(all) < 2 {
		return nil, nil
	}
	argv, _ = program.Split(all[1])
	states := []string{"master", "backup", "fault", "stop", "start", "up", "down"} // These words are arguments, not user names.
	if len(all) > 2 && (all[0] == "script" || !userName.MatchString(all[2]) || slices.Contains(states, all[2])) {
		unquotedArgs = all[2:]
	}
	return append(argv, unquotedArgs...), unquotedArgs
}

var shells = regexp.MustCompile(`^(\S*/)?(ba|da|k|z)?sh$`)

// IsShell reports whether argv is a shell with a text to run, as in sh -c "a; b".
func IsShell(argv []string) bool {
	return len(argv) > 2 && shells.MatchString(argv[0]) && argv[1] == "-c"
}

// localCommandPattern matches commands that do not move an address: they log, send mail, announce an address, or control
// the balancer.
var localCommandPattern = regexp.MustCompile(`^(\S*/)?(logger|echo|printf|date|touch|rm|sleep|true|exit|mail|mailx|sendmail|arping|conntrackd|primary-backup\.sh)( |$)|` +
	`^\S*(systemctl|service|/init\.d/)\S* .*(haproxy|nginx|apache2|httpd|conntrackd)|^\S*/init\.d/(haproxy|nginx|apache2|httpd) `)

// IsLocalCommand reports whether all commands in argv match localCommandPattern.
func IsLocalCommand(argv []string) bool {
	text := strings.Join(argv, " ")
	if IsShell(argv) {
		text = argv[2]
	}
	for _, command := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(";|&\n", r) }) {
		command = strings.TrimSpace(command)
		if command != "" && !localCommandPattern.MatchString(command) {
			return false
		}
	}
	return !strings.ContainsAny(text, "`$(")
}

var (
	// machineAddressPattern matches the address of a machine, which does not move. Such an address is the target of a URL or
	// a ping, or has a name like "server" or "peer".
	machineAddressPattern = regexp.MustCompile(`(?i)(://(\S*@)?|\bping6? [^\n;|&]*|(server|host|node|peer|source|src|local|gateway|interface|own|my|self|primary)[\w-]*["']?[=: ] *["']?)` +
		`\[?[0-9a-f]*[.:][0-9a-f.:]+`)
	floatingWordPattern = regexp.MustCompile(`(?i)vip|virtual|floating|failover|reserved`)
)

// StripMachineAddresses returns the text without the addresses of machines.
func StripMachineAddresses(text string) string {
	return machineAddressPattern.ReplaceAllStringFunc(text, func(text string) string {
		if floatingWordPattern.MatchString(text) {
			return text
		}
		return ""
	})
}

// ListArgumentIPs returns the IP addresses among the arguments in argv, except the addresses of machines, and those in a message or in
// the text for a shell.
func ListArgumentIPs(argv []string) (ips []netip.Addr) {
	if IsShell(argv) {
		return nil
	}
	isMessage := func(word string) bool { return strings.Contains(word, " ") }
	words := slices.DeleteFunc(slices.Clone(argv), isMessage)
	separates := func(r rune) bool { return strings.ContainsRune(` =/"'`, r) }
	for _, word := range strings.FieldsFunc(StripMachineAddresses(strings.Join(words, " ")), separates) {
		if ip, ok := ParseIP(word); ok {
			ips = append(ips, ip)
		}
	}
	return ips
}
